import { CommandStatistics } from "./command-statistics.ts";

/** Numbers of INFO that CONFIG RESETSTAT begins again. */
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
}

/**
 * CONFIG RESETSTAT is for those who read INFO: what is counted goes on growing, because Prometheus takes a counter that
 * went back for a node that was started again. So the counts at the reset are noted, and INFO says how far they have come.
 */
export class SinceReset {
  readonly #statistics: CommandStatistics;
  #countsBefore: Counts | undefined;
  #statisticsBefore: CommandStatistics | undefined;

  constructor(statistics: CommandStatistics) {
    this.#statistics = statistics;
  }

  /** CONFIG RESETSTAT; `total`: since the start of the process. */
  reset(total: Counts): void {
    this.#countsBefore = total;
    this.#statisticsBefore = this.#statistics.since(new CommandStatistics());
  }

  /** Of these totals, what was counted since the last reset, or the start of the process. */
  countsOf(total: Counts): Counts {
    const before = this.#countsBefore;
    if (before === undefined) return total;
    const names = Object.keys(total) as (keyof Counts)[];
    return Object.fromEntries(names.map((name) => [name, total[name] - before[name]])) as unknown as Counts;
  }

  /** Commands and errors that were counted since the last reset. */
  get statistics(): CommandStatistics {
    const before = this.#statisticsBefore;
    return before === undefined ? this.#statistics : this.#statistics.since(before);
  }
}
