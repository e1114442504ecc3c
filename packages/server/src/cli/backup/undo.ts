import { SherdError } from "../../core/base/index.ts";
import type { ExitCode } from "../../terminal/exit-codes.ts";
import { openArchivedCluster } from "../../transfer/archive/index.ts";
import * as data from "../../transfer/data/index.ts";
import type { KeySet, Selection } from "../../transfer/driver/index.ts";
import { openObjectStore } from "../../transfer/objects/index.ts";
import type { ChoiceOptions } from "../../transfer/restore/choice.ts";
import { KeyWindows, undo as runUndo, type UndoReport, type UndoTarget } from "../../transfer/undo/index.ts";
import { resolveCluster } from "../admin/address.ts";
import { indexFields, RECREATED_KEYS_ADVICE, Reporter, reasonFields } from "../copying/report.ts";
import { addressOfAll, retryOptionsOf, type TransferOptions } from "../copying/transfer.ts";
import { stoppable } from "../interrupt.ts";
import type { ConnectionOptions } from "../options/connection.ts";
import { selectionOf } from "../options/selection.ts";
import type { UndoOptions } from "./undo-options.ts";

type Options = UndoOptions & ConnectionOptions & TransferOptions & ChoiceOptions;

function targetOf({ undo: id, from, to }: UndoOptions, { keys }: Selection): UndoTarget {
  if (typeof id === "string") return { id };
  return from === undefined ? new KeyWindows(keys as KeySet) : { fromMs: from, toMs: to as number };
}

export async function undo(source: string, options: Options): Promise<ExitCode> {
  const [reporter, stopper] = [new Reporter(options), new AbortController()];
  const address = await addressOfAll(resolveCluster(options, "changes"));
  const selection = await selectionOf(options);
  const job = {
    ...options,
    ...retryOptionsOf(options),
    target: targetOf(options, selection),
    selection,
    isDryRun: options.dryRun === true,
    prefix: options.intoPrefix === undefined ? undefined : Buffer.from(options.intoPrefix),
    objects: await openObjectStore(source),
    signal: stopper.signal,
    monitor: reporter.monitor,
  };
  const run = async (store: data.Store): Promise<UndoReport> => {
    const cluster = await openArchivedCluster(address, { destination: source, users: false });
    job.signal.addEventListener("abort", () => store.destroy());
    return runUndo({ ...job, store, cluster }).finally(() => cluster.close());
  };
  try {
    const report = await stoppable(
      () => stopper.abort(),
      () => data.Store.using(address, job, run),
    );
    return reporter.finish(isOk(report), fieldsOf(report, options), describe(report, options, reporter));
  } catch (error) {
    if (!job.signal.aborted) throw error;
    throw new SherdError("SHERD_INTERRUPTED", "The undo was stopped. The same command continues it.", { cause: error });
  } finally {
    job.objects.close();
  }
}

function isOk(report: UndoReport): boolean {
  const { conflicts, raced, notInWindow, leftOut, indexes } = report;
  const failures =
    conflicts.count + raced.count + notInWindow.count + indexes.differing.length + indexes.refused.length;
  return failures === 0 && leftOut.isEmpty && !isEmpty(report);
}

/** A window that has changed nothing is most likely the wrong one. */
const isEmpty = ({ restored, deleted, conflicts, alreadyUndone, expired, leftOut, indexes }: UndoReport): boolean =>
  restored.count + deleted.count + conflicts.count + alreadyUndone + expired + indexes.names.length === 0 &&
  leftOut.isEmpty;

function fieldsOf(report: UndoReport, options: Options): object {
  const { stored, existing, differing, leftOut } = report.copies;
  return {
    dryRun: options.dryRun === true,
    restored: report.restored.fields(),
    deleted: report.deleted.fields(),
    conflicts: report.conflicts.fields(),
    raced: report.raced.fields(),
    notInWindow: report.notInWindow.fields(),
    alreadyUndone: report.alreadyUndone,
    expired: report.expired,
    leftOut: [report.leftOut, leftOut].flatMap(reasonFields),
    copies: { stored, existing, differing: data.tallyFields(differing) },
    indexes: indexFields(report.indexes, data.NO_INDEXES),
    unselectedIndexes: report.unselectedIndexes.map(data.encodeBytes),
  };
}

function describe(report: UndoReport, options: Options, reporter: Reporter): string {
  const { restored, deleted, conflicts, alreadyUndone, expired, unselectedIndexes } = report;
  const isDryRun = options.dryRun === true;
  const changed = restored.count + deleted.count;
  let text = isDryRun
    ? `would undo the writes to ${data.countOfKeys(changed)}\n`
    : reporter.headline("undid the writes to", changed);
  text +=
    restored.describe(isDryRun ? "to restore" : "restored") + deleted.describe(isDryRun ? "to delete" : "deleted");
  if (alreadyUndone > 0) text += `already undone: ${data.countOfKeys(alreadyUndone)}\n`;
  if (expired > 0) text += `expired since then: ${data.countOfKeys(expired)}\n`;
  text += data.describeLeftOut(report.leftOut) + data.describeIndexes(report.indexes, data.NO_INDEXES);
  if (report.indexes.names.length > 0 && !isDryRun) text += data.INDEXES_BUILDING;
  if (unselectedIndexes.length > 0)
    text += `dropped, and restored only with all of database 0: ${data.countOfIndexes(unselectedIndexes.length)}: ${data.namesOfIndexes(unselectedIndexes)}\n`;
  text += report.raced.describe("restored, although a client created and deleted them at the same moment");
  text += report.notInWindow.describe("listed in --keys-from, but not written in the window");
  if (isEmpty(report))
    text += "The window has changed none of the selected keys. `sherd changes` shows what changed when.\n";
  if (conflicts.count > 0) {
    text += conflicts.describe("conflicts, which were written later and stay");
    text += describeCopies(report, options) + RECREATED_KEYS_ADVICE;
  }
  return text;
}

function describeCopies({ copies }: UndoReport, { intoPrefix, dryRun }: Options): string {
  if (intoPrefix === undefined)
    return "To get their old values beside them, run the command again with --into-prefix PREFIX, and then merge them.\n";
  if (dryRun === true) return "Their old values would be stored under the prefix.\n";
  const { stored, existing, differing, leftOut } = copies;
  let text = `old values under the prefix: ${data.countOfKeys(stored + existing)}\n`;
  if (differing.count > 0)
    text += `not stored, because the name is in use: ${data.countOfKeys(differing.count)}${data.describeNames(differing)}\n`;
  return text + data.describeLeftOut(leftOut);
}
