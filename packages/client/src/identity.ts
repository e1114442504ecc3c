/**
 * Decides whether the server behind an announced address is the one that was announced. Seen through a tunnel, or after
 * a node has stopped, such an address can lead to any other server.
 */
import { type Ask, type IdentityCheck, RespConnection, type RespConnectionOptions } from "./connection.ts";
import { ClientError } from "./errors.ts";
import { REFRESH_TIMEOUT_MS } from "./limits.ts";
import { RespError, RespMap, type RespValue } from "./protocol/index.ts";
import { type Address, addressName, nodeIdsIn, text } from "./slot-map.ts";

const CLUSTER_SLOTS = ["CLUSTER", "SLOTS"];

const found = (what: string): string => `the cluster announces this address, but ${what}`;
const OTHER_CLUSTER = found("another cluster replies there");
const OTHER_SERVER = found("another server replies there");
const unconfirmed = ({ message }: RespError): string =>
  message.includes("cluster support disabled")
    ? OTHER_SERVER
    : found(`the server there does not identify itself (${message})`);

const isForbidden = (reply: RespValue): reply is RespError =>
  reply instanceof RespError && /^NOPERM|^ERR unknown command/.test(reply.message);

/** A node that cannot give a topology may still lead shards. */
const lacksTopology = (reply: RespValue): reply is RespError =>
  reply instanceof RespError && reply.message.startsWith("CLUSTERDOWN");

/** This command needs no permission and no quorum. */
const hello = (resp = 2): string[] => ["HELLO", `${resp}`, "WITHPORTS"];

/** Returns undefined for Redis. */
function helloField(reply: RespValue, name: "node_id" | "cluster_id"): string | undefined {
  const items: readonly RespValue[] =
    reply instanceof RespMap ? reply.entries.flat() : Array.isArray(reply) ? reply : [];
  return text(items.find((_, at) => at % 2 === 1 && text(items[at - 1]) === name));
}

/** Checks that a RESP2 connection leads to one of these nodes of sherd. */
export async function checkSherdNode(ask: Ask, ids: readonly string[]): Promise<string | undefined> {
  const reply = await ask(hello());
  if (reply instanceof RespError && reply.kind !== "ERR") return unconfirmed(reply);
  const id = helloField(reply, "node_id");
  return id !== undefined && ids.includes(id) ? undefined : OTHER_SERVER;
}

/** Returns undefined if the user may run neither command. */
async function redisNodeId(ask: Ask): Promise<string | undefined> {
  const listed = /^(\w+) \S+ myself/m.exec(text(await ask(["CLUSTER", "NODES"])) ?? "")?.[1];
  return listed ?? /^\w{40}$/.exec(text(await ask(["CLUSTER", "MYID"])) ?? "")?.[0];
}

/**
 * Recognizes the members of a sherd cluster or a Redis Cluster. The addresses that the user has named define the
 * cluster. Another server is a member if its slot map shares a node id with the latest known one. That needs
 * no permission beyond the one that routing needs.
 */
export class ClusterIdentity {
  readonly #named: readonly Address[];
  readonly #options: Omit<RespConnectionOptions, "host" | "port">;
  /** Undefined until a slot map is known. It is empty behind a proxy whose map has no ids. */
  #ids: ReadonlySet<string> | undefined;

  /** `options` are those for connections to the named addresses. */
  constructor(named: readonly Address[], options: Omit<RespConnectionOptions, "host" | "port">) {
    this.#named = named;
    this.#options = options;
  }

  /** Takes a reply to CLUSTER SLOTS from a named or checked server. */
  learn(slots: RespValue): void {
    if (Array.isArray(slots) && slots.length > 0) this.#ids = new Set(nodeIdsIn(slots, "").keys());
  }

  /** Whether the latest slot maps of both have a node in common. */
  sharesNodeWith(other: ClusterIdentity): boolean {
    return [...(this.#ids ?? [])].some((id) => other.#ids?.has(id));
  }

  /** Returns the check for a connection that any member can serve, because the wrong one would redirect it. */
  memberCheck(address: Address): IdentityCheck | undefined {
    if (this.#named.some((named) => addressName(named) === addressName(address))) return this.#options.checkIdentity;
    return async (ask) => this.#checkMember(ask, await ask(CLUSTER_SLOTS));
  }

  /** Returns the check for commands such as SCAN, which another node of a Redis Cluster would answer for itself. */
  redisNodeCheck(address: Address): IdentityCheck {
    return async (ask) => {
      const slots = await ask(CLUSTER_SLOTS);
      const problem = await this.#checkMember(ask, slots);
      if (problem !== undefined) return problem;
      const expected = [...nodeIdsIn(slots, address.host)].filter(([, name]) => name === addressName(address));
      const id = expected.length === 0 ? undefined : await redisNodeId(ask);
      const isOther = id !== undefined && !expected.some(([listed]) => listed === id);
      return isOther ? found("another of its nodes replies there") : undefined;
    };
  }

  async #checkMember(ask: Ask, slots: RespValue): Promise<string | undefined> {
    if (isForbidden(slots) || lacksTopology(slots)) return this.#checkWithoutSlots(ask, slots);
    if (slots instanceof RespError) return unconfirmed(slots);
    // A redirection can come before the first slot map.
    if (this.#ids === undefined) this.learn(await this.#askNamed(CLUSTER_SLOTS));
    const known = this.#ids;
    if (known === undefined) return found("the named node has no slot map to compare with that of the server there");
    if (known.size === 0) return undefined;
    if (![...nodeIdsIn(slots, "").keys()].some((id) => known.has(id))) return OTHER_CLUSTER;
    this.learn(slots);
    return undefined;
  }

  /** Redis shows no id. The only evidence then is that both restrict the user alike. */
  async #checkWithoutSlots(ask: Ask, refusal: RespError): Promise<string | undefined> {
    const id = helloField(await ask(hello(this.#options.resp)), "cluster_id");
    const expected = helloField(await this.#askNamed(hello()), "cluster_id");
    if (id !== undefined && expected !== undefined) return id === expected ? undefined : OTHER_CLUSTER;
    const named = await this.#askNamed(CLUSTER_SLOTS);
    return isForbidden(named) && named.message === refusal.message ? undefined : unconfirmed(refusal);
  }

  async #askNamed(command: readonly string[]): Promise<RespValue> {
    let failure: unknown;
    for (const { host, port } of this.#named) {
      const connection = new RespConnection({
        ...this.#options,
        host,
        port,
        graceMs: 0,
        replyTimeoutMs: REFRESH_TIMEOUT_MS,
      });
      try {
        return await connection.call(command);
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        failure = error;
      } finally {
        connection.destroy();
      }
    }
    throw failure;
  }
}
