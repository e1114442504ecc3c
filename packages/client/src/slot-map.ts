import { RespError, type RespValue } from "./protocol/index.ts";

/** The number of hash slots, as in Redis Cluster. */
export const SLOT_COUNT = 16_384;

/** The network address of a node. */
export interface Address {
  readonly host: string;
  readonly port: number;
}

/** The slots from `from` to `to`, inclusive, and the nodes that serve them. `replicas` does not include the leader. */
export interface SlotRange {
  readonly from: number;
  readonly to: number;
  readonly leader: Address;
  readonly replicas: readonly Address[];
}

/** Formats an address as `host:port`. An IPv6 host has no brackets, which matches the format of redirections. */
export const addressName = (address: Address): string => `${address.host}:${address.port}`;

/**
 * Parses `host:port`, and returns undefined if it is malformed. A server omits the host to refer to its own; the result
 * then has `defaultHost`.
 *
 * @example
 * ```ts
 * parseAddress("10.0.0.1:7379", "localhost"); // { host: "10.0.0.1", port: 7379 }
 * parseAddress(":7379", "localhost"); // { host: "localhost", port: 7379 }
 * ```
 */
export function parseAddress(name: string, defaultHost: string): Address | undefined {
  const colon = name.lastIndexOf(":");
  const port = Number(name.slice(colon + 1));
  if (colon < 0 || !Number.isInteger(port) || port < 1 || port > 65_535) return undefined;
  return { host: colon === 0 ? defaultHost : name.slice(0, colon), port };
}

/** The client's view of which node serves each slot. A MOVED reply updates one slot, and a fetched map replaces all. */
export class SlotMap {
  #owners: (Address | undefined)[] = new Array(SLOT_COUNT);
  #known = false;

  /** True once a complete map has been loaded, rather than only single slots from MOVED replies. */
  get known(): boolean {
    return this.#known;
  }

  owner(slot: number): Address | undefined {
    return this.#owners[slot];
  }

  /** Updates one slot after a MOVED reply. */
  assign(slot: number, owner: Address): void {
    this.#owners[slot] = owner;
  }

  replace(ranges: readonly SlotRange[]): void {
    this.#owners = new Array(SLOT_COUNT);
    for (const range of ranges) this.#owners.fill(range.leader, range.from, range.to + 1);
    this.#known = true;
  }
}

const decoder = new TextDecoder();

export function text(value: RespValue | undefined): string | undefined {
  if (typeof value === "string") return value;
  return value instanceof Uint8Array ? decoder.decode(value) : undefined;
}

function parseNode(value: RespValue | undefined, defaultHost: string): Address | undefined {
  if (!Array.isArray(value)) return undefined;
  const items = value as readonly RespValue[];
  const port = items[1];
  if (typeof port !== "number" || !Number.isInteger(port) || port < 1 || port > 65_535) return undefined;
  // A null or empty host refers to the host that was queried.
  return { host: text(items[0]) || defaultHost, port };
}

/** Maps the id of each node in a reply to CLUSTER SLOTS to its `host:port`. */
export function nodeIdsIn(reply: RespValue, askedHost: string): Map<string, string> {
  const names = new Map<string, string>();
  for (const node of Array.isArray(reply) ? (reply as readonly RespValue[]).flat() : []) {
    const address = parseNode(node, askedHost);
    const id = address && text((node as readonly RespValue[])[2]);
    if (address !== undefined && id) names.set(id, addressName(address));
  }
  return names;
}

const isSlot = (value: unknown): value is number =>
  typeof value === "number" && Number.isInteger(value) && value >= 0 && value < SLOT_COUNT;

/**
 * Parses a reply to CLUSTER SLOTS, `[[from, to, [host, port, id, ...], replica...], ...]`, in which each range lists
 * its leader first. For an error reply or a malformed reply, returns a string that describes the problem.
 *
 * @example
 * ```ts
 * const ranges = parseClusterSlots(await connection.call(["CLUSTER", "SLOTS"]), connection.host);
 * if (typeof ranges === "string") throw new Error(ranges);
 * ```
 */
export function parseClusterSlots(reply: RespValue, askedHost: string): SlotRange[] | string {
  if (reply instanceof RespError) return reply.message;
  if (!Array.isArray(reply)) return "the reply to CLUSTER SLOTS is not an array";
  const ranges: SlotRange[] = [];
  for (const entry of reply as readonly RespValue[]) {
    if (!Array.isArray(entry)) return "an entry of CLUSTER SLOTS is not an array";
    const [from, to, ...nodes] = entry as readonly RespValue[];
    const [leader, ...replicas] = nodes.map((node) => parseNode(node, askedHost));
    if (!isSlot(from) || !isSlot(to) || from > to || leader === undefined)
      return "an entry of CLUSTER SLOTS is malformed";
    ranges.push({ from, to, leader, replicas: replicas.filter((node) => node !== undefined) });
  }
  return ranges;
}
