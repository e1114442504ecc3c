import { coverageProbe, type GroupId, hashSlotOf, type Slot } from "../base/index.ts";
import type { Reply } from "../execution/commands/index.ts";
import { LAST_BATCH, SHARD_KEYS } from "../execution/state-machine/index.ts";
import type { Request } from "../replication/replica/index.ts";

/** A request that meets a lock this many more times has keys that nearly every batch uses. */
export const LOCK_RETRIES_MAX = 3;
/** A request gets fewer retries if batches are so slow that it would wait for longer than this. */
const RETRIES_MS_MAX = 1_000;
/**
 * The first batches of a period still contain requests that fell back in the previous one. They must not cause a new
 * fallback, so a request gets one more retry for each of them.
 */
const DRAINING_BATCHES = 6;
/** A longer period lets a needless fallback last longer. A shorter one wastes more retries on keys that stay locked. */
export const FALLBACK_PERIOD_BATCHES = 64;
/** Without batches a period would never end, so a fallback also ends when none has been seen for this long. */
export const FALLBACK_IDLE_MS = 1_000;

interface NodeView {
  readonly nowMs: number;
  shardOf(slot: Slot): GroupId | undefined;
  execute(request: Request): void;
}

class ShardConflicts {
  /** Defined while the leader is being asked. Each waiter has a request in flight, which limits their number. */
  waiters: (() => void)[] | undefined;
  /** The counter of the last batch that the leader has reported. */
  batch = 0;
  /** How long the last wait for a release took. */
  waitedMs = 0;
  fallbackUntilMs: number = Number.NEGATIVE_INFINITY;
}

/**
 * Decides where a request runs after it has met the lock of a cross-shard batch (docs/inside/cross-shard.md#locks).
 *
 * At the coordinator, the request would lock its keys again and send the next requests there too, without end. It
 * therefore waits for the release and retries on its shard. Batches can follow each other without a gap, so after
 * LOCK_RETRIES_MAX retries this node *falls back*: it sends the shard's conflicts to the coordinator at once.
 *
 * Nodes that fell back in turns would keep the keys locked for each other. All fallbacks therefore end together, when
 * the batch counter enters a new period. Only requests that need the coordinator can then begin another one.
 */
export class LockConflicts {
  readonly #node: NodeView;
  readonly #shards: Map<GroupId | undefined, ShardConflicts> = new Map();

  constructor(node: NodeView) {
    this.#node = node;
  }

  /** Reports a conflict of a request that has had `retries` retries. Returns false if it must go to the coordinator. */
  mayRetry(slot: Slot, retries: number): boolean {
    const shard = this.#shardOf(slot);
    const { nowMs } = this.#node;
    if (nowMs >= shard.fallbackUntilMs) {
      const isDraining = shard.batch % FALLBACK_PERIOD_BATCHES < DRAINING_BATCHES;
      const hasTime = retries * shard.waitedMs < RETRIES_MS_MAX;
      if (hasTime && retries < LOCK_RETRIES_MAX + (isDraining ? DRAINING_BATCHES : 0)) return true;
      coverageProbe("locks: conflicts fall back to the coordinator");
      shard.fallbackUntilMs = nowMs + FALLBACK_IDLE_MS;
    }
    // The reply shows whether the period has ended.
    if (shard.waiters === undefined) this.#askLeader(shard, slot, []);
    return false;
  }

  /**
   * Calls `done` when the batch that holds locks in the slot's shard has finished, or when a read would have timed out.
   * The caller must then ask `mayRetry` again.
   */
  awaitRelease(slot: Slot, done: () => void): void {
    coverageProbe("locks: request waits for the release");
    const shard = this.#shardOf(slot);
    if (shard.waiters === undefined) this.#askLeader(shard, slot, [done]);
    else shard.waiters.push(done);
  }

  /** Combines `mayRetry` and `awaitRelease`, for a request that has no order with others. */
  resolve(slot: Slot, retries: number, done: (mayRetry: boolean) => void): void {
    if (this.mayRetry(slot, retries)) this.awaitRelease(slot, () => done(this.mayRetry(slot, retries)));
    else done(false);
  }

  isSamePeriod(batch: number, other: number): boolean {
    return Math.floor(batch / FALLBACK_PERIOD_BATCHES) === Math.floor(other / FALLBACK_PERIOD_BATCHES);
  }

  #askLeader(shard: ShardConflicts, at: Slot, waiters: (() => void)[]): void {
    shard.waiters = waiters;
    const askedMs = this.#node.nowMs;
    const complete = (reply: Reply): void => {
      shard.waitedMs = this.#node.nowMs - askedMs;
      shard.waiters = undefined;
      if (reply.type === "integer") this.#onBatch(shard, at, Number(reply.value));
      // The locks are held for long, the shard is down, or its leader runs a release that lacks this read.
      else shard.fallbackUntilMs = this.#node.nowMs + FALLBACK_IDLE_MS;
      for (const done of waiters) done();
    };
    const slot = hashSlotOf(at);
    this.#node.execute({ spec: SHARD_KEYS, args: [LAST_BATCH], slot, redirect: false, allowStale: false, complete });
  }

  /** During a fallback the node follows the batches, so that it knows of a new period before its next conflict. */
  #onBatch(shard: ShardConflicts, slot: Slot, batch: number): void {
    const { nowMs } = this.#node;
    const previous = shard.batch;
    shard.batch = batch;
    if (nowMs >= shard.fallbackUntilMs || batch === previous) return;
    const continues = this.isSamePeriod(batch, previous);
    shard.fallbackUntilMs = continues ? nowMs + FALLBACK_IDLE_MS : nowMs;
    if (continues) this.#askLeader(shard, slot, []);
  }

  #shardOf(slot: Slot): ShardConflicts {
    const group = this.#node.shardOf(slot);
    let shard = this.#shards.get(group);
    if (shard === undefined) {
      shard = new ShardConflicts();
      this.#shards.set(group, shard);
    }
    return shard;
  }
}
