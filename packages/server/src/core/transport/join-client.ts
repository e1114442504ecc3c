import { type NodeId, TICK_MS } from "../base/index.ts";
import type { Env, Network } from "../env/index.ts";
import type { JoinReply, JoinRequest } from "../replication/cluster/index.ts";
import type { Keyring } from "./challenge.ts";
import { NEEDS_TOKEN } from "./peer-gate.ts";
import { parseSeed } from "./seeds.ts";
import { type PeerAddress, PeerStream, type StreamOwner } from "./stream.ts";

/** The keys with which a new node can authenticate its join requests. */
export interface JoinKeys {
  readonly keys: readonly string[];
  /** True if the cluster is known to have one of the keys, so that an admission without a proof is a stranger's. */
  readonly expectsProof: boolean;
}

const NOT_PROVEN =
  "no node that has replied has proved that it knows this node's token or secret. Check the addresses, or create a new token with `sherd cluster token`";
const NO_KEYS: JoinKeys = { keys: [], expectsProof: false };

/** Sends a join request for a new data directory to several addresses, and collects the replies. */
export class JoinClient implements StreamOwner {
  readonly keyring: Keyring;
  readonly #env: Env;
  readonly #network: Pick<Network, "dial">;
  readonly #expectsProof: boolean;
  readonly #joinRequest: JoinRequest;
  readonly #done: (replies: readonly JoinReply[]) => void;
  readonly #streams: Set<PeerStream> = new Set();
  readonly #replies: { readonly reply: JoinReply; readonly isProven: boolean }[] = [];
  #nowMs = 0;
  #isDone = false;

  /** `done` receives the replies that arrived before the handshake timeout. It is never called from the constructor. */
  constructor(
    env: Env,
    network: Pick<Network, "dial">,
    addresses: readonly string[],
    joinRequest: JoinRequest,
    done: (replies: readonly JoinReply[]) => void,
    { keys, expectsProof }: JoinKeys = NO_KEYS,
  ) {
    const self: NodeId = joinRequest.plan?.node ?? joinRequest.info.id;
    this.keyring = { self, opensWithChallenge: keys.length > 0, isJoining: true, keysFor: () => keys };
    this.#env = env;
    this.#network = network;
    this.#expectsProof = expectsProof;
    this.#joinRequest = joinRequest;
    this.#done = done;
    for (const address of addresses.map(parseSeed)) this.#dial(address);
  }

  #dial({ host, port }: PeerAddress, skipsChallenge = false): void {
    const stream = new PeerStream(this.#env, this, this.#nowMs, { host, port, expected: undefined, skipsChallenge });
    this.#streams.add(stream);
    stream.attach(this.#network.dial(host, port, stream));
  }

  /** Call every TICK_MS. */
  tick(): void {
    this.#nowMs += TICK_MS;
    for (const stream of this.#streams) if (stream.checkTimeouts(this.#nowMs) !== undefined) this.#end(stream);
    this.#finishIfAllEnded();
  }

  onOpen(stream: PeerStream): void {
    stream.startedMs = this.#nowMs;
    stream.sendJoinRequest(this.#joinRequest);
  }

  onJoinReply(stream: PeerStream, reply: JoinReply): void {
    const { challenge } = stream;
    const secret = reply.secret === undefined ? {} : { secret: challenge.mask(reply.secret) };
    this.#replies.push({ reply: { ...reply, ...secret }, isProven: challenge.proof !== undefined });
    this.#end(stream);
  }

  /** A version that does not know challenges closes the connection, and is asked again without one. */
  onEnd(stream: PeerStream): void {
    if (stream.challenge.awaitsReply && !this.#expectsProof) this.#dial(stream.target as PeerAddress, true);
    this.#end(stream);
  }

  /** The peer speaks another protocol, or another version of this one, so it contributes no reply. */
  onBroken(stream: PeerStream): void {
    this.#end(stream);
  }

  onRefusal(stream: PeerStream): void {
    this.#end(stream);
  }

  onHello(stream: PeerStream): void {
    this.#end(stream);
  }

  onJoinRequest(stream: PeerStream): void {
    this.#end(stream);
  }

  onGossip(): void {}
  onMessage(): void {}
  onDrain(): void {}

  #end(stream: PeerStream): void {
    stream.close();
    this.#streams.delete(stream);
    this.#finishIfAllEnded();
  }

  #finishIfAllEnded(): void {
    if (this.#isDone || this.#streams.size > 0) return;
    this.#isDone = true;
    this.#done(this.#credibleReplies());
  }

  /** A stranger may hold the port of a member that is down. It must not take the node into a cluster of its own. */
  #credibleReplies(): JoinReply[] {
    const proven = this.#replies.filter(({ isProven }) => isProven).map(({ reply }) => reply);
    if (proven.length > 0) return proven;
    const replies = this.#replies.map(({ reply }) => reply);
    if (!this.#expectsProof && !replies.some(({ detail }) => detail === NEEDS_TOKEN)) return replies;
    return replies.map((reply) =>
      reply.kind === "in" || reply.kind === "free" ? { kind: "no", cluster: reply.cluster, detail: NOT_PROVEN } : reply,
    );
  }
}
