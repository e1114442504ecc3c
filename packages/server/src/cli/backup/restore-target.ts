import { SherdError } from "../../core/base/index.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import * as data from "../../transfer/data/index.ts";
import { describeFirstKeys, isPartial } from "../../transfer/driver/index.ts";
import { findBackup } from "../../transfer/jobs/find-backup.ts";
import { type Restored, type RestoreJob, restoreToFile, restoreToStore } from "../../transfer/jobs/restore.ts";
import type { ChoiceOptions } from "../../transfer/restore/choice.ts";
import { describeArchivedSettings, unusualSettings } from "../../transfer/restore/settings.ts";
import { resolveCluster } from "../admin/address.ts";
import { confirm } from "../confirm.ts";
import { type ExistingOptions, existingOf } from "../copying/existing.ts";
import { outputFile } from "../copying/exporting.ts";
import {
  describeStored,
  describeUsers,
  isOk,
  RECREATED_KEYS_ADVICE,
  Reporter,
  reasonFields,
  reportFields,
  warnIfKept,
} from "../copying/report.ts";
import { addressOfAll, retryOptionsOf, type TransferOptions } from "../copying/transfer.ts";
import { stoppable } from "../interrupt.ts";
import type { ConnectionOptions } from "../options/connection.ts";
import { type SelectionOptions, selectionOf } from "../options/selection.ts";

export interface RestoreOptions
  extends ConnectionOptions,
    ExistingOptions,
    TransferOptions,
    ChoiceOptions,
    SelectionOptions {
  readonly intoDatabase?: number;
  readonly yes?: true;
  readonly users?: true;
  readonly settings?: true;
  readonly output?: string;
}

export async function restore(source: string, options: RestoreOptions): Promise<ExitCode> {
  const target = options.output === undefined ? resolveCluster(options, "changes") : outputFile(options.output);
  const isFile = typeof target === "string";
  const [reporter, stopper] = [new Reporter(options, isFile ? target : undefined), new AbortController()];
  const selection = { ...(await selectionOf(options)), intoDatabase: options.intoDatabase, users: options.users };
  const job: RestoreJob = {
    backup: await findBackup(source, options, reporter.monitor),
    selection,
    existing: existingOf(options),
    approve: (differing) => approve(differing, options, stopper.signal),
    restoresSettings: options.settings === true,
    signal: stopper.signal,
    monitor: reporter.monitor,
  };
  const stop = (): void => {
    // A write to standard output may block forever. Exiting also removes the scratch store.
    if (target === data.STANDARD) process.exit(EXIT.error);
    stopper.abort();
  };
  const run = async (): Promise<Restored> =>
    isFile
      ? restoreToFile(job, target)
      : data.Store.using(await addressOfAll(target), retryOptionsOf(options), (store) => restoreToStore(job, store));
  try {
    return summarize(await stoppable(stop, run), job, options, reporter);
  } catch (error) {
    if (!job.signal.aborted) throw error;
    const again = job.existing === "replace" ? "" : ", and --skip-existing continues it";
    const advice = isFile ? "" : ` The keys that it has stored stay${again}.`;
    throw new SherdError("SHERD_INTERRUPTED", `The restore was stopped.${advice}`, { cause: error });
  }
}

/** A script gets no question, because it has asked for `--replace` and nobody would answer. */
async function approve(differing: data.KeyTally, { yes }: RestoreOptions, signal: AbortSignal): Promise<void> {
  process.stderr.write(
    `--replace will overwrite the values that differ from the backup's, and may be newer, of ${describeFirstKeys(differing)}\n` +
      "To revert only a mistake and keep the later writes, use --undo instead (docs/guide/undo.md).\n",
  );
  if (yes === true || !process.stdin.isTTY || (await confirm("replace", signal))) return;
  throw new SherdError("SHERD_INTERRUPTED", "The restore was not confirmed.", { advice: "Nothing was changed." });
}

function summarize(
  report: Restored,
  { backup, selection }: RestoreJob,
  options: RestoreOptions,
  reporter: Reporter,
): ExitCode {
  const { matched, expired, lacking, unusedSettings } = report;
  warnIfKept(report);
  let text =
    reporter.headline("restored", report.written.stored, report.selected) +
    describeStored(report, options.output !== undefined);
  if (report.problems.includes("keys-differ"))
    text += `The backup's values of these keys were NOT restored. --replace would lose the target's. ${RECREATED_KEYS_ADVICE}`;
  if (report.unselectedIndexes > 0)
    text += `The backup also has ${data.countOfIndexes(report.unselectedIndexes)}, which only a restore of all of database 0 includes.\n`;
  if (options.users === true || options.output === undefined)
    text += describeUsers(report, options.users === true, "restore");
  text += data.describeLeftOut(report.missing, "missing from this backup");
  text += lacking.describe("listed in --keys-from, but not in this backup");
  if (unusedSettings !== undefined) text += describeArchivedSettings(unusedSettings);
  text += data.describeLeftOut(expired, "expired since then");
  if (matched === 0)
    text += `The backup has no ${isPartial(selection) ? "matching " : ""}keys. --list shows the other times.\n`;
  // The newest state is empty after a wrong FLUSHALL, and after a replacement cluster has begun to archive.
  const lacksKeys = matched === 0 && (isPartial(selection) || (options.at ?? options.before) === undefined);
  const fields = {
    backup: backup.place,
    ...reportFields(report),
    matched,
    notInBackup: selection.keys && lacking.fields(),
    expiredSince: reasonFields(expired),
    unusedSettings: unusedSettings && Object.fromEntries(unusualSettings(unusedSettings)),
  };
  return reporter.finish(isOk(report) && !lacksKeys && lacking.count === 0, fields, text);
}
