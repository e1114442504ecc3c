import { userPath } from "../../platform/user-path.ts";
import { describeBytes, sentence } from "../../remote/types.ts";
import { parseClusterUrl } from "../../remote/url.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { countOf, formatNumber, print } from "../../terminal/output.ts";
import {
  countOfIndexes,
  describeIndexes,
  describeLeftOut,
  encodeBytes,
  INDEXES_BUILDING,
  namesOfIndexes,
  type Store,
  warningsOfIndexes,
} from "../../transfer/data/index.ts";
import { type FollowOptions, finish, follow, type MasterStatus } from "../../transfer/follow/index.ts";
import { compareSides, type Sides, withSides } from "../../transfer/jobs/migration.ts";
import { printRecord } from "../admin/report.ts";
import { stoppable } from "../interrupt.ts";
import type { MigrationOptions } from "./migration-options.ts";
import { indexFields, leftOutIndexFields, Reporter, reasonFields } from "./report.ts";
import { addressOfSide } from "./sides.ts";
import { retryOptionsOf } from "./transfer.ts";

/** Without a terminal, the status is printed at this interval, and whenever its first word changes. */
const LOG_INTERVAL_MS = 10_000;

const MAY_LACK_SLOTS =
  "warning: slots of the source had moved during the copy, so the target may lack their keys or their latest writes. Restore those from a backup.\n";

export async function migrate(options: MigrationOptions): Promise<ExitCode> {
  const to = await addressOfSide(options, "to", options.verify === true ? "reads" : "changes");
  const from =
    options.withoutSource === true
      ? { database: options.from === undefined ? undefined : parseClusterUrl(options.from, "--from").database }
      : await addressOfSide(options, "from", "reads");
  const run = options.verify === true ? verify : followOrFinish;
  return withSides(from, to, retryOptionsOf(options), (sides) => run(sides, options));
}

async function followOrFinish(stores: Sides, options: MigrationOptions): Promise<ExitCode> {
  const reporter = new Reporter(options);
  const stopping = new AbortController();
  const display = new StatusDisplay();
  const all: FollowOptions = {
    ...stores,
    spoolDirectory: userPath(options.spool),
    skipsUnsupported: options.skipUnsupported === true,
    allowReplica: options.allowReplica,
    timeoutMs: options.timeout * 1_000,
    signal: stopping.signal,
    notify: (line) => display.notify(line),
    onStatus(masters) {
      if (options.json === true && options.follow === true) printRecord(options, { timeMs: Date.now(), masters });
      else display.show(masters.map(describeMaster));
    },
  };
  if (options.follow === true) {
    const run = (): Promise<void> =>
      follow({
        ...all,
        source: stores.source as Store,
        startsOver: options.startOver === true,
        isForced: options.force === true,
      });
    await stoppable(() => stopping.abort(), run);
    print("stopped; --follow continues from here, and --finish makes the target ready for clients");
    return EXIT.ok;
  }
  // A signal simply ends the process, because every step can be repeated.
  const { omissions, mayLackSlots, indexes } = await finish(all);
  const lacking = `, but ${formatNumber(omissions)} keys or commands were left out; --verify names the keys that differ`;
  const text = `finished${omissions === 0 ? "" : lacking}\n`;
  if (mayLackSlots) return reporter.finish(false, { omissions, mayLackSlots }, text + MAY_LACK_SLOTS);
  if (indexes === undefined) return reporter.finish(omissions === 0, { omissions }, text);
  const { stored, unread } = indexes;
  display.notify(warningsOfIndexes(stored, unread));
  const more = describeIndexes(stored, unread) + (stored.names.length > 0 ? INDEXES_BUILDING : "");
  return reporter.finish(omissions === 0, { omissions, indexes: indexFields(stored, unread) }, text + more);
}

const describeMaster = (status: MasterStatus): string =>
  `${status.name}: ${describePhase(status)}${status.outage === undefined ? "" : `; no connection: ${status.outage}`}`;

function describePhase(status: MasterStatus): string {
  if (status.phase === "waiting") return "waiting for a snapshot";
  if (status.phase === "loading")
    return `loading, ${formatNumber(status.loadedKeys)} of ${formatNumber(status.totalKeys)} keys`;
  if (status.phase !== "following") return `${status.phase} the snapshot`;
  const lag = `${formatNumber(status.lagBytes)} bytes (${(status.lagMs / 1000).toFixed(1)} s)`;
  const omissions = status.omissions > 0 ? `, ${formatNumber(status.omissions)} left out` : "";
  return `following, lag ${lag}, ${countOf(status.commands, "command")} applied${omissions}`;
}

/** On a terminal, the status lines are replaced in place. */
class StatusDisplay {
  #shownLines = 0;
  #logged = { atMs: Number.NEGATIVE_INFINITY, phases: "" };

  notify(text: string): void {
    this.#erase();
    process.stderr.write(text);
  }

  show(lines: readonly string[]): void {
    if (process.stderr.isTTY) {
      this.notify(lines.map((line) => `${line.slice(0, (process.stderr.columns || 80) - 1)}\n`).join(""));
      this.#shownLines = lines.length;
      return;
    }
    const now = { atMs: performance.now(), phases: lines.map((line) => line.split(" ", 2)).join() };
    if (now.phases === this.#logged.phases && now.atMs - this.#logged.atMs < LOG_INTERVAL_MS) return;
    this.#logged = now;
    process.stderr.write(`${lines.join("\n")}\n`);
  }

  #erase(): void {
    if (this.#shownLines === 0) return;
    process.stderr.moveCursor(0, -this.#shownLines);
    process.stderr.clearScreenDown();
    this.#shownLines = 0;
  }
}

async function verify(sides: Sides, options: MigrationOptions): Promise<ExitCode> {
  const reporter = new Reporter(options);
  const found = await compareSides(sides.source as Store, sides, options, reporter.monitor);
  const { keys, differences, unreplicated, hasOtherFunctions, functionsRefusal, isUnfinished, isEqual } = found;
  let report = reporter.headline("compared", keys) + describeLeftOut(differences, "different");
  report += describeLeftOut(unreplicated, "not replicated");
  if (hasOtherFunctions)
    report += "different: the target lacks a function library of the source, or has another version of it\n";
  if (functionsRefusal !== undefined) report += `not compared: the function libraries: ${functionsRefusal}\n`;
  const { differing, onlyInTarget, otherDocuments, dialects, uncompared, refusal } = found.indexes;
  if (differing.length > 0)
    report += `different: ${countOfIndexes(differing.length)} (missing from the target, or another schema or other aliases): ${namesOfIndexes(differing)}\n`;
  if (onlyInTarget.length > 0)
    report += `different: ${countOfIndexes(onlyInTarget.length)} (only in the target): ${namesOfIndexes(onlyInTarget)}\n`;
  for (const { name, reason } of otherDocuments)
    report += `different: the number of documents in the index ${describeBytes(name)}: ${sentence(reason)}\n`;
  if (dialects !== undefined)
    report += `warning: a search without DIALECT uses dialect ${dialects.source} in the source and ${dialects.target} in the target, so it can find other documents. For sherd, set searchDefaultDialect on every node.\n`;
  for (const { name, reason } of uncompared)
    report += `not compared: the index ${describeBytes(name)}: ${sentence(reason)}\n`;
  if (refusal !== undefined) report += `not compared: the indexes: ${sentence(refusal)}\n`;
  if (isUnfinished)
    report += "The target is not ready for clients: its keys do not expire until --finish, or its import, has ended.\n";
  const indexes = {
    differing: differing.map(encodeBytes),
    onlyInTarget: onlyInTarget.map(encodeBytes),
    otherDocuments: leftOutIndexFields(otherDocuments),
    dialects,
    uncompared: leftOutIndexFields(uncompared),
    refusal,
  };
  const fields = {
    keys,
    differences: reasonFields(differences),
    unreplicated: reasonFields(unreplicated),
    hasOtherFunctions,
    functionsRefusal,
    indexes,
    isUnfinished,
  };
  const isAllCompared = (functionsRefusal ?? refusal ?? dialects) === undefined && uncompared.length === 0;
  const exception = unreplicated.isEmpty ? "" : ", except for what the source does not replicate";
  const verdict = `${isAllCompared ? "Both sides" : "The keys"} are equal${exception}.\n`;
  return reporter.finish(isEqual, fields, isEqual ? report + verdict : report);
}
