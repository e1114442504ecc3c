import { DurationHistogram } from "../../base/index.ts";
import type { CommandSpec } from "../../execution/commands/index.ts";

/**
 * The outcome of a command.
 * - `ok`: The command ran and succeeded.
 * - `failed`: The command ran, or may have run, and the reply was an error.
 * - `rejected`: The command certainly did not run, for example because of wrong arity, an ACL rule or a redirection.
 */
export type CommandResult = "ok" | "failed" | "rejected";

/** The statistics of one command. */
export class CommandStatistic {
  /** The full name in lower case, such as `get` or `config|set`. */
  readonly name: string;
  /** The number of times that the command ran, whatever its result. */
  calls = 0;
  /** The number of calls whose reply was an error. */
  failed = 0;
  /** The number of times that the command was rejected. These are not included in `calls`. */
  rejected = 0;
  /** The duration of each call, from its arrival to the end of the event-loop iteration that replied to it. */
  readonly durations: DurationHistogram;

  constructor(name: string, durations: DurationHistogram = new DurationHistogram()) {
    this.name = name;
    this.durations = durations;
  }

  since(earlier: CommandStatistic): CommandStatistic {
    const difference = new CommandStatistic(this.name, this.durations.since(earlier.durations));
    difference.calls = this.calls - earlier.calls;
    difference.failed = this.failed - earlier.failed;
    difference.rejected = this.rejected - earlier.rejected;
    return difference;
  }
}

/** The maximum number of error kinds that are counted. Kinds beyond it are ignored. */
const ERROR_KINDS_MAX = 128;

/**
 * The statistics of all commands since the process started, for INFO, LATENCY and the metrics. Counters only increase.
 */
export class CommandStatistics {
  /** The number of commands whose name is not in the command table. */
  unknown = 0;
  /** The statistics of shard commands, indexed by opcode. An element is undefined until the command is first used. */
  readonly #byOpcode: (CommandStatistic | undefined)[] = [];
  readonly #byName: Map<string, CommandStatistic> = new Map();
  readonly #errors: Map<string, number> = new Map();

  /** `durationUs` must be an integer. It is ignored for a rejected command. */
  record(spec: CommandSpec, result: CommandResult, durationUs: number): void {
    const statistic = (spec.opcode > 0 ? this.#byOpcode[spec.opcode] : this.#byName.get(spec.name)) ?? this.#make(spec);
    if (result === "rejected") {
      statistic.rejected += 1;
      return;
    }
    statistic.calls += 1;
    if (result === "failed") statistic.failed += 1;
    statistic.durations.record(durationUs);
  }

  /** Counts an error reply by its first word, such as `ERR`, `WRONGTYPE` or `MOVED`. */
  recordError(kind: string): void {
    const count = this.#errors.get(kind) ?? 0;
    if (count > 0 || this.#errors.size < ERROR_KINDS_MAX) this.#errors.set(kind, count + 1);
  }

  /** Visits the commands that have been called or rejected, in the order of their names. */
  forEach(visit: (statistic: CommandStatistic) => void): void {
    const used = [...this.#byName.values()].filter(({ calls, rejected }) => calls + rejected > 0);
    for (const statistic of used.sort((left, right) => (left.name < right.name ? -1 : 1))) visit(statistic);
  }

  get(name: string): CommandStatistic | undefined {
    return this.#byName.get(name);
  }

  get errors(): ReadonlyMap<string, number> {
    return this.#errors;
  }

  /**
   * Returns what was counted after `earlier`, which is an earlier copy. With an empty `earlier`, this makes such a
   * copy.
   */
  since(earlier: CommandStatistics): CommandStatistics {
    const difference = new CommandStatistics();
    difference.unknown = this.unknown - earlier.unknown;
    for (const [name, statistic] of this.#byName) {
      const before = earlier.get(name) ?? new CommandStatistic(name);
      difference.#byName.set(name, statistic.since(before));
    }
    for (const [kind, count] of this.#errors) {
      const added = count - (earlier.errors.get(kind) ?? 0);
      if (added > 0) difference.#errors.set(kind, added);
    }
    return difference;
  }

  /** There is one statistic per name, because a command such as EXEC can have several opcodes. */
  #make(spec: CommandSpec): CommandStatistic {
    const statistic = this.#byName.get(spec.name) ?? new CommandStatistic(spec.name);
    this.#byName.set(spec.name, statistic);
    // Fill the gap, because V8 reads arrays with holes more slowly.
    while (this.#byOpcode.length <= spec.opcode) this.#byOpcode.push(undefined);
    if (spec.opcode > 0) this.#byOpcode[spec.opcode] = statistic;
    return statistic;
  }
}

/** Errors that guarantee that the command has not taken effect and never will. */
const REJECTIONS: ReadonlySet<string> = new Set([
  "MOVED",
  "ASK",
  "TRYAGAIN",
  "CLUSTERDOWN",
  "LOADING",
  "BUSY",
  "NOPERM",
]);

/** Classifies an error reply by its first word. */
export const resultOfError = (kind: string): CommandResult => (REJECTIONS.has(kind) ? "rejected" : "failed");
