import { SherdError } from "../../core/base/index.ts";
import { countOf, timeText } from "../../terminal/output.ts";
import { Catalog, checkArchive } from "../archive/index.ts";
import * as data from "../data/index.ts";
import { type Monitor, type TransferSink, transfer } from "../driver/index.ts";
import { isDirectoryStore, isObjectUrl, type ObjectStore, openObjectStore } from "../objects/index.ts";
import { describeDoubts } from "../restore/choice.ts";
import { rehearse } from "../restore/index.ts";
import { archivedBackup } from "./find-backup.ts";

/** The result of a check. The fields appear in the output of `--json`. */
export interface Finding {
  readonly check: "backup" | "objects" | "replay" | "restore";
  readonly ok: boolean;
  /** Continues the word "verified" or "FAILED". */
  readonly message: string;
  readonly path?: string;
  readonly timeline?: string;
  readonly fromMs?: number;
  readonly toMs?: number;
  readonly keys?: number;
  readonly objects?: number;
  readonly rows?: number;
}

export interface VerifyMonitor extends Monitor {
  onFinding(finding: Finding): void;
  /** Runs a step that must clean up. `stop` makes it end early. */
  stoppable<T>(stop: () => void, body: () => Promise<T>): Promise<T>;
}

type Result = Omit<Finding, "check">;

const failed = (message: string): Result => ({ ok: false, message });
const period = ({ fromMs, toMs }: { fromMs: number; toMs: number }): string =>
  `from ${timeText(fromMs)} to ${timeText(toMs)}`;

/** Checks the dated backups and the archive of a destination. Returns false if a check fails, or if it has neither. */
export async function verifyDestination(destination: string, monitor: VerifyMonitor): Promise<boolean> {
  const dated = await data.namingFile(destination, () => data.backups.backupsIn(destination));
  const objects = await openObjectStore(destination);
  const isOk = dated.length === 0 || (await verifyDated(destination, monitor));
  try {
    if ((await Catalog.open(objects)).isEmpty)
      return dated.length === 0 ? await verifyDated(destination, monitor) : isOk;
  } catch (error) {
    // A folder named "archive" next to dated backups may belong to someone else.
    const isForeign = dated.length > 0 && !isObjectUrl(destination) && !isDirectoryStore(destination);
    if (!(isForeign && error instanceof SherdError && error.code === "SHERD_STORAGE_REFUSED")) throw error;
    monitor.warn(`warning: only the dated backups were checked. ${error.detail}\n`);
    return isOk;
  }
  return (await verifyArchive(objects, monitor)) && isOk;
}

async function verifyDated(directory: string, monitor: VerifyMonitor): Promise<boolean> {
  const list = (): Promise<string[]> => data.namingFile(directory, () => data.backups.backupsIn(directory));
  const paths = await list();
  if (paths.length === 0) monitor.notify(`${directory} has no backups.\n`);
  let isOk = paths.length > 0;
  for (const path of paths) {
    try {
      const { keys } = await data.backups.verifyBackup(path);
      monitor.onFinding({ check: "backup", ok: true, message: `${path}: ${data.countOfKeys(keys)}`, path, keys });
    } catch (error) {
      if (!(error instanceof SherdError)) throw error;
      // A backup that runs at the same time may have removed the file.
      if (!(await list()).includes(path)) continue;
      monitor.onFinding({ check: "backup", ...failed(error.detail), path });
      isOk = false;
    }
  }
  return isOk;
}

const ARCHIVE_CHECKS = [
  ["objects", checkObjects],
  ["replay", compareBases],
  ["restore", restoreNewest],
] as const;

async function verifyArchive(objects: ObjectStore, monitor: VerifyMonitor): Promise<boolean> {
  const stopper = new AbortController();
  const stop = (): void => {
    stopper.abort(new SherdError("SHERD_INTERRUPTED", "The verification was stopped."));
    objects.close();
  };
  let isOk = true;
  for (const [check, run] of ARCHIVE_CHECKS) {
    const results = await monitor.stoppable(stop, () => run(objects, stopper.signal, monitor)).catch(asResults);
    stopper.signal.throwIfAborted();
    for (const result of results) monitor.onFinding({ check, ...result });
    isOk &&= results.every(({ ok }) => ok);
  }
  return isOk;
}

/** Any other error, such as an outage of the store, says nothing about the archive. */
function asResults(error: unknown): Result[] {
  if (error instanceof SherdError && ["SHERD_BACKUP_CORRUPT", "SHERD_OBJECT_MISSING"].includes(error.code))
    return [failed(`to replay: ${error.detail}`)];
  throw error;
}

async function checkObjects(objects: ObjectStore, signal: AbortSignal, monitor: Monitor): Promise<Result[]> {
  const progress = monitor.startProgress("verify", undefined);
  const onProgress = (done: number): void => progress.update(done);
  const found = await checkArchive(objects, { signal, onProgress }).finally(() => progress.stop());
  if (found.damage.length === 0)
    return [{ ok: true, message: `${countOf(found.objects, "object")} of the archive`, objects: found.objects }];
  return found.damage.map(({ timeline, problem, lost }) => {
    if (lost === undefined) return { ...failed(problem), timeline };
    const message = `${problem} The times ${period(lost)} in timeline ${timeline} cannot be restored.`;
    return { ...failed(message), timeline, fromMs: lost.fromMs, toMs: lost.toMs };
  });
}

async function compareBases(
  objects: ObjectStore,
  signal: AbortSignal,
  { warn, startProgress }: Monitor,
): Promise<Result[]> {
  const catalog = await Catalog.open(objects);
  // A doubtful base explains a difference.
  for (const span of await catalog.spans()) warn(describeDoubts(span).join(""));
  const latest = catalog.rehearsals().at(-1);
  if (latest === undefined) return [];
  const { input, next } = await latest.open();
  const { rows, differences } = await rehearse(input, next, { isInterrupted: () => signal.aborted, startProgress });
  const { fromMs, toMs } = latest;
  const what = `the replay ${period(latest)}`;
  if (differences.length === 0)
    return [
      { ok: true, message: `${what}: it gives the ${countOf(rows, "row")} of the next base`, fromMs, toMs, rows },
    ];
  return differences.map((difference) => ({
    ...failed(`${what} differs from the next base: ${difference}`),
    fromMs,
    toMs,
  }));
}

const discard: TransferSink = async (fill) => {
  const written = data.nothingWritten();
  await fill({
    async take(records) {
      for (const { value } of records) data.disposeValue(value);
    },
    leaveOut: async (key) => written.leftOut.add(key),
  });
  return { written, scripts: { texts: [] }, functions: { texts: [] }, indexes: data.NO_STORED_INDEXES };
};

async function restoreNewest(objects: ObjectStore, signal: AbortSignal, monitor: Monitor): Promise<Result[]> {
  const catalog = await Catalog.open(objects);
  const span = (await catalog.spans()).at(-1);
  if (span === undefined) return [failed(`${objects.locationOf()} has no restorable time.`)];
  const { timeline, toMs } = span;
  const backup = archivedBackup(catalog, { span, point: { atMs: toMs } }, monitor);
  const { selected: keys, missing } = await backup.withKeys(signal, (source) =>
    transfer(source, {}, discard, { monitor }),
  );
  const message = missing.isEmpty
    ? `a restore of ${backup.description}: ${data.countOfKeys(keys)}`
    : data.describeLeftOut(missing, `to read from ${backup.description}`).trimEnd();
  return [{ ok: missing.isEmpty, message, timeline, toMs, keys }];
}
