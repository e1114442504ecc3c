import type { ErrorCode, NodeId } from "../base/index.ts";
import type { Env } from "../env/index.ts";
import { mayAnyoneRun } from "../execution/acl/index.ts";
import { type JoinReply, type JoinRequest, type NodeInfo, originalIdOf } from "../replication/cluster/index.ts";
import type { Keyring } from "./challenge.ts";
import type { PeerRegistry } from "./peer-registry.ts";
import { readSavedSecret, type SavedSecret, saveSecret } from "./secret-file.ts";
import type { PeerStream } from "./stream.ts";
import type { PeerCredentials, PeersDisk, PeersHandler, PeersMap, PeersOptions } from "./types.ts";

/** Why a node is not admitted, and the step that helps. */
export const NEEDS_TOKEN =
  "the cluster has a password, so a node with a new directory needs a valid token: run `sherd cluster token`, and start the node with its output in SHERD_JOIN_TOKEN (docs/guide/security.md, Nodes without certificates)";

export const NOT_ADVERTISED = "it was reached at another address than the one that it advertises";

/** The refusal of a hello without a proof. */
export const unproven = ({ name }: NodeInfo): { readonly code: ErrorCode; readonly detail: string } => ({
  code: "SHERD_PEER_SECRET",
  detail: `node ${name} has not proved the cluster's secret.`,
});

/**
 * Decides who must prove a key, and which keys count (docs/formats/peer.md, Authentication).
 *
 * The gate is *locked* while the cluster has a password and this node has the cluster's secret, or is forming the cluster
 * with a key from its passwords. With node certificates it never is, because TLS has authenticated every peer.
 */
export class PeerGate implements Keyring {
  readonly self: NodeId;
  readonly #env: Pick<Env, "wallMs">;
  readonly #disk: PeersDisk;
  readonly #options: PeersOptions;
  readonly #credentials: PeerCredentials;
  readonly #registry: PeerRegistry;
  readonly #handler: PeersHandler;
  #map: PeersMap;
  #saved: SavedSecret;
  #hasPassword: boolean;
  /** True once a peer has asked for a proof. This node may lack the secret, and not know that the cluster has one. */
  #isProofDemanded = false;

  /** Throws SHERD_DATA_FORMAT. */
  constructor(env: Env, disk: PeersDisk, options: PeersOptions, registry: PeerRegistry, handler: PeersHandler) {
    this.self = options.self.nodeId;
    this.#env = env;
    this.#disk = disk;
    this.#options = options;
    this.#credentials = options.credentials ?? {};
    this.#registry = registry;
    this.#handler = handler;
    this.#map = options.map;
    this.#hasPassword = this.#needsPassword(options.map);
    this.#saved = readSavedSecret(disk);
    const { isFounding, passwordKey } = this.#credentials;
    // A restart between the bootstrap and the arrival of the secret must not open the port.
    if (isFounding === true && passwordKey !== undefined && this.#saved.isFormedWithPassword === undefined)
      this.#save({ ...this.#saved, isFormedWithPassword: true });
    this.update(options.map);
  }

  /** The map's secret is durable when this method returns. */
  update(map: PeersMap): void {
    if (map.users !== this.#map.users) this.#hasPassword = this.#needsPassword(map);
    this.#map = map;
    const { peerSecret, version } = map;
    const { secret } = this.#saved;
    // A meta replica that replays its log produces old maps again.
    if (peerSecret === undefined || version <= this.#saved.version) return;
    if (peerSecret.value !== secret?.value || peerSecret.pending.length !== secret.pending.length)
      this.#save({ ...this.#saved, secret: peerSecret, version });
  }

  /** If anonymous clients can get a join token, asking for one would protect nothing. */
  #needsPassword({ users }: PeersMap): boolean {
    return !mayAnyoneRun("cluster|join-token", users?.list ?? [], this.#credentials.users ?? []);
  }

  #save(saved: SavedSecret): void {
    saveSecret(this.#disk, saved);
    this.#saved = saved;
  }

  get #hasKey(): boolean {
    const { secret, isFormedWithPassword } = this.#saved;
    const { hasCertificates, passwordKey } = this.#credentials;
    if (hasCertificates === true) return false;
    return secret !== undefined || (isFormedWithPassword === true && passwordKey !== undefined);
  }

  get isLocked(): boolean {
    return this.#hasKey && this.#hasPassword;
  }

  get opensWithChallenge(): boolean {
    return this.#hasKey || this.#isProofDemanded || (this.#credentials.otherSecrets ?? []).length > 0;
  }

  /** Call when a peer has refused this node for lack of a proof. Returns true if this node had not offered one. */
  onProofDemanded(stream: PeerStream): boolean {
    this.#isProofDemanded = this.#credentials.hasCertificates !== true;
    return !stream.challenge.isUsed;
  }

  /** Whether a refusal on this stream counts. A stranger must not be able to shut the node down. */
  believes({ peer, challenge: { proof } }: PeerStream): boolean {
    return !this.isLocked || peer !== undefined || proof?.isJoin === false;
  }

  keysFor(peer: NodeId, isJoin: boolean): readonly string[] {
    const { secret, isFormedWithPassword } = this.#saved;
    const { passwordKey, otherSecrets = [] } = this.#credentials;
    const ofPasswords = (): string[] => (passwordKey === undefined ? [] : [passwordKey()]);
    // The join requests of a bootstrap show a directory id to anybody, so it is no key if a better one exists.
    const ofDirectory = (directory: string | undefined): string[] =>
      directory === undefined || (isFormedWithPassword === true && passwordKey !== undefined) ? [] : [directory];
    if (secret === undefined)
      return [...otherSecrets, ...ofPasswords(), ...ofDirectory(this.#options.self.directoryId)];
    const tokens = isJoin ? (this.#map.membership?.tokens ?? []) : [];
    const keys = [
      secret.value,
      ...tokens.filter(({ untilMs }) => untilMs > this.#env.wallMs()).map(({ hash }) => hash),
    ];
    if (!this.isPending(peer)) return keys;
    const directory = ofDirectory(this.#registry.get(peer)?.directory);
    return [...keys, ...(directory.length > 0 ? directory : ofPasswords())];
  }

  /** True for a member that may not have received the secret yet. */
  isPending(peer: NodeId): boolean {
    return this.#saved.secret?.pending.includes(peer) === true && this.#map.nodes.has(peer);
  }

  /**
   * Whether the node that has sent a hello, or a join request, may be trusted under this id. A password may have been
   * set while this node was down, so it asks for the secret until its map is current.
   */
  admits({ challenge: { proof } }: PeerStream, peer: NodeId, isJoin = false): boolean {
    if (!this.#hasKey || (proof?.peer === peer && proof.isJoin === isJoin)) return true;
    return !this.isLocked && (this.#handler.hasCurrentMap?.() === true || this.isPending(peer));
  }

  /**
   * False if the stream may run through a stranger, who holds another member's port or a former port and passes the
   * handshake on. Later frames are not signed, so that stranger could take the stream over.
   */
  isDirect({ challenge: { proof }, target }: PeerStream, sender: NodeInfo): boolean {
    const { host, peerPort } = target === undefined ? this.#options.self.addresses : sender.addresses;
    return !this.isLocked || (proof?.dialed.host === host && proof.dialed.port === peerPort);
  }

  /** Passes a join request on to the handler if its sender is admitted. A node that may start gets the secret. */
  onJoinRequest(stream: PeerStream, request: JoinRequest, answer: (reply: JoinReply) => void): void {
    const { plan, info } = request;
    const cluster = this.#map.clusterId;
    // The reply to a node of another cluster changes nothing, and has only the cluster's id and this node's name.
    if (plan !== undefined && plan.cluster !== originalIdOf(this.#map))
      return this.#handler.onJoinRequest?.(request, answer, false);
    if (!this.admits(stream, plan?.node ?? info.id, true)) {
      if (this.#saved.secret === undefined) return answer({ kind: plan === undefined ? "later" : "begin", cluster });
      return answer(this.isLocked ? { kind: "no", cluster, detail: NEEDS_TOKEN } : { kind: "later", cluster });
    }
    const withSecret = (reply: JoinReply): void => {
      const secret = this.#saved.secret?.value;
      // A password may have been set since the request arrived.
      if (!this.admits(stream, plan?.node ?? info.id, true)) return answer({ kind: "later", cluster });
      if (secret === undefined || (reply.kind !== "in" && reply.kind !== "free")) return answer(reply);
      answer({ ...reply, secret: stream.challenge.mask(secret) });
    };
    const isProven = this.#saved.secret !== undefined && stream.challenge.proof !== undefined;
    this.#handler.onJoinRequest?.(request, withSecret, isProven);
  }
}
