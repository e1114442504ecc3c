import {
  type Address,
  addressName,
  keySlot,
  parseClusterSlots,
  RespError,
  type RespValue,
  SLOT_COUNT,
  type SlotRange,
} from "@sherd/client";
import { SherdError } from "../../../core/base/index.ts";
import { sentence } from "../../../remote/types.ts";
import { type Coverage, covering, EVERY_SLOT, mustCover } from "../coverage.ts";
import { CONCURRENT_SCANS_MAX, SCAN_COUNT, SCAN_RANGE_SLOTS_MAX } from "../limits.ts";
import { textOf } from "../store/replies.ts";
import { keyInSlot } from "../store/slot-keys.ts";
import { leadersOf, type Store } from "../store/store.ts";

type TakeKeys = (keys: readonly Uint8Array[]) => Promise<void>;
/** Resolves with the slots that it has scanned to their end. */
type ScanTask = () => Promise<readonly Range[]>;

/**
 * Calls `take` with every key that exists from the start to the end of the scan, with several SCAN commands in flight.
 * Each key comes once, unless a Redis shrinks its hash table meanwhile.
 */
export async function scanAllKeys(store: Store, take: TakeKeys): Promise<Coverage> {
  const isRedisCluster = store.topology.kind === "cluster";
  const refusal = isRedisCluster ? await mustNotMoveSlots(store) : undefined;
  if (refusal !== undefined) {
    store.notify(
      `warning: ${store.name} does not tell whether slots are migrating (CLUSTER NODES): ${sentence(refusal.message)} ` +
        "Keys of a migrating slot could be missed. The user needs the rule +cluster|nodes.\n",
    );
  }
  const tasks = scanTasksOf(store, take);
  const scanned: Range[] = [];
  const work = async (): Promise<void> => {
    for (let task = tasks.shift(); task !== undefined; task = tasks.shift()) scanned.push(...(await task()));
  };
  await Promise.all(Array.from({ length: CONCURRENT_SCANS_MAX }, work));
  if (isRedisCluster) await mustNotMoveSlots(store);
  const coverage = covering(store.database, scanned);
  mustCover(coverage, [store.database]);
  return coverage;
}

/**
 * Redis Cluster migrates keys one by one. A key that moves to a master that was already scanned would be missed.
 *
 * Returns the error if a master refuses CLUSTER NODES, without which only completed migrations are detected. That does
 * not fail the scan.
 */
async function mustNotMoveSlots(store: Store): Promise<RespError | undefined> {
  const { slots } = store.topology;
  let refusal: RespError | undefined;
  for (const master of leadersOf(slots)) {
    const isStable = await store.withConnection(master, async (connection) => {
      const now = parseClusterSlots(await connection.call(["CLUSTER", "SLOTS"]), master.host);
      const nodes = await connection.call(["CLUSTER", "NODES"]);
      if (nodes instanceof RespError) refusal = nodes;
      return typeof now !== "string" && mastersOf(now) === mastersOf(slots) && !showsMovingSlot(nodes);
    });
    if (isStable) continue;
    const detail = `${store.name}: slots are moving or a master was replaced, so keys could be missed. Try again when that is over.`;
    throw new SherdError("SHERD_OPERATION_FAILED", detail);
  }
  return refusal;
}

/** How CLUSTER NODES shows a migrating or importing slot: `[93->-292f8b365bb7edb5e285caf0b7e6ddc7265d2f4f]`. */
export const showsMovingSlot = (nodes: RespValue | undefined): boolean => /\[\d+-[<>]-/.test(textOf(nodes));

const mastersOf = (slots: readonly SlotRange[]): string =>
  slots
    .map(({ from, to, leader }) => `${from}-${to} ${addressName(leader)}`)
    .sort()
    .join();

function scanTasksOf(store: Store, take: TakeKeys): ScanTask[] {
  const { kind, slots } = store.topology;
  if (kind === "sherd") return splitRanges(slots).map((range) => () => scanSlots(store, range, take));
  const servers = kind === "single" ? [store.address] : leadersOf(slots);
  return servers.map((server) => () => scanServer(store, server, take));
}

type Range = Pick<SlotRange, "from" | "to">;

/**
 * Splits the shards' ranges. Neighbours in the result belong to different shards, so that several leaders work at a
 * time.
 */
function splitRanges(ranges: readonly Range[]): Range[] {
  const split: Range[] = [];
  for (let offset = 0; offset < SLOT_COUNT; offset += SCAN_RANGE_SLOTS_MAX) {
    for (const { from, to } of ranges) {
      const start = from + offset;
      if (start <= to) split.push({ from: start, to: Math.min(to, start + SCAN_RANGE_SLOTS_MAX - 1) });
    }
  }
  return split;
}

/**
 * Scans a slot range of a sherd cluster. A cursor is a slot and a position in it. SHARDS ALL makes the node read the
 * slots wherever they have moved.
 */
async function scanSlots(store: Store, { from, to }: Range, take: TakeKeys): Promise<Range[]> {
  const routingKey = keyInSlot(from);
  let last: Uint8Array | undefined;
  for (let cursor = String(from); ; ) {
    const reply = await store.call(routingKey, ["SCAN", cursor, "COUNT", String(SCAN_COUNT), "SHARDS", "ALL"]);
    const step = parseScanReply(reply, store.name);
    const keys: Uint8Array[] = [];
    for (const key of step.keys) {
      // A new leader restarts a slot that was scanned halfway. The keys of a slot come in byte order.
      if (last !== undefined && keySlot(key) === keySlot(last) && Buffer.compare(key, last) <= 0) continue;
      if (keySlot(key) > to) break;
      keys.push(key);
      last = key;
    }
    await take(keys);
    if (step.cursor === "0" || Number(BigInt(step.cursor) % BigInt(SLOT_COUNT)) > to) return [{ from, to }];
    cursor = step.cursor;
  }
}

/** Scans one Redis. Its cursors mean nothing to another process, so a lost connection fails the scan. */
function scanServer(store: Store, server: Address, take: TakeKeys): Promise<Range[]> {
  return store.withConnection(server, async (connection) => {
    let cursor = "0";
    do {
      const step = parseScanReply(await connection.call(["SCAN", cursor, "COUNT", String(SCAN_COUNT)]), store.name);
      await take(step.keys);
      cursor = step.cursor;
    } while (cursor !== "0");
    const { kind, slots } = store.topology;
    return kind === "single" ? [EVERY_SLOT] : slots.filter(({ leader }) => addressName(leader) === addressName(server));
  });
}

export function parseScanReply(
  reply: RespValue | undefined,
  name: string,
): { readonly cursor: string; readonly keys: readonly Uint8Array[] } {
  if (Array.isArray(reply) && reply.length === 2 && Array.isArray(reply[1])) {
    return { cursor: textOf(reply[0] as RespValue), keys: reply[1] as readonly Uint8Array[] };
  }
  const reason = reply instanceof RespError ? reply.message : "the reply to SCAN is not a cursor and keys";
  throw new SherdError("SHERD_OPERATION_FAILED", `${name}: ${sentence(reason)}`);
}
