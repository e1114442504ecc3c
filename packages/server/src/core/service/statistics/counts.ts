import { CommandStatistics } from "./command-statistics.ts";

/** The counters of INFO that CONFIG RESETSTAT resets. */
export interface Counts {
  readonly accepted: number;
  readonly rejected: number;
  readonly commands: number;
  readonly inputBytes: number;
  readonly outputBytes: number;
  readonly closedIdle: number;
  readonly closedSlow: number;
  readonly closedUnread: number;
  readonly closedStalled: number;
  readonly keyspaceHits: number;
  readonly keyspaceMisses: number;
  readonly expiredKeys: number;
  readonly evictedKeys: number;
}

/**
 * Implements CONFIG RESETSTAT without resetting any counter, because Prometheus interprets a counter that decreases as
 * a restart. The values at the time of the reset are stored as a baseline, and INFO shows the difference.
 */
export class ResetBaseline {
  readonly #statistics: CommandStatistics;
  #countsBefore: Counts | undefined;
  #statisticsBefore: CommandStatistics | undefined;

  constructor(statistics: CommandStatistics) {
    this.#statistics = statistics;
  }

  /** Stores the baseline. `total` has the counts since the process started. */
  reset(total: Counts): void {
    this.#countsBefore = total;
    this.#statisticsBefore = this.#statistics.since(new CommandStatistics());
  }

  /** Returns the part of `total` that was counted since the last reset. */
  countsOf(total: Counts): Counts {
    const before = this.#countsBefore;
    if (before === undefined) return total;
    const names = Object.keys(total) as (keyof Counts)[];
    return Object.fromEntries(names.map((name) => [name, total[name] - before[name]])) as unknown as Counts;
  }

  /** The command and error statistics since the last reset. */
  get statistics(): CommandStatistics {
    const before = this.#statisticsBefore;
    return before === undefined ? this.#statistics : this.#statistics.since(before);
  }
}
