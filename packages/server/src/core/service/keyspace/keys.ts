import { ALL_SLOTS, assert, type GroupId, SCAN_STEP_KEYS_MAX, SLOT_COUNT, type Slot } from "../../base/index.ts";
import { type PermitRequest, type ReplyMemory } from "../../execution/admission/index.ts";
import {
  AsyncReply,
  array,
  bulk,
  type ErrorReply,
  err,
  NOT_AN_INTEGER,
  noEffectError,
  Packer,
  parseInt64,
  REPLY_MEMORY_FULL,
  type Reply,
  replyBytes,
  replyLimitText,
} from "../../execution/commands/index.ts";
import type { KeySelection, ViewReply } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { type Listing, planListing, planShare, slotOfPattern } from "./listing.ts";
import { ATTEMPTS_MAX, askShard, closeView, KEPT_CHANGING, openViews, seesOneMoment } from "./one-moment.ts";
import { MUST_WAIT, ReplyReservation } from "./reply-reservation.ts";
import { checkPatternLength, type KeyPosition, scanShard } from "./shard-scan.ts";
import type { KeyspaceClient, ShardSlots } from "./shards.ts";

/** KEYS fails after this time, because reading a whole cluster can take very long. */
const KEYS_MS_MAX = 120_000;

const tooMany = (bytesMax: number): Reply =>
  err(`the keys take more than ${replyLimitText(bytesMax)} together; use SCAN, which returns a few at a time`);
const TOO_LONG: Reply = err(
  `the keys could not be read within ${KEYS_MS_MAX / 1000} s; use SCAN, which returns a few at a time`,
);
const WAITED_TOO_LONG: Reply = noEffectError(
  "TRYAGAIN",
  "KEYS could not wait any longer for the other KEYS commands on this node; try again later, or use SCAN",
);
const INVALID_SLOT: Reply = err("Invalid slot or number of keys");

function newPacker(): Packer {
  const packer = new Packer();
  packer.begin({ replyBytesMax: Number.POSITIVE_INFINITY });
  return packer;
}

/** Collects the keys of one attempt, until all reads have finished, one has failed, or the keys do not fit. */
class KeyCollector {
  /** The number of keys collected. */
  count = 0;
  ended = false;
  #packer: Packer = newPacker();
  readonly #memory: ReplyReservation;
  readonly #done: (result: Reply | typeof MUST_WAIT) => void;

  constructor(memory: ReplyReservation, done: (result: Reply | typeof MUST_WAIT) => void) {
    this.#memory = memory;
    this.#done = done;
  }

  add(keys: readonly Uint8Array[]): void {
    const failure = this.#memory.grow(replyBytes(array(keys.map(bulk))), tooMany);
    if (failure !== undefined) return this.finish(failure);
    for (const key of keys) this.#packer.bulk(key);
    this.count += keys.length;
  }

  /** Drops the keys that have been collected. */
  clear(): void {
    if (this.count === 0) return;
    this.count = 0;
    this.#packer = newPacker();
    this.#memory.release();
  }

  /** Only the first call has an effect. */
  finish(failure?: Reply | typeof MUST_WAIT): void {
    if (this.ended) return;
    this.ended = true;
    this.#done(failure ?? this.#packer.items("array", this.count));
  }
}

/** A command that lists keys. It calls `scan` when it starts, and once more if it has had to wait for memory. */
class KeysReply extends AsyncReply implements PermitRequest {
  readonly #memory: ReplyMemory;
  readonly #reservation: ReplyReservation;
  readonly #scan: (collector: KeyCollector) => void;
  #collector: KeyCollector | undefined;
  #ended = false;

  constructor(node: NodeApi, scan: (collector: KeyCollector) => void) {
    super(() => this.#end());
    this.#memory = node.admission.replies;
    this.#reservation = new ReplyReservation(this.#memory);
    this.#scan = scan;
  }

  isUnwanted(): boolean {
    return this.isClientGone;
  }

  mayBeUnwanted(): boolean {
    return this.isHalfClosed;
  }

  start(): void {
    const denied = this.recheck?.();
    if (denied !== undefined) return this.#end(denied);
    this.#collector = new KeyCollector(this.#reservation, (result) => {
      this.#collector = undefined;
      if (result !== MUST_WAIT) return this.#end(result);
      this.#reservation.wait({
        isUnwanted: () => this.isClientGone,
        mayBeUnwanted: () => this.isHalfClosed,
        start: () => this.start(),
        giveUp: () => this.#end(REPLY_MEMORY_FULL),
      });
    });
    this.#scan(this.#collector);
  }

  giveUp(): void {
    this.#end(this.#memory.isStuck ? REPLY_MEMORY_FULL : WAITED_TOO_LONG);
  }

  /** There is no reply if the client has disconnected. */
  #end(reply?: Reply): void {
    if (this.#ended) return;
    this.#ended = true;
    if (this.#collector !== undefined) this.#collector.ended = true;
    if (reply !== undefined) this.complete(reply);
    this.#reservation.release();
    this.#memory.keysCommands.release(this);
  }
}

/** Handles KEYS. */
export class KeysCommand {
  readonly #node: NodeApi;
  readonly #uptimeMs: () => number;

  /** `uptimeMs` is a monotonic clock. */
  constructor(node: NodeApi, uptimeMs: () => number) {
    this.#node = node;
    this.#uptimeMs = uptimeMs;
  }

  run([given]: readonly Uint8Array[], client: KeyspaceClient): Reply | AsyncReply {
    assert(given !== undefined, "the table says that KEYS has a pattern");
    const error = checkPatternLength(given, this.#node.requestLimits);
    if (error !== undefined) return error;
    const pattern = given.slice();
    const reply = new KeysReply(this.#node, (collector) => {
      if (!seesOneMoment(client, this.#node)) return this.#scan(pattern, client, collector);
      const only = slotOfPattern(pattern);
      const slots = only === undefined ? ALL_SLOTS : { from: only, to: only };
      this.#readViews({ database: client.database ?? 0, slots, pattern }, collector, this.#uptimeMs() + KEYS_MS_MAX, 1);
    });
    this.#node.admission.replies.keysCommands.acquire(reply);
    return reply;
  }

  /** Reads views of all shards concurrently. If a view is lost, because its leader has changed, all begin again. */
  #readViews(selection: KeySelection, collector: KeyCollector, untilMs: number, attempt: number): void {
    const node = this.#node;
    let pending = 0;
    let isAbandoned = false;
    const retry = (): void => {
      isAbandoned = true;
      if (collector.ended) return;
      if (attempt >= ATTEMPTS_MAX) return collector.finish(KEPT_CHANGING);
      collector.clear();
      this.#readViews(selection, collector, untilMs, attempt + 1);
    };
    const onPage = (shard: GroupId, page: ViewReply): void => {
      if (!isAbandoned && page.status !== "ok") retry();
      if (!isAbandoned && !collector.ended) collector.add(page.keys);
      if (page.next !== undefined && this.#uptimeMs() >= untilMs) collector.finish(TOO_LONG);
      if (isAbandoned || collector.ended) return closeView(node, shard, page);
      if (page.next === undefined) {
        pending -= 1;
        if (pending === 0) collector.finish();
        return;
      }
      askShard(node, shard, { action: "read", id: page.id, after: page.next }, (reply) => {
        if (!("type" in reply)) onPage(shard, reply);
        else if (!isAbandoned) collector.finish(reply);
      });
    };
    openViews(selection, attempt > 1, node, (views) => {
      if (views === undefined) return retry();
      if ("type" in views) return collector.finish(views);
      pending = views.size;
      for (const [shard, page] of views) onPage(shard, page);
    });
  }

  /** Scans all shards concurrently, each with one request at a time. Each step sees another moment. */
  #scan(pattern: Uint8Array, client: KeyspaceClient, collector: KeyCollector): void {
    const until = this.#uptimeMs() + KEYS_MS_MAX;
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
    const walkAll = (all: Listing | ErrorReply): void => {
      if (collector.ended) return;
      if ("type" in all) return collector.finish(all);
      const byShard = rangesByShard(all.ranges);
      pending = byShard.length;
      for (const ranges of byShard) walk({ ...all, ranges }, { slot: (ranges[0] as ShardSlots).from, cursorId: 0 });
      if (pending === 0) collector.finish();
    };
    // Clients concatenate the replies of all masters, but may send a pattern with a fixed tag only to its master.
    if (only === undefined) return planShare(client, this.#node, walkAll);
    const scope = { range: { from: only, to: only }, extra: () => this.#node.listingScope.slots() };
    planListing(client, this.#node, scope, walkAll);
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
  const reply = new KeysReply(node, (collector) => scanSlot(at, Number(count), client, node, collector));
  reply.start();
  return reply;
}

function scanSlot(at: Slot, count: number, client: KeyspaceClient, node: NodeApi, collector: KeyCollector): void {
  const group = node.shardOf(at);
  if (group === undefined || count === 0) return collector.finish();
  const ranges = [{ group, from: at, to: at }];
  const walk = (from: KeyPosition): void => {
    const left = count - collector.count;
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
}
