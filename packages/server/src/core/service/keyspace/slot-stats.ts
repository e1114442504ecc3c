import { ALL_SLOTS, SLOT_COUNT, type Slot, type SlotRange } from "../../base/index.ts";
import {
  AsyncReply,
  array,
  bulkText,
  type ErrorReply,
  err,
  integer,
  type NodeHandlers,
  parseInt64,
  type Reply,
  SYNTAX_ERROR,
  word,
} from "../../execution/commands/index.ts";
import {
  decodeSlotStats,
  encodeLastSlot,
  SLOT_STATS,
  type SlotStats,
  WITHOUT_SIZES,
} from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { type KeyScope, slotsToRead } from "./shards.ts";

/**
 * The first three metrics are Valkey's. Valkey's `cpu-usec` is missing, because sherd does not measure time per slot.
 */
const METRICS: ReadonlyMap<string, keyof SlotStats> = new Map([
  ["key-count", "keys"],
  ["network-bytes-in", "bytesIn"],
  ["network-bytes-out", "bytesOut"],
  ["commands", "commands"],
  ["commands-per-minute", "commandsPerMinute"],
  ["disk-bytes", "diskBytes"],
]);
const LIMIT_DEFAULT = 16;
/** The maximum number of slots in one request to a leader. */
const SLOTS_PER_READ = 2_048;

/** If a query selects at most this many slots, it is cheaper to measure their sizes one by one than to measure all. */
const MEASURED_SINGLY_MAX = 128;

const INVALID_SLOT = err("Invalid or out of range slot");
const INVALID_LIMIT = err(`Limit has to lie in between 1 and ${SLOT_COUNT} (maximum number of slots).`);
const UNKNOWN_METRIC = err(`Unrecognized sort metric for ORDERBY. The metrics are ${[...METRICS.keys()].join(", ")}.`);

export type StatsBySlot = readonly (readonly [slot: number, stats: SlotStats])[];

/**
 * Asks the leaders for the statistics of a range of slots, in ascending order. With `redirect`, the shards that another
 * node leads are left out. If `withSizes` is false, `diskBytes` is 0, which saves most of the work.
 */
export function collectSlotStats(
  node: NodeApi,
  redirect: boolean,
  range: SlotRange & { readonly withSizes?: boolean },
  done: (result: StatsBySlot | ErrorReply) => void,
): void {
  slotsToRead({ redirect, range }, node, (ranges) => {
    if ("type" in ranges) done(ranges);
    else readFromLeaders(node, ranges, range.withSizes ?? true, done);
  });
}

/** Each of the ranges must be within one shard. */
function readFromLeaders(
  node: NodeApi,
  ranges: readonly SlotRange[],
  withSizes: boolean,
  done: (result: StatsBySlot | ErrorReply) => void,
): void {
  const parts: SlotRange[] = [];
  for (const range of ranges) {
    for (let from = range.from; from <= range.to; from += SLOTS_PER_READ) {
      parts.push({ from, to: Math.min(range.to, from + SLOTS_PER_READ - 1) });
    }
  }
  const found: StatsBySlot[] = [];
  let failure: ErrorReply | undefined;
  let pending = parts.length;
  if (pending === 0) return done([]);
  for (const [at, { from, to }] of parts.entries()) {
    const complete = (reply: Reply): void => {
      if (reply.type === "bulk") found[at] = decodeSlotStats(reply.bytes).map((stats, rank) => [from + rank, stats]);
      else failure ??= reply.type === "error" ? reply : err("a shard has sent an unexpected reply");
      pending -= 1;
      if (pending === 0) done(failure ?? found.flat());
    };
    const args = withSizes ? [encodeLastSlot(to)] : [encodeLastSlot(to), WITHOUT_SIZES];
    node.execute({ spec: SLOT_STATS, args, slot: from as Slot, redirect: false, allowStale: false, complete });
  }
}

/** Fills in the `diskBytes` of slots whose statistics were collected without them. */
function addSizes(node: NodeApi, slots: StatsBySlot, done: (result: StatsBySlot | ErrorReply) => void): void {
  const diskBytes = new Map<number, number>();
  let failure: ErrorReply | undefined;
  let pending = slots.length;
  if (pending === 0) return done([]);
  for (const [slot] of slots) {
    collectSlotStats(node, false, { from: slot, to: slot }, (result) => {
      if ("type" in result) failure ??= result;
      else diskBytes.set(slot, result[0]?.[1].diskBytes ?? 0);
      pending -= 1;
      if (pending > 0) return;
      done(failure ?? slots.map(([each, stats]) => [each, { ...stats, diskBytes: diskBytes.get(each) as number }]));
    });
  }
}

interface Query {
  readonly range: SlotRange;
  /** True if the slots are selected first, and the sizes of only those are measured afterwards. */
  readonly selectsFirst: boolean;
  select(all: StatsBySlot): StatsBySlot;
}

function integerIn(min: number, max: number, bytes: Uint8Array | undefined): number | undefined {
  const number = Number(bytes && parseInt64(bytes));
  return number >= min && number <= max ? number : undefined;
}

function parseRange(args: readonly Uint8Array[]): Query | ErrorReply {
  if (args.length !== 2) return SYNTAX_ERROR;
  const [from, to] = args.map((arg) => integerIn(0, SLOT_COUNT - 1, arg));
  if (from === undefined || to === undefined) return INVALID_SLOT;
  if (from > to) return err(`Start slot number ${from} is greater than end slot number ${to}`);
  return { range: { from, to }, selectsFirst: false, select: (all) => all };
}

function parseOrder([metric, ...rest]: readonly Uint8Array[]): Query | ErrorReply {
  const field = METRICS.get(word(metric as Uint8Array));
  if (field === undefined) return UNKNOWN_METRIC;
  let limit: number | undefined;
  let sign: number | undefined;
  for (let at = 0; at < rest.length; at += 1) {
    const name = word(rest[at] as Uint8Array);
    const isLimit = name === "limit" && at + 1 < rest.length;
    if (!isLimit && name !== "asc" && name !== "desc") return SYNTAX_ERROR;
    if ((isLimit ? limit : sign) !== undefined) return err("Multiple filters of the same type are disallowed.");
    if (isLimit) {
      at += 1;
      limit = integerIn(1, SLOT_COUNT, rest[at]);
      if (limit === undefined) return INVALID_LIMIT;
    } else sign = name === "asc" ? 1 : -1;
  }
  const select = (all: StatsBySlot): StatsBySlot =>
    [...all].sort(([, a], [, b]) => (sign ?? -1) * (a[field] - b[field])).slice(0, limit ?? LIMIT_DEFAULT);
  const selectsFirst = field !== "diskBytes" && (limit ?? LIMIT_DEFAULT) <= MEASURED_SINGLY_MAX;
  return { range: ALL_SLOTS, selectsFirst, select };
}

/** The names are encoded once, because a reply repeats them for up to 16,384 slots. */
const METRIC_NAMES = [...METRICS].map(([name, field]) => ({ name: bulkText(name), field }));

const metricsReply = (stats: SlotStats): Reply => ({
  type: "map",
  entries: METRIC_NAMES.map(({ name, field }) => [name, integer(stats[field])]),
});

const statsReply = (slots: StatsBySlot): Reply =>
  array(slots.map(([slot, stats]) => array([integer(slot), metricsReply(stats)])));

export const slotStatsHandlers = (node: NodeApi): NodeHandlers<KeyScope> => ({
  "cluster|slot-stats": ([kind, ...args], { redirect }) => {
    const name = word(kind as Uint8Array);
    const query = name === "slotsrange" ? parseRange(args) : name === "orderby" ? parseOrder(args) : SYNTAX_ERROR;
    if ("type" in query) return query;
    const asyncReply = new AsyncReply();
    const complete = (result: StatsBySlot | ErrorReply): void =>
      asyncReply.complete("type" in result ? result : statsReply(result));
    collectSlotStats(node, redirect, { ...query.range, withSizes: !query.selectsFirst }, (all) => {
      if ("type" in all) complete(all);
      else if (query.selectsFirst) addSizes(node, query.select(all), complete);
      else complete(query.select(all));
    });
    return asyncReply;
  },
});
