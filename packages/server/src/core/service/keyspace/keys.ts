import { ALL_SLOTS, assert, type GroupId, SCAN_STEP_KEYS_MAX, SLOT_COUNT, type Slot } from "../../base/index.ts";
import {
  AsyncReply,
  array,
  bulk,
  err,
  NOT_AN_INTEGER,
  Packer,
  parseInt64,
  type Reply,
  replyBytes,
  replyLimitText,
} from "../../execution/commands/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { type Listing, planListing, slotOfPattern } from "./listing.ts";
import { ReplyReservation } from "./reply-reservation.ts";
import { checkPatternLength, type KeyPosition, scanShard } from "./shard-scan.ts";
import type { KeyspaceClient, ShardSlots } from "./shards.ts";

/** KEYS fails after this time, because reading a whole cluster can take very long. */
const KEYS_MS_MAX = 120_000;
/** The maximum number of concurrent KEYS commands. */
export const KEYS_IN_FLIGHT_MAX = 4;

const tooMany = (bytesMax: number): Reply =>
  err(`the keys take more than ${replyLimitText(bytesMax)} together; use SCAN, which returns a few at a time`);
const TOO_LONG: Reply = err(
  `the keys could not be read within ${KEYS_MS_MAX / 1000} s; use SCAN, which returns a few at a time`,
);
const BUSY: Reply = err(
  `${KEYS_IN_FLIGHT_MAX} other KEYS commands are running on this node; try again later, or use SCAN`,
);
const INVALID_SLOT: Reply = err("Invalid slot or number of keys");

/** Collects the keys of one command until all reads have finished or one has failed. */
class KeyCollector extends AsyncReply {
  /** The number of keys collected. */
  count = 0;
  readonly #packer: Packer = new Packer();
  readonly #memory: ReplyReservation;
  #ended = false;
  readonly #onEnd: () => void;

  constructor(node: NodeApi, onEnd: () => void) {
    super(() => this.#end());
    this.#memory = new ReplyReservation(node.admission.replies);
    this.#packer.begin({ replyBytesMax: Number.POSITIVE_INFINITY });
    this.#onEnd = onEnd;
  }

  get ended(): boolean {
    return this.#ended;
  }

  add(keys: readonly Uint8Array[]): void {
    const error = this.#memory.grow(replyBytes(array(keys.map(bulk))), tooMany);
    if (error !== undefined) return this.finish(error);
    for (const key of keys) this.#packer.bulk(key);
    this.count += keys.length;
  }

  /** Only the first call has an effect. */
  finish(error?: Reply): void {
    if (this.#ended) return;
    this.#end();
    this.complete(error ?? this.#packer.items("array", this.count));
  }

  #end(): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#memory.release();
    this.#onEnd();
  }
}

/** Handles KEYS. */
export class KeysCommand {
  readonly #node: NodeApi;
  readonly #uptimeMs: () => number;
  /** The number of KEYS commands in flight. */
  #inFlight = 0;

  /** `uptimeMs` is a monotonic clock. */
  constructor(node: NodeApi, uptimeMs: () => number) {
    this.#node = node;
    this.#uptimeMs = uptimeMs;
  }

  /** Scans all shards concurrently, each with one request at a time. */
  run([given]: readonly Uint8Array[], client: KeyspaceClient): Reply | AsyncReply {
    assert(given !== undefined, "the table says that KEYS has a pattern");
    const error = checkPatternLength(given, this.#node.requestLimits);
    if (error !== undefined) return error;
    if (this.#inFlight >= KEYS_IN_FLIGHT_MAX) return BUSY;
    const pattern = given.slice();
    const until = this.#uptimeMs() + KEYS_MS_MAX;
    this.#inFlight += 1;
    const collector = new KeyCollector(this.#node, () => {
      this.#inFlight -= 1;
    });
    let pending = 0;
    const walk = (part: Listing, from: KeyPosition): void => {
      scanShard(part.reader, this.#node, part.ranges, { from, keysMax: SCAN_STEP_KEYS_MAX, pattern }, (result) => {
        if (collector.ended) return;
        if ("type" in result) return collector.finish(result);
        collector.add(result.keys);
        if (result.next !== undefined) {
          if (this.#uptimeMs() >= until) return collector.finish(TOO_LONG);
          if (!collector.ended) walk(part, result.next);
          return;
        }
        pending -= 1;
        if (pending === 0) collector.finish();
      });
    };
    const only = slotOfPattern(pattern);
    // Clients concatenate the replies of all masters, but may send a pattern with a fixed tag only to its master.
    const scope =
      only === undefined
        ? { range: ALL_SLOTS, extra: undefined }
        : { range: { from: only, to: only }, extra: () => this.#node.listingScope.slots() };
    planListing(client, this.#node, scope, (all) => {
      if (collector.ended) return;
      if ("type" in all) return collector.finish(all);
      const byShard = rangesByShard(all.ranges);
      pending = byShard.length;
      for (const ranges of byShard) walk({ ...all, ranges }, { slot: (ranges[0] as ShardSlots).from, cursorId: 0 });
      if (pending === 0) collector.finish();
    });
    return collector;
  }
}

function rangesByShard(all: readonly ShardSlots[]): ShardSlots[][] {
  const byShard = new Map<GroupId, ShardSlots[]>();
  for (const range of all) {
    const ranges = byShard.get(range.group);
    if (ranges === undefined) byShard.set(range.group, [range]);
    else ranges.push(range);
  }
  return [...byShard.values()];
}

/** Handles CLUSTER GETKEYSINSLOT. */
export function keysInSlot(args: readonly Uint8Array[], client: KeyspaceClient, node: NodeApi): Reply | AsyncReply {
  const [slot, count] = args.map(parseInt64);
  if (slot === undefined || count === undefined) return NOT_AN_INTEGER;
  if (slot < 0n || slot >= SLOT_COUNT || count < 0n) return INVALID_SLOT;
  const at = Number(slot) as Slot;
  const group = node.shardOf(at);
  const collector = new KeyCollector(node, () => {});
  if (group === undefined || count === 0n) {
    collector.finish();
    return collector;
  }
  const ranges = [{ group, from: at, to: at }];
  const walk = (from: KeyPosition): void => {
    const left = Number(count) - collector.count;
    scanShard(
      client,
      node,
      ranges,
      { from, keysMax: Math.min(left, SCAN_STEP_KEYS_MAX), pattern: undefined },
      (result) => {
        if (collector.ended) return;
        if ("type" in result) return collector.finish(result);
        collector.add(result.keys.slice(0, left));
        if (result.next === undefined || result.keys.length >= left) collector.finish();
        else if (!collector.ended) walk(result.next);
      },
    );
  };
  walk({ slot: at, cursorId: 0 });
  return collector;
}
