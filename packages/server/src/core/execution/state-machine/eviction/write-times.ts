import { LSNS_PER_ENTRY } from "../../../base/index.ts";

const CHECKPOINT_MS = 50;
/** Thinning leaves at most 32 checkpoints for each factor of e in age, so fewer than 700 for ten years. */
const CHECKPOINTS_MAX = 1_024;
/** The largest error of an age, as a fraction of that age. */
const ERROR_MAX = 1 / 16;
/**
 * The assumed rate of versions before the first checkpoint. It is high, so that a new key does not look old. While
 * versions are LSNs, one entry per millisecond is assumed instead.
 */
const UNKNOWN_VERSIONS_PER_MS = 64;

interface Position {
  /** All versions below this one were written by `logTimeMs`. */
  readonly nextVersion: number;
  readonly logTimeMs: number;
}

interface Applied extends Position {
  readonly countsVersions: boolean;
}

/**
 * Converts row versions to the times of their writes, which can be compared between shards. Every replica records
 * checkpoints in memory, even while eviction is off, so that they exist when it is turned on or the leader changes.
 */
export class WriteTimes {
  readonly #applied: Applied;
  #checkpoints: Position[] = [];
  #lastMs = Number.NEGATIVE_INFINITY;

  constructor(applied: Applied) {
    this.#applied = applied;
  }

  /** Call this before an entry with this log time is applied. */
  beginEntry(nowMs: number): void {
    if (nowMs >= this.#lastMs && nowMs < this.#lastMs + CHECKPOINT_MS) return;
    if (nowMs < this.#lastMs)
      this.#checkpoints = this.#checkpoints.map(({ nextVersion, logTimeMs }) => ({
        nextVersion,
        logTimeMs: Math.min(logTimeMs, nowMs),
      }));
    this.#lastMs = nowMs;
    const { nextVersion, logTimeMs } = this.#applied;
    if (this.#checkpoints.push({ nextVersion, logTimeMs: Math.min(logTimeMs, nowMs) }) >= CHECKPOINTS_MAX)
      this.#thin(nowMs);
  }

  timeOf(version: number): number {
    const checkpoints = this.#checkpoints;
    let [low, high] = [0, checkpoints.length];
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((checkpoints[middle] as Position).nextVersion > version) high = middle;
      else low = middle + 1;
    }
    const { nextVersion, logTimeMs } = checkpoints[low] ?? this.#applied;
    const versionsPerMs = this.#applied.countsVersions ? UNKNOWN_VERSIONS_PER_MS : LSNS_PER_ENTRY;
    return low > 0 ? logTimeMs : logTimeMs - (nextVersion - version) / versionsPerMs;
  }

  #thin(nowMs: number): void {
    let keptMs = Number.NEGATIVE_INFINITY;
    this.#checkpoints = this.#checkpoints.filter(({ logTimeMs }, at, all) => {
      const next = all[at + 1];
      if (next !== undefined && next.logTimeMs - keptMs <= (nowMs - next.logTimeMs) * ERROR_MAX) return false;
      keptMs = logTimeMs;
      return true;
    });
  }
}
