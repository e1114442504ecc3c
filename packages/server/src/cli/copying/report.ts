import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { writeText } from "../../terminal/output.ts";
import { startProgress } from "../../terminal/progress.ts";
import * as data from "../../transfer/data/index.ts";
import { describeFirstKeys, type Monitor, type Problem, type TransferReport } from "../../transfer/driver/index.ts";
import { printReport, type ReportOptions } from "../admin/report.ts";

/* Turns the report of a transfer into text, JSON and an exit code. */

const warn = (text: string): void => void process.stderr.write(text);

const TERMINAL: Monitor = { notify: writeText, warn, startProgress };

/** Prints the notices and the summary of one command, and measures its time. */
export class Reporter {
  readonly monitor: Monitor;
  readonly #options: ReportOptions;
  readonly #isOutputTaken: boolean;
  readonly #startedMs: number = performance.now();

  /** If `file` is the standard output, everything else goes to the standard error, with the JSON as its last line. */
  constructor(options: ReportOptions, file?: string) {
    this.#options = options;
    this.#isOutputTaken = file === data.STANDARD;
    this.monitor = this.#isOutputTaken ? { ...TERMINAL, notify: warn } : TERMINAL;
  }

  get elapsedMs(): number {
    return performance.now() - this.#startedMs;
  }

  /** `copied 3 keys (0.1 s, 30 keys/s)`. The rate is that of the `handled` keys. */
  headline(verb: string, keys: number, handled: number = keys): string {
    return `${verb} ${data.countOfKeys(keys)} ${data.pace(handled, this.#startedMs)}\n`;
  }

  /** Prints the fields or the text, and returns the exit code. */
  finish(ok: boolean, fields: object, text = ""): ExitCode {
    const all = { ok, ...fields, elapsedMs: Math.round(this.elapsedMs) };
    if (this.#options.json !== true) {
      if (text !== "") this.monitor.notify(text);
    } else if (this.#isOutputTaken) warn(`${JSON.stringify(all)}\n`);
    else printReport(this.#options, all);
    return ok ? EXIT.ok : EXIT.no;
  }
}

/** These give exit code 1. A dated backup is stricter, because it replaces older ones. */
const FAILURES: readonly Problem[] = [
  "keys-left-out",
  "keys-differ",
  "functions-differ",
  "functions-refused",
  "indexes-differ",
  "indexes-refused",
  "replica-mismatch",
];

export const isOk = ({ problems }: TransferReport): boolean => !problems.some((problem) => FAILURES.includes(problem));

export const describeIndexes = ({ indexes, unread }: TransferReport): string =>
  data.describeIndexes(indexes, unread.indexes ?? data.NO_INDEXES);

/** The lines about scripts, function libraries, indexes and the keys that were not stored. */
export function describeStored(report: TransferReport, isFile = false): string {
  const { scripts, functions, indexes, unread, written } = report;
  const withRefusal = <T>(stored: T, refusal: string | undefined): T =>
    refusal === undefined ? stored : { ...stored, refusal };
  return (
    data.describeScripts(withRefusal(scripts, unread.scripts)) +
    data.describeFunctions(withRefusal(functions, unread.functions)) +
    describeIndexes(report) +
    (indexes.names.length > 0 && !isFile ? data.INDEXES_BUILDING : "") +
    data.describeWritten(written) +
    describeConflicts(report)
  );
}

/** Restored keys beside a counter that has begun again are lost as the application reuses their ids. */
export const RECREATED_KEYS_ADVICE: string =
  "If the application has created one of these keys again, and it is a queue or a counter of ids, its old entries are missing, " +
  "and new ids can overwrite the restored keys. Stop the programs that add to it, and follow docs/guide/undo.md#queues-and-counters.\n";

function describeConflicts({ conflicts, written: { differing } }: TransferReport): string {
  if (differing.count === 0) return "";
  const label = "kept with a different value or TTL";
  if (conflicts === undefined) return `${label}, which --skip-existing accepts: ${describeFirstKeys(differing)}\n`;
  return conflicts.describe(`conflicts, ${label}`);
}

/** What `sherd import` and `sherd copy` add to `describeStored`. */
export const adviceOnConflicts = ({ problems }: TransferReport): string =>
  problems.includes("keys-differ")
    ? `--skip-existing accepts the target's values, and --replace overwrites them. ${RECREATED_KEYS_ADVICE}`
    : "";

export function describeUsers({ users }: TransferReport, areWanted: boolean, command: "import" | "restore"): string {
  const source = command === "import" ? "file" : "backup";
  if (areWanted) return data.describeUsers(users.stored) || `The ${source} has no users.\n`;
  return users.found > 0 ? `The ${source} also has ACL users, which --users ${command}s.\n` : "";
}

export function warnIfKept({ earlierKeptAs }: TransferReport): void {
  if (earlierKeptAs !== undefined)
    warn(`warning: the export has no keys, so the file that it replaces is kept as ${earlierKeptAs}.\n`);
}

export const reasonFields = ({ byReason }: data.LeftOut): object[] =>
  Array.from(byReason, ([reason, keys]) => ({ reason, ...data.tallyFields(keys) }));

export const leftOutIndexFields = (indexes: readonly data.LeftOutIndex[]): object[] =>
  indexes.map(({ name, reason }) => ({ name: data.encodeBytes(name), reason }));

export const indexFields = ({ names, differing, refused }: data.StoredIndexes, unread: data.UnreadIndexes): object => ({
  count: names.length,
  differing: differing.map(data.encodeBytes),
  leftOut: leftOutIndexFields([...unread.leftOut, ...refused]),
  refusal: unread.refusal,
});

/** Scripts, libraries and users are only counted, because users have the hashes of their passwords. */
export function reportFields(report: TransferReport): object {
  const { written, scripts, functions, unread, origin } = report;
  return {
    problems: report.problems,
    keys: written.stored,
    existing: written.existing,
    expired: written.expired,
    differing: report.conflicts?.fields() ?? data.tallyFields(written.differing),
    leftOut: [written.leftOut, report.missing].flatMap(reasonFields),
    scripts: { count: scripts.texts.length, refusal: unread.scripts ?? scripts.refusal },
    functions: {
      count: functions.texts.length,
      differing: functions.differing ?? [],
      refusal: unread.functions ?? functions.refusal,
    },
    indexes: indexFields(report.indexes, unread.indexes ?? data.NO_INDEXES),
    users: report.users,
    ...origin,
    divertedTo: report.divertedTo,
    earlierKeptAs: report.earlierKeptAs,
  };
}
