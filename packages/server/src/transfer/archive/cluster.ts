import { createHash } from "node:crypto";
import { type Address, addressName, ClientError, type IdentityCheck, RespError, type RespValue } from "@sherd/client";
import {
  isSuspect,
  LOG_DROPPED,
  LOG_READ_CODEC,
  type LogRead,
  NO_REPLICA_HERE,
  originOf,
} from "../../core/archive/index.ts";
import { type GroupId, type Index, index, type NodeId, SherdError, term } from "../../core/base/index.ts";
import { SNAPSHOT_LOST } from "../../core/execution/state-machine/index.ts";
import {
  type ClusterMap,
  decodeMap,
  membersOf,
  originalIdOf,
  shardInfoOf,
} from "../../core/replication/cluster/index.ts";
import { withTimeout } from "../../daemon/timeout.ts";
import type { RespAddress } from "../../remote/address.ts";
import { openConnection } from "../../remote/resp.ts";
import { sentence } from "../../remote/types.ts";
import { isUnknownCommand, listOf, outageOf, textOf } from "../data/index.ts";
import { readChunks } from "./chunk-reader.ts";
import { NodeConnections } from "./node-connections.ts";
import { randomId } from "./timeline.ts";
import type { ArchivedCluster, OpenRows } from "./types.ts";

/** If some replicas have dropped an entry, the unavailable ones get this long to return with it. */
const DROPPED_WAIT_MS = 30_000;
/** How long the caller waits for a node to confirm a renewal, or the closing of a snapshot. */
const CONFIRMATION_WAIT_MS = 250;

/** After these errors another replica may still succeed. */
const REPLICA_ERRORS: readonly string[] = [LOG_DROPPED, NO_REPLICA_HERE, SNAPSHOT_LOST];

const NETWORK_ERRORS = /^E(CONN\w+|PIPE|TIMEDOUT|NOTFOUND|AI_AGAIN|(HOST|NET)(UNREACH|DOWN)|ADDRNOTAVAIL)$/;

interface ClusterOptions {
  /** The archive's absolute path or URL. Archivers with the same destination share a lease. */
  readonly destination: string;
  /** Whether maps include the users. */
  readonly users: boolean;
}

type Args = readonly (string | number)[];
type Refusals = Map<string, RespError>;

/**
 * Rejects as `openTarget` does, unless the node is merely down. The cluster's methods throw SHERD_UNREACHABLE or
 * SHERD_SNAPSHOT_LOST during an outage.
 */
export async function openArchivedCluster(address: RespAddress, options: ClusterOptions): Promise<ArchivedCluster> {
  const connection = await openConnection(address).catch((error: unknown) => {
    if (!isOutage(error)) throw error;
  });
  connection?.destroy();
  return new RemoteCluster(address, options);
}

/** Tells a node that is down or starting from a wrong port, certificate or password. */
function isOutage(error: unknown): boolean {
  if (!(error instanceof SherdError && error.cause instanceof ClientError)) return false;
  const { code, cause } = error.cause;
  if (cause instanceof RespError) return outageOf(cause) !== undefined;
  if (code === "SHERD_CLIENT_PROTOCOL") return false;
  return !(cause instanceof Error && "code" in cause) || NETWORK_ERRORS.test(String(cause.code));
}

const nodeAt = (map: ClusterMap, { host, port }: Address): NodeId | undefined =>
  [...map.nodes.values()].find(
    ({ addresses }) => addresses.host === host && (addresses.clusterPort === port || addresses.respPort === port),
  )?.id;

const isPermanent = (reply: RespError): boolean =>
  outageOf(reply) === undefined && !REPLICA_ERRORS.includes(reply.kind);

const mapIn = (reply: RespValue, node: Address): ClusterMap =>
  decodeMap(listOf(reply)[0] as Uint8Array, `the reply of ${addressName(node)}`);

function unavailable(what: string, refusals: Refusals): SherdError {
  const reasons = [...refusals].map(([node, { message }]) => `${node}: ${sentence(message)}`);
  const advice = "Check `sherd status`, and that this host can reach the addresses that the nodes announce.";
  return new SherdError("SHERD_UNREACHABLE", `No node provides ${what}. ${reasons.join(" ")}`, { advice });
}

function permanentError(node: Address, reply: RespError): SherdError {
  const detail = `RESP at ${addressName(node)}: ${sentence(reply.message)}`;
  if (reply.kind === "NOPERM") {
    const advice = "The user needs the ACL rules `+sherd.archive %R~*`, and `+acl|list` for --users.";
    return new SherdError("SHERD_NOT_ADMITTED", detail, { advice });
  }
  if (reply.kind === "NOAUTH" || reply.kind === "WRONGPASS") return new SherdError("SHERD_NOT_ADMITTED", detail);
  if (!isUnknownCommand(reply)) return new SherdError("SHERD_OPERATION_FAILED", detail);
  const needed = `A continuous backup needs a sherd cluster, which ${addressName(node)} is not.`;
  return new SherdError("SHERD_CONFIG_INVALID", needed);
}

class RemoteCluster implements ArchivedCluster {
  readonly #seed: RespAddress;
  readonly #connections: NodeConnections;
  readonly #leaseName: string;
  readonly #id: string = randomId();
  readonly #mapCommand: Args;
  #map: ClusterMap | undefined;
  #leaders: ReadonlyMap<number, string> = new Map();
  readonly #droppedSinceMs: Map<GroupId, number> = new Map();
  /** The nodes that have not answered their last renewal. */
  readonly #renewing: Set<string> = new Set();

  constructor(seed: RespAddress, { destination, users }: ClusterOptions) {
    this.#seed = seed;
    this.#connections = new NodeConnections(seed, (node) => this.#checkFor(node));
    this.#leaseName = createHash("sha256").update(destination).digest("hex").slice(0, 16);
    this.#mapCommand = users ? ["MAP", "USERS"] : ["MAP"];
  }

  get seed(): string {
    return addressName(this.#seed);
  }

  /** An address that the archive does not know may be that of another cluster, whose password the old one must not get. */
  recall(map: ClusterMap, seed: string | undefined): void {
    if (seed === this.seed || nodeAt(map, this.#seed) !== undefined) this.#map ??= map;
  }

  async map(): Promise<ClusterMap> {
    const answer = await this.#askAny(this.#allNodes(), this.#mapCommand);
    if (answer instanceof Map) throw unavailable("the cluster map", answer);
    const leaders = listOf(listOf(answer.reply)[1]).map(listOf);
    this.#leaders = new Map(leaders.map(([group, node]) => [Number(group), textOf(node)]));
    this.#map = mapIn(answer.reply, answer.node);
    return this.#map;
  }

  async readLog(group: GroupId, from: Index, bytesMax: number): Promise<LogRead | "dropped" | "removed"> {
    const answer = await this.#askReplicas(group, ["LOG", group, from, bytesMax]);
    const sinceMs = this.#droppedSinceMs.get(group) ?? performance.now();
    this.#droppedSinceMs.delete(group);
    if (!(answer instanceof Map)) return LOG_READ_CODEC.decode(answer.reply as Uint8Array);
    if (shardInfoOf(await this.map(), group) === undefined) return "removed";
    const kinds = [...answer.values()].map(({ kind }) => kind);
    if (kinds.includes(LOG_DROPPED)) {
      const haveAllAnswered = kinds.every((kind) => REPLICA_ERRORS.includes(kind));
      if (haveAllAnswered || performance.now() - sinceMs >= DROPPED_WAIT_MS) return "dropped";
      this.#droppedSinceMs.set(group, sinceMs);
    }
    throw unavailable(`the log of shard ${group}`, answer);
  }

  async openRows(group: GroupId): Promise<OpenRows> {
    const map = this.#map ?? (await this.map());
    const answer = await this.#askReplicas(group, ["OPEN", group], (node) => isSuspect(map, group, node));
    if (answer instanceof Map) throw unavailable(`a snapshot of shard ${group}`, answer);
    const [id, lastIndex, lastTerm] = listOf(answer.reply);
    const askChunk = (number: number) => this.#ask(answer.node, ["CHUNK", textOf(id), number]);
    return {
      group,
      index: index(Number(lastIndex)),
      term: term(Number(lastTerm)),
      origin: originOf(map, group, nodeAt(map, answer.node)),
      chunks: (signal) => readChunks(askChunk, `shard ${group} at ${addressName(answer.node)}`, signal),
      // A snapshot that cannot be closed expires.
      close: async () => {
        await withTimeout(CONFIRMATION_WAIT_MS, Promise.allSettled([this.#ask(answer.node, ["CLOSE", textOf(id)])]));
      },
    };
  }

  async renewLease(keepFrom: ReadonlyMap<GroupId, Index>, restorableToMs: number | undefined): Promise<void> {
    if (this.#map === undefined) await this.map();
    const args = ["LEASE", this.#leaseName, Math.floor(restorableToMs ?? 0), ...[...keepFrom].flat()];
    const renewals = this.#allNodes().map(async (node) => {
      const name = addressName(node);
      if (this.#renewing.has(name)) return;
      this.#renewing.add(name);
      await this.#ask(node, args).finally(() => this.#renewing.delete(name));
    });
    await withTimeout(CONFIRMATION_WAIT_MS, Promise.all(renewals));
  }

  async setWaiting(isWaiting: boolean): Promise<void> {
    const args = ["LEASE", this.#leaseName, isWaiting ? "WAITING" : "ACTIVE", this.#id];
    // The replies do not matter, because the count is only for display. Nodes of 0.10.0 refuse this form.
    const calls = this.#allNodes().map((node) => this.#connections.call(node, args));
    // The nodes may be replaced during a long wait, and a refused password must be reported before the takeover.
    await withTimeout(CONFIRMATION_WAIT_MS, Promise.all([...calls, this.map()]));
  }

  close(): void {
    this.#connections.close();
  }

  /**
   * Only the address that the user has given may lead to a new cluster. The check compares cluster maps, because the
   * archiver may know the cluster only from its archive, and its user may not run CLUSTER SLOTS.
   */
  #checkFor(node: Address): IdentityCheck | undefined {
    if (addressName(node) === addressName(this.#seed)) return this.#seed.checkIdentity;
    return async (ask) => {
      const reply = await ask(["SHERD.ARCHIVE", "MAP"]);
      if (reply instanceof RespError) return reply.message;
      const isSame = this.#map !== undefined && originalIdOf(mapIn(reply, node)) === originalIdOf(this.#map);
      return isSame ? undefined : "The node belongs to another cluster";
    };
  }

  #allNodes(): Address[] {
    return [this.#seed, ...this.#addressesOf([...(this.#map?.nodes.keys() ?? [])])];
  }

  #addressesOf(nodes: readonly NodeId[]): Address[] {
    const addresses = nodes.flatMap((node) => this.#map?.nodes.get(node)?.addresses ?? []);
    return addresses.map(({ host, clusterPort }) => ({ host, port: clusterPort }));
  }

  /** The leader comes first, because it need not catch up. The given address may be the only one that is reachable. */
  async #askReplicas(
    group: GroupId,
    args: Args,
    isLastResort?: (node: NodeId) => boolean,
  ): Promise<{ node: Address; reply: RespValue } | Refusals> {
    const members = membersOf(this.#map ?? (await this.map()), group).map(({ node }) => node);
    const leader = this.#leaders.get(group);
    const rankOf = (node: NodeId): number => (isLastResort?.(node) === true ? 2 : Number(node !== leader));
    members.sort((one, other) => rankOf(one) - rankOf(other));
    return this.#askAny([...this.#addressesOf(members), this.#seed], args);
  }

  async #askAny(nodes: readonly Address[], args: Args): Promise<{ node: Address; reply: RespValue } | Refusals> {
    const refusals: Refusals = new Map();
    let error: SherdError | undefined;
    for (const node of this.#connections.inOrder(nodes)) {
      const reply = await this.#connections.call(node, args);
      if (!(reply instanceof RespError)) return { node, reply };
      // One node may refuse what the others allow, for example while it has an old list of users.
      if (isPermanent(reply)) error ??= permanentError(node, reply);
      refusals.set(addressName(node), reply);
    }
    if (error !== undefined) throw error;
    return refusals;
  }

  /** Throws the errors that are no outage. */
  async #ask(node: Address, args: Args): Promise<RespValue> {
    const reply = await this.#connections.call(node, args);
    if (reply instanceof RespError && isPermanent(reply)) throw permanentError(node, reply);
    return reply;
  }
}
