import type { NodeId } from "../../base/index.ts";
import type { ClusterClock } from "./cluster-clock.ts";

/** After a slow disk write, the node gives up leadership for this long. */
const SLOW_DISK_MS = 10_000;
/** A node with a slow disk tries to transfer at this interval, because a failed attempt blocks writes that could succeed. */
const SLOW_TRANSFER_MS = 5_000;

/** Tracks whether this node is eligible to lead groups. */
export class LeaderEligibility {
  /** True while the node is shutting down. */
  shuttingDown = false;
  /** True if the disk is nearly full. Shards that this node leads then hold or reject writes that add data. */
  diskFull = false;
  /** True while the disk is stalled or much slower than the others. */
  diskFaulty = false;
  /** True then, and during the backoff afterwards. */
  diskUnhealthy = false;
  /** True while the links are unstable, much slower or fewer than those of other nodes, and during a backoff. */
  linksUnhealthy = false;
  /** These peers should lead instead of this node even if they are only fallbacks, because more nodes reach them. */
  peersWithMoreLinks: readonly NodeId[] = [];
  /** True while a disk operation does not complete. Even stale reads then go to the leaders. */
  diskStalled = false;
  /** True if syncs are so slow that a change of leader takes seconds. Leaders then do not move for balance or traffic. */
  electionsAreSlow = false;
  /**
   * True if a write was slow recently. If all nodes have slow disks, they keep leading, or leadership would only
   * circulate.
   */
  #slowDisk = false;
  #slowUntilMs = 0;
  #transferredMs = Number.NEGATIVE_INFINITY;
  readonly #clock: Pick<ClusterClock, "isDisputed">;

  constructor(clock: Pick<ClusterClock, "isDisputed">) {
    this.#clock = clock;
  }

  diskWasSlow(nowMs: number): void {
    this.#slowDisk = true;
    this.#slowUntilMs = nowMs + SLOW_DISK_MS;
  }

  tick(nowMs: number): void {
    if (nowMs >= this.#slowUntilMs) this.#slowDisk = false;
  }

  /** Whether the node must try in this tick to give up all its leaderships. An attempt lasts an election timeout. */
  takeUrgentTransfer(nowMs: number): boolean {
    // Writes wait on such a node anyway, so it tries in every tick, like a leader that does not serve.
    if (this.diskStalled || this.#clock.isDisputed) return true;
    const isDue = this.diskFaulty && nowMs - this.#transferredMs >= SLOW_TRANSFER_MS;
    if (isDue) this.#transferredMs = nowMs;
    return isDue;
  }

  /** True if the node's leaders serve no writes, or are about to exit. */
  get isDisabled(): boolean {
    return this.shuttingDown || this.diskStalled || this.#clock.isDisputed;
  }

  /** True if other nodes should lead instead of this one. */
  get isIneligible(): boolean {
    return this.diskUnhealthy || this.linksUnhealthy || this.hasOtherObstacle;
  }

  /** True if the node would be ineligible even without `diskUnhealthy` and `linksUnhealthy`. */
  get hasOtherObstacle(): boolean {
    return this.shuttingDown || this.diskFull || this.#slowDisk || this.#clock.isDisputed;
  }
}
