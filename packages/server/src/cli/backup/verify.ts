import { SherdError } from "../../core/base/index.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { countOf, timeText } from "../../terminal/output.ts";
import { startProgress } from "../../terminal/progress.ts";
import { Catalog, checkArchive } from "../../transfer/archive/index.ts";
import * as data from "../../transfer/data/index.ts";
import { isDirectoryStore, isObjectUrl, type ObjectStore, openObjectStore } from "../../transfer/objects/index.ts";
import { describeDoubts } from "../../transfer/restore/choice.ts";
import { rehearse } from "../../transfer/restore/index.ts";
import { stoppable } from "../interrupt.ts";
import { verifyDated } from "./dated.ts";
import { archivedBackup } from "./restore-source.ts";

const print = (line: string): void => void process.stdout.write(`${line}\n`);
const period = ({ fromMs, toMs }: { fromMs: number; toMs: number }): string =>
  `from ${timeText(fromMs)} to ${timeText(toMs)}`;

/** Checks the dated backups and the archive of a destination. */
export async function verifyDestination(destination: string): Promise<ExitCode> {
  const dated = await data.namingFile(destination, () => data.backups.backupsIn(destination));
  const objects = await openObjectStore(destination);
  let code = dated.length === 0 ? EXIT.ok : await verifyDated(destination);
  try {
    if ((await Catalog.open(objects)).isEmpty) return dated.length === 0 ? await verifyDated(destination) : code;
  } catch (error) {
    // A folder named "archive" next to dated backups may belong to someone else.
    const isForeign = dated.length > 0 && !isObjectUrl(destination) && !isDirectoryStore(destination);
    if (!(isForeign && error instanceof SherdError && error.code === "SHERD_STORAGE_REFUSED")) throw error;
    process.stderr.write(`warning: only the dated backups were checked. ${error.detail}\n`);
    return code;
  }
  const stopper = new AbortController();
  const stop = (): void => {
    stopper.abort(new SherdError("SHERD_INTERRUPTED", "The verification was stopped."));
    objects.close();
  };
  for (const check of [checkObjects, compareBases, restoreNewest]) {
    const problems = await stoppable(stop, () => check(objects, stopper.signal)).catch(asProblems);
    stopper.signal.throwIfAborted();
    for (const problem of problems) print(`FAILED ${problem}`);
    if (problems.length === 0) continue;
    code = EXIT.no;
    if (check === restoreNewest)
      print(
        "New writes are restorable only after the next base. To take one now, restart the archiver with --new-base.",
      );
  }
  return code;
}

/** Any other error, such as an outage of the store, says nothing about the archive. */
function asProblems(error: unknown): string[] {
  if (error instanceof SherdError && ["SHERD_BACKUP_CORRUPT", "SHERD_OBJECT_MISSING"].includes(error.code))
    return [`to replay: ${error.detail}`];
  throw error;
}

async function checkObjects(objects: ObjectStore, signal: AbortSignal): Promise<string[]> {
  const progress = startProgress("verify", undefined);
  const onProgress = (done: number): void => progress.update(done);
  const found = await checkArchive(objects, { signal, onProgress }).finally(() => progress.stop());
  if (found.damage.length === 0) print(`verified ${countOf(found.objects, "object")} of the archive`);
  return found.damage.map(({ timeline, problem, lost }) =>
    lost === undefined ? problem : `${problem} The times ${period(lost)} in timeline ${timeline} cannot be restored.`,
  );
}

async function compareBases(objects: ObjectStore, signal: AbortSignal): Promise<string[]> {
  const catalog = await Catalog.open(objects);
  // A doubtful base explains a difference.
  for (const span of await catalog.spans()) process.stderr.write(describeDoubts(span).join(""));
  const latest = catalog.rehearsals().at(-1);
  if (latest === undefined) return [];
  const { input, next } = await latest.open();
  const { rows, differences } = await rehearse(input, next, { isInterrupted: () => signal.aborted, startProgress });
  const what = `the replay ${period(latest)}`;
  if (differences.length === 0) print(`verified ${what}: it gives the ${countOf(rows, "row")} of the next base`);
  return differences.map((difference) => `${what} differs from the next base: ${difference}`);
}

async function restoreNewest(objects: ObjectStore, signal: AbortSignal): Promise<string[]> {
  const catalog = await Catalog.open(objects);
  const span = (await catalog.spans()).at(-1);
  if (span === undefined) return [`${objects.locationOf()} has no restorable time.`];
  const backup = archivedBackup(catalog, { span, point: { atMs: span.toMs } });
  const take = async (records: readonly data.DataRecord[]): Promise<void> => {
    for (const { value } of records) data.disposeValue(value);
  };
  const { keys, leftOut } = await backup.withKeys(signal, (read) =>
    read({ take, onChecked() {}, async takeExtras() {} }),
  );
  if (!leftOut.isEmpty) return [data.describeLeftOut(leftOut, `to read from ${backup.description}`).trimEnd()];
  print(`verified a restore of ${backup.description}: ${data.countOfKeys(keys)}`);
  return [];
}
