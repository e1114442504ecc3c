import { type GroupId, REQUEST_MS_MAX } from "../../../base/index.ts";
import type { NodeApi, ReplicationProgress } from "../../../node/index.ts";

/** The condition of a WAIT or WAITAOF, which every shard that the client has written to must meet. */
export interface WaitCondition {
  /** The number of followers that must have the client's writes on disk. */
  readonly replicas: number;
  /** Whether the leader must have them on disk too. */
  readonly leaders: boolean;
}

export type WaitDone = (replicas: number, areOnLeaders: boolean) => void;

/** WAIT or WAITAOF of one connection. */
export class ReplicaWait {
  readonly #condition: WaitCondition;
  readonly #untilMs: number;
  readonly #done: WaitDone;
  /**
   * For each shard: the log index that covers the client's writes (undefined until the leader has reported it), the
   * number of followers that have stored that index, and whether the leader has.
   */
  readonly shards: Map<GroupId, { index: number | undefined; followers: number; isOnLeader: boolean }> = new Map();
  isOver = false;

  constructor(groups: readonly GroupId[], condition: WaitCondition, untilMs: number, done: WaitDone) {
    for (const group of groups) this.shards.set(group, { index: undefined, followers: 0, isOnLeader: false });
    this.#condition = condition;
    this.#untilMs = untilMs;
    this.#done = done;
  }

  /** Records the replication progress that a shard's leader reported. */
  recordProgress(group: GroupId, progress: ReplicationProgress): void {
    const shard = this.shards.get(group);
    if (shard === undefined) return;
    // The leader's applied index at its first report covers every write that was acknowledged to this client. The WAIT
    // does not wait for later entries.
    shard.index ??= progress.applied;
    const { index } = shard;
    shard.isOnLeader = progress.own >= index;
    shard.followers = progress.matched.filter((matched) => matched >= index).length;
  }

  /** Completes the wait if its condition is met or its timeout has passed. */
  completeIfDue(nowMs: number): void {
    if (this.isOver) return;
    const shards = [...this.shards.values()];
    const known = shards.every(({ index }) => index !== undefined);
    const least = Math.min(...shards.map(({ followers }) => followers));
    const areOnLeaders = shards.every(({ isOnLeader }) => isOnLeader);
    const enough = known && least >= this.#condition.replicas && (areOnLeaders || !this.#condition.leaders);
    if (nowMs < this.#untilMs && !enough) return;
    this.isOver = true;
    this.#done(least, areOnLeaders);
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
    wait.isOver = true;
    this.#waits.delete(wait);
  }

  tick(nowMs: number): void {
    if (this.#waits.size === 0) return;
    const groups = new Map<GroupId, ReplicaWait[]>();
    for (const wait of this.#waits) {
      wait.completeIfDue(nowMs);
      if (wait.isOver) {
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
    this.#node.queryProgress(group, (progress) => {
      if (progress !== undefined) this.#onProgress(group, progress, waits);
      // This query timed out, and a newer one has been sent for all waits.
      if (this.#queries.get(group) !== query) return;
      this.#queries.delete(group);
      const next = query.next.filter((wait) => !wait.isOver);
      if (next.length > 0) this.#query(group, next);
    });
  }

  #onProgress(group: GroupId, progress: ReplicationProgress, waits: readonly ReplicaWait[]): void {
    for (const wait of waits) {
      if (wait.isOver) continue;
      wait.recordProgress(group, progress);
      wait.completeIfDue(this.#node.nowMs);
      if (wait.isOver) this.#waits.delete(wait);
    }
  }
}
