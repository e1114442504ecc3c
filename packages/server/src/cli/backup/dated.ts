import { basename } from "node:path";
import type { ExitCode } from "../../terminal/exit-codes.ts";
import { print, writeText } from "../../terminal/output.ts";
import { type backups, describeLeftOut } from "../../transfer/data/index.ts";
import type { TransferReport } from "../../transfer/driver/index.ts";
import { type BackupMonitor, type BackupOptions, backUp } from "../../transfer/jobs/backup.ts";
import { type ExportingOptions, withStore } from "../copying/exporting.ts";
import { describeIndexes, Reporter, reportFields } from "../copying/report.ts";

export type DatedOptions = ExportingOptions & BackupOptions;

const isDoubtful = ({ problems }: TransferReport): boolean => problems.includes("replica-mismatch");

export async function backUpDated(directory: string, options: DatedOptions): Promise<ExitCode> {
  const reporter = new Reporter(options);
  const rotations: backups.Rotation[] = [];
  const monitor: BackupMonitor = {
    ...reporter.monitor,
    onWritten(report) {
      const { written, note, problems } = report;
      writeText(
        reporter.headline("exported", written.stored) +
          note +
          describeIndexes(report) +
          describeLeftOut(written.leftOut),
      );
      if (problems.includes("source-denied")) print("The user needs the rules +sherd.scripts and +function|list.");
    },
    onNamed({ path, isComplete, report }) {
      if (!isComplete) print(`The backup is incomplete, so it is in ${path}, and no complete one was removed.`);
      else if (isDoubtful(report))
        print(`The backup may have wrong values, so it is in ${path}, and no good one was removed.`);
      else print(`verified ${path}`);
    },
    onRotated(rotation) {
      rotations.push(rotation);
      printRotation(rotation);
    },
  };
  const { report, isComplete, ...file } = await withStore(options, true, (store) =>
    backUp(store, directory, options, monitor),
  );
  const unreadable = rotations.flatMap((rotation) => rotation.unreadable ?? []);
  return reporter.finish(isComplete && !isDoubtful(report) && unreadable.length === 0, {
    ...file,
    ...reportFields(report),
    removed: rotations.flatMap(({ removed }) => removed),
    ignored: rotations.flatMap(({ ignored }) => ignored),
    keptAfterCollapse: rotations.flatMap(({ collapse }) => collapse?.kept ?? []),
    unreadable,
  });
}

function printRotation({ removed, ignored, collapse, unreadable }: backups.Rotation): void {
  for (const reason of ignored) print(`neither counted nor removed: ${reason}`);
  for (const old of removed) print(`removed ${basename(old)}`);
  if (unreadable !== undefined)
    process.stderr.write(
      `error: The new backup is complete, but more backups remain than --keep allows, because ${unreadable.length} of the older ones cannot be read. Make them readable, or remove those that you no longer need. If a lifecycle rule moves backups to Glacier, choose the class Glacier Instant Retrieval, or leave out --keep.\n`,
    );
  if (collapse === undefined) return;
  for (const old of collapse.kept) print(`kept ${basename(old)}`);
  process.stderr.write(
    `warning: ${collapse.evidence}, so that backup and the older ones were kept. If the keys were deleted on purpose, run the command once with --allow-shrink.\n`,
  );
}
