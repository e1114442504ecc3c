import { coverageProbe } from "../../base/index.ts";

/** The weight of the latest turn in the average duration. */
const AVERAGE_WEIGHT: number = 1 / 8;
/** A client that has closed its side of the connection has probably gone, so its search waits only this long. */
const UNWANTED_WAIT_MS = 1_000;

/** A shard searches its index. Then the client's node merges the shards' results, and runs an aggregation's pipeline. */
type Stage = "shard" | "merge";

/** The place of one stage of a search among the long searches. */
export interface Turn {
  readonly stage: Stage;
  /** When the turn got its permit. */
  startMs: number | undefined;
  /** The client has closed its side of the connection. */
  mayBeUnwanted(): boolean;
  /** It is called when the turn gets its permit, and when it becomes the oldest. */
  wake(): void;
}

export interface LongSearchLimits {
  /** This many long searches run at once on a node. */
  readonly longSearchesMax: number;
  /** A merge of this many hits is long. */
  readonly longMergeHits: number;
}

/**
 * Lets a few long searches of a node run at once, in the order of their arrival. If all shared the thread, they would miss
 * their deadlines together. Merges go first, because their shards' work is lost otherwise. A search holds no permit while
 * it waits for another one.
 */
export class LongSearches {
  /** The waiting searches that still hold their views. */
  waitingViews = 0;
  readonly limits: LongSearchLimits;
  readonly #running: Set<Turn> = new Set();
  readonly #waiting: Record<Stage, Set<Turn>> = { shard: new Set(), merge: new Set() };
  readonly #averageMs: Record<Stage, number> = { shard: 0, merge: 0 };

  constructor(limits: LongSearchLimits) {
    this.limits = limits;
  }

  get size(): number {
    return this.#running.size + this.#waiting.shard.size + this.#waiting.merge.size;
  }

  /** The turn may start at once. The caller must `leave` later. */
  join(turn: Turn, nowMs: number): void {
    this.#waiting[turn.stage].add(turn);
    this.#start(nowMs);
  }

  leave(turn: Turn, nowMs: number): void {
    const { stage } = turn;
    this.#waiting[stage].delete(turn);
    if (!this.#running.delete(turn)) return;
    this.#averageMs[stage] += AVERAGE_WEIGHT * (nowMs - (turn.startMs as number) - this.#averageMs[stage]);
    this.#start(nowMs);
    const [oldest] = this.#running;
    oldest?.wake();
  }

  /** This search gets the memory that it needs, for which the others wait. */
  isOldest(turn: Turn): boolean {
    const [oldest] = this.#running;
    return oldest === turn;
  }

  /**
   * Returns whether a turn without a permit must be refused, since the rest of its search is unlikely to end in time. It
   * waits for at least a quarter of the timeout, because a client that is refused at once only asks again.
   */
  isOverdue(turn: Turn, waitedMs: number, timeoutMs: number): boolean {
    if (turn.startMs !== undefined) return false;
    if (waitedMs >= UNWANTED_WAIT_MS && turn.mayBeUnwanted()) return true;
    if (waitedMs < timeoutMs / 4) return false;
    const { shard, merge } = this.#averageMs;
    const neededMs = turn.stage === "merge" ? 1.5 * merge : Math.max(timeoutMs / 4, 2 * (shard + merge));
    return timeoutMs - waitedMs <= neededMs;
  }

  #start(nowMs: number): void {
    while (this.#running.size < this.limits.longSearchesMax) {
      const [turn] = this.#waiting.merge.size > 0 ? this.#waiting.merge : this.#waiting.shard;
      if (turn === undefined) return;
      this.#waiting[turn.stage].delete(turn);
      this.#running.add(turn);
      turn.startMs = nowMs;
      turn.wake();
    }
  }
}

export function tooManyLongSearches(timeoutMs: number): string {
  coverageProbe("index: search refused under overload");
  return `Timeout limit was reached: the node has too many long searches to finish this one in ${timeoutMs} ms. Run fewer at once, or raise TIMEOUT`;
}
