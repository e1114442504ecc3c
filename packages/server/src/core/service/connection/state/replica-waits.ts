import { type GroupId, REQUEST_MS_MAX } from "../../../base/index.ts";
import type { NodeApi, ReplicationProgress } from "../../../node/index.ts";

/** The condition of a WAIT: a number of followers in every shard, and optionally the leaders' own disks. */
export interface WaitCondition {
  readonly replicas: number;
  readonly leaders: boolean;
}

export type WaitDone = (replicas: number, leadersHold: boolean) => void;

/** WAIT or WAITAOF of one connection. */
export class ReplicaWait {
  readonly #condition: WaitCondition;
  readonly #untilMs: number;
  readonly #done: WaitDone;
  /**
   * For each shard, the log index that covers the connection's writes (undefined until known), and which replicas have
   * stored it.
   */
  readonly shards: Map<GroupId, { index: number | undefined; holding: number; leaderHolds: boolean }> = new Map();
  over = false;

  constructor(groups: readonly GroupId[], condition: WaitCondition, untilMs: number, done: WaitDone) {
    for (const group of groups) this.shards.set(group, { index: undefined, holding: 0, leaderHolds: false });
    this.#condition = condition;
    this.#untilMs = untilMs;
    this.#done = done;
  }

  /** Records the replication progress that a shard's leader reported. */
  recordProgress(group: GroupId, held: ReplicationProgress): void {
    const shard = this.shards.get(group);
    if (shard === undefined) return;
    // The leader has applied every write that this connection was acknowledged. Later writes are not waited for.
    shard.index ??= held.applied;
    const { index } = shard;
    shard.leaderHolds = held.own >= index;
    shard.holding = held.matched.filter((matched) => matched >= index).length;
  }

  /** Completes the wait if its condition is met or its timeout has passed. */
  completeIfDue(nowMs: number): void {
    if (this.over) return;
    const shards = [...this.shards.values()];
    const known = shards.every(({ index }) => index !== undefined);
    const least = Math.min(...shards.map(({ holding }) => holding));
    const leadersHold = shards.every(({ leaderHolds }) => leaderHolds);
    const enough = known && least >= this.#condition.replicas && (leadersHold || !this.#condition.leaders);
    if (nowMs < this.#untilMs && !enough) return;
    this.over = true;
    this.#done(least, leadersHold);
  }
}

/** A progress query in flight to a shard's leader. */
interface ProgressQuery {
  readonly askedMs: number;
  /** The WAITs that began after the query was sent. The response may not cover their writes. */
  readonly next: ReplicaWait[];
}

type ReplicaWaitsNode = Pick<NodeApi, "nowMs" | "queryProgress">;

/**
 * All WAITs of this node. The leader of each shard concerned is polled when a WAIT begins and at every tick. Only one
 * query per shard is in flight, however many clients wait.
 */
export class ReplicaWaits {
  readonly #node: ReplicaWaitsNode;
  readonly #waits: Set<ReplicaWait> = new Set();
  readonly #queries: Map<GroupId, ProgressQuery> = new Map();

  constructor(node: ReplicaWaitsNode) {
    this.#node = node;
  }

  get waiting(): number {
    return this.#waits.size;
  }

  /** Starts a wait that times out after `forMs`. `done` may be called before this method returns. */
  begin(groups: readonly GroupId[], condition: WaitCondition, forMs: number, done: WaitDone): ReplicaWait {
    const wait = new ReplicaWait(groups, condition, this.#node.nowMs + forMs, done);
    this.#waits.add(wait);
    for (const group of groups) {
      const query = this.#queries.get(group);
      if (query === undefined) this.#query(group, [wait]);
      else query.next.push(wait);
    }
    return wait;
  }

  /** Cancels a wait. */
  end(wait: ReplicaWait): void {
    wait.over = true;
    this.#waits.delete(wait);
  }

  tick(nowMs: number): void {
    if (this.#waits.size === 0) return;
    const groups = new Map<GroupId, ReplicaWait[]>();
    for (const wait of this.#waits) {
      wait.completeIfDue(nowMs);
      if (wait.over) {
        this.#waits.delete(wait);
        continue;
      }
      for (const group of wait.shards.keys()) {
        const waits = groups.get(group);
        if (waits === undefined) groups.set(group, [wait]);
        else waits.push(wait);
      }
    }
    for (const [group, waits] of groups) {
      const query = this.#queries.get(group);
      if (query === undefined || nowMs - query.askedMs > REQUEST_MS_MAX) this.#query(group, waits);
    }
  }

  /** The response applies only to `waits`, which began before the query. It may not cover the writes of later waits. */
  #query(group: GroupId, waits: readonly ReplicaWait[]): void {
    const query: ProgressQuery = { askedMs: this.#node.nowMs, next: [] };
    this.#queries.set(group, query);
    this.#node.queryProgress(group, (held) => {
      if (held !== undefined) this.#onProgress(group, held, waits);
      // This query timed out, and a newer one has been sent for all waits.
      if (this.#queries.get(group) !== query) return;
      this.#queries.delete(group);
      const next = query.next.filter((wait) => !wait.over);
      if (next.length > 0) this.#query(group, next);
    });
  }

  #onProgress(group: GroupId, held: ReplicationProgress, waits: readonly ReplicaWait[]): void {
    for (const wait of waits) {
      if (wait.over) continue;
      wait.recordProgress(group, held);
      wait.completeIfDue(this.#node.nowMs);
      if (wait.over) this.#waits.delete(wait);
    }
  }
}
