import {
  ALL_SLOTS,
  type GroupId,
  latin1,
  latin1Bytes,
  SCAN_STEP_KEYS_MAX,
  SLOT_COUNT,
  type Slot,
} from "../../base/index.ts";
import {
  AsyncReply,
  err,
  integer,
  NIL,
  NOT_AN_INTEGER,
  type NodeHandlers,
  parseInt64,
  type Reply,
  SLOT_NOT_SERVED,
} from "../../execution/commands/index.ts";
import { encodeLastSlot, RANDOM_KEY, SHARD_KEYS, SLOT_KEYS } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { type BlockedClients, blockingHandlers } from "./blocking.ts";
import { clearKeys, swapDatabases } from "./clear-and-swap.ts";
import { clusterScan } from "./cluster-scan.ts";
import { suspensionHandlers } from "./expiry-suspension.ts";
import { functionHandlers } from "./functions.ts";
import { KeysCommand, keysInSlot } from "./keys.ts";
import { type Listing, planListing, planShare, withOneShardInScope } from "./listing.ts";
import { countAtOneMoment, seesOneMoment } from "./one-moment.ts";
import { scan } from "./scan.ts";
import { scriptHandlers } from "./scripts.ts";
import { ShardOperations } from "./shard-operations.ts";
import { errorAmong, type KeyspaceClient, oneSlotPerShard, sendToShard, sendToShards } from "./shards.ts";
import { slotStatsHandlers } from "./slot-stats.ts";

/** RANDOMKEY scans for a key after it has drawn only expired keys from this many shards. */
const RANDOM_KEY_SHARDS_MAX = 16;
const SCAN_COUNT = ["COUNT", `${SCAN_STEP_KEYS_MAX}`].map(latin1Bytes);

/** Runs SCAN with these arguments. */
type ScanStep = (args: readonly Uint8Array[]) => Reply | AsyncReply;

/** Counts the keys of each shard of the listing. If a count fails, the reply is that error and `done` is not called. */
function countAll(
  { ranges, reader }: Listing,
  node: NodeApi,
  asyncReply: AsyncReply,
  done: (counts: ReadonlyMap<GroupId, Reply>, shards: ReadonlyMap<GroupId, Slot>) => void,
): void {
  const shards = oneSlotPerShard(ranges);
  sendToShards(reader, node, SHARD_KEYS, [], shards, (counts) => {
    const failed = errorAmong(counts);
    if (failed !== undefined) asyncReply.complete(failed);
    else done(counts, shards);
  });
}

const countOf = (reply: Reply): number => (reply.type === "integer" ? Number(reply.value) : 0);

/**
 * Implements DBSIZE once slots have moved. It counts by ranges of slots, so that a moving slot is counted only once.
 */
function countByRanges({ ranges, reader }: Listing, node: NodeApi, asyncReply: AsyncReply): void {
  let [sum, pending] = [0, ranges.length];
  const count = (from: number, to: number): void =>
    sendToShard(reader, node, SLOT_KEYS, from as Slot, [encodeLastSlot(to)], (reply) => {
      if (asyncReply.reply !== undefined) return;
      if (reply.type !== "array") return asyncReply.complete(reply);
      const [keys, next] = reply.items.map(countOf) as [number, number];
      sum += keys;
      if (next <= to) return count(next, to);
      pending -= 1;
      if (pending === 0) asyncReply.complete(integer(sum));
    });
  if (pending === 0) asyncReply.complete(integer(0));
  for (const { from, to } of ranges) count(from, to);
}

function dbsize(client: KeyspaceClient, node: NodeApi): AsyncReply {
  if (seesOneMoment(client, node)) return countAtOneMoment(client.database ?? 0, node);
  const asyncReply = new AsyncReply();
  planShare(client, node, (listing) => {
    if ("type" in listing) return asyncReply.complete(listing);
    if (listing.keyCount !== undefined) return asyncReply.complete(integer(listing.keyCount));
    if (node.map.reshard !== undefined || node.map.layout !== undefined)
      return countByRanges(listing, node, asyncReply);
    countAll(listing, node, asyncReply, (counts) => {
      let sum = 0;
      for (const count of counts.values()) sum += countOf(count);
      asyncReply.complete(integer(sum));
    });
  });
  return asyncReply;
}

type RandomBytes = (count: number) => Uint8Array;

/** Returns a random number that is at least 0 and less than 1. */
function fraction(randomBytes: RandomBytes): number {
  let value = 0;
  for (const byte of randomBytes(6)) value = (value + byte) / 256;
  return value;
}

/** Completes RANDOMKEY with one of the first keys that SCAN finds. Programs take nil for an empty database. */
function scanForKey(step: ScanStep, draw: () => number, asyncReply: AsyncReply, cursor: Uint8Array): void {
  const onReply = (reply: Reply): void => {
    const [next, keys] = reply.type === "array" ? reply.items : [];
    if (next?.type !== "bulk" || keys?.type !== "array") return asyncReply.complete(reply);
    const key = keys.items[Math.floor(draw() * keys.items.length)];
    if (key !== undefined || latin1(next.bytes) === "0") asyncReply.complete(key ?? NIL);
    else if (!asyncReply.isClientGone) scanForKey(step, draw, asyncReply, next.bytes);
  };
  const result = step([cursor, ...SCAN_COUNT]);
  if ("type" in result) onReply(result);
  else result.observe(onReply);
}

/**
 * Picks a shard at random, weighted by its number of keys. If its keys have been deleted or have expired, another shard
 * is tried.
 */
const drawKey = (
  listing: Listing,
  node: NodeApi,
  asyncReply: AsyncReply,
  randomBytes: RandomBytes,
  step: ScanStep,
): void =>
  countAll(listing, node, asyncReply, (counts, shards) => {
    const left = [...counts].filter(([, count]) => countOf(count) > 0);
    if (left.length === 0) return asyncReply.complete(NIL);
    let asked = 0;
    const ask = (): void => {
      const sum = left.reduce((keysSoFar, [, reply]) => keysSoFar + countOf(reply), 0);
      let drawn = fraction(randomBytes) * sum;
      const at = left.findIndex(([, reply]) => (drawn -= countOf(reply)) < 0);
      const [chosen] = left.splice(Math.max(0, at), 1);
      asked += 1;
      if (chosen === undefined || asked > RANDOM_KEY_SHARDS_MAX)
        return scanForKey(step, () => fraction(randomBytes), asyncReply, latin1Bytes("0"));
      sendToShard(listing.reader, node, RANDOM_KEY, shards.get(chosen[0]) as Slot, [], (reply) => {
        if (reply.type === "nil") ask();
        else asyncReply.complete(reply);
      });
    };
    ask();
  });

/** Handles RANDOMKEY. On the cluster port it covers the same slots as SCAN, so a former master does not reply nil. */
function randomKey(client: KeyspaceClient, node: NodeApi, randomBytes: RandomBytes, step: ScanStep): AsyncReply {
  const asyncReply = new AsyncReply();
  planListing(client, node, { range: ALL_SLOTS, extra: () => node.listingScope.slots() }, (listing) => {
    if ("type" in listing) return asyncReply.complete(listing);
    const [first] = listing.ranges;
    const draw = (): void => drawKey(listing, node, asyncReply, randomBytes, step);
    if (first === undefined || listing.ranges.some(({ group }) => group !== first.group)) return draw();
    // A single shard needs no weight, so its keys are counted only if it finds none.
    sendToShard(listing.reader, node, RANDOM_KEY, first.from, [], (reply) =>
      reply.type === "nil" ? draw() : asyncReply.complete(reply),
    );
  });
  return asyncReply;
}

const INVALID_SLOT = err("Invalid slot");

function countInSlot(args: readonly Uint8Array[], client: KeyspaceClient, node: NodeApi): Reply | AsyncReply {
  const slot = parseInt64(args[0] as Uint8Array);
  if (slot === undefined) return NOT_AN_INTEGER;
  if (slot < 0n || slot >= SLOT_COUNT) return INVALID_SLOT;
  const at = Number(slot) as Slot;
  if (node.shardOf(at) === undefined) return SLOT_NOT_SERVED;
  const asyncReply = new AsyncReply();
  sendToShard(client, node, SLOT_KEYS, at, [], (reply) => asyncReply.complete(reply));
  return asyncReply;
}

/** Returns the handlers of this folder. `uptimeMs` is a monotonic clock. */
export function keyspaceHandlers(
  node: NodeApi,
  uptimeMs: () => number,
  randomBytes: RandomBytes,
  blockedClients: BlockedClients,
): NodeHandlers<KeyspaceClient> {
  const keys = new KeysCommand(node, uptimeMs);
  const operations = new ShardOperations(node);
  return {
    ...blockingHandlers(blockedClients),
    "cluster|countkeysinslot": (args, client) => countInSlot(args, client, node),
    "cluster|getkeysinslot": (args, client) => keysInSlot(args, client, node),
    clusterscan: (args, client) => clusterScan(args, client, node, uptimeMs),
    dbsize: (_, client) => dbsize(withOneShardInScope(client, node), node),
    flushall: (args, client) => clearKeys(args, client, node, operations, true),
    flushdb: (args, client) => clearKeys(args, client, node, operations, false),
    ...functionHandlers(node),
    keys: (args, client) => keys.run(args, withOneShardInScope(client, node)),
    randomkey: (_, client) => randomKey(client, node, randomBytes, (args) => scan(args, client, node, uptimeMs)),
    ...scriptHandlers(node),
    ...slotStatsHandlers(node),
    ...suspensionHandlers(node),
    swapdb: (args, client) => swapDatabases(args, client, node),
    scan: (args, client) => scan(args, client, node, uptimeMs),
  };
}
