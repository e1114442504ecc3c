import { SherdError } from "../../core/base/index.ts";
import * as data from "../data/index.ts";
import {
  fileSink,
  findDifferences,
  isPartial,
  KeyList,
  type Monitor,
  mayHaveKeys,
  namesKeys,
  type Selection,
  storeSink,
  type TransferReport,
  transfer,
} from "../driver/index.ts";
import { beginConfiguration, type Configuration } from "../restore/settings.ts";
import { type Backup, isFile, type UseKeys } from "./find-backup.ts";

export interface RestoreJob {
  readonly backup: Backup;
  readonly selection: Selection;
  readonly existing: data.Existing;
  /** Gets the keys that `replace` would give other values, if there are any, before anything is written. It may throw. */
  readonly approve: (differing: data.KeyTally) => Promise<void>;
  readonly restoresSettings: boolean;
  readonly signal: AbortSignal;
  readonly monitor: Monitor;
}

export interface Restored extends TransferReport {
  /** The keys of `Selection.keys` that the backup lacks. */
  readonly lacking: KeyList;
  /** The settings of the backup, if a restore of all keys has left them out. */
  readonly unusedSettings?: Configuration | undefined;
}

function withKeys<T>({ backup, signal, monitor }: RestoreJob, body: UseKeys<T>): Promise<T> {
  monitor.notify(`restoring ${backup.description}\n`);
  return backup.withKeys(signal, body);
}

function withLacking(report: TransferReport, { warn }: Monitor): Restored {
  const lacking = new KeyList("not-in-backup", warn);
  for (const key of report.unseen) lacking.add(key);
  lacking.close();
  return { ...report, lacking };
}

export async function restoreToStore(job: RestoreJob, store: data.Store): Promise<Restored> {
  const { existing, restoresSettings, signal, monitor } = job;
  const selection: Selection = { ...job.selection, expired: "drop" };
  const database = selection.intoDatabase ?? selection.database;
  signal.addEventListener("abort", () => store.destroy());
  if (restoresSettings) mustAllowSettings(job.backup, store);
  if (existing === "compare" && (selection.intoDatabase !== undefined || !namesKeys(selection)))
    await mustBeEmpty(store, selection);
  return withKeys(job, async (source, settings) => {
    if (existing === "replace" && (await usedDatabase(store, database)) !== undefined) {
      const differing = await findDifferences(source, selection, store, { monitor, label: "compare", signal });
      if (differing.count > 0) await job.approve(differing);
    }
    const afterKeys =
      restoresSettings && settings !== undefined
        ? await beginConfiguration(store, settings, monitor.notify)
        : undefined;
    // For a restore, `skip` only admits a target that has keys. It is never complete if one of them differs.
    const sink = storeSink(store, { existing: existing === "skip" ? "compare" : existing, afterKeys });
    const report = await transfer(source, selection, sink, { monitor, label: "restore", signal });
    const unusedSettings = restoresSettings || isPartial(selection) ? undefined : settings;
    return { ...withLacking(report, monitor), unusedSettings };
  });
}

export async function restoreToFile(job: RestoreJob, file: string): Promise<Restored> {
  const { selection, signal, monitor } = job;
  if (job.existing !== "replace" && file !== data.STANDARD && (await isFile(file)))
    throw new SherdError("SHERD_EXPORT_FILE", `${file} exists.`, {
      advice: "Choose another name, or pass --replace to overwrite the file.",
    });
  const sink = fileSink(file, { mayHaveKeys });
  const report = await withKeys(job, (source) =>
    transfer(source, { ...selection, expired: "keep" }, sink, { monitor, label: "restore", signal }),
  );
  return withLacking(report, monitor);
}

function mustAllowSettings(backup: Backup, store: data.Store): void {
  if ("path" in backup.place)
    throw new SherdError("SHERD_NOT_RESTORABLE", `${backup.description} has no settings.`, {
      advice: "Only a continuous backup has them. Choose one with --timeline, or leave out --settings.",
    });
  if (store.topology.kind !== "sherd")
    throw new SherdError("SHERD_NOT_RESTORABLE", `${store.name} is not a sherd cluster, so it has other settings.`, {
      advice: "Leave out --settings.",
    });
}

const usedDatabase = async (store: data.Store, only: number | undefined): Promise<number | undefined> =>
  (await data.databasesToRead(store)).find((database) => database === (only ?? database));

async function mustBeEmpty(store: data.Store, { database, intoDatabase }: Selection): Promise<void> {
  const used = await usedDatabase(store, intoDatabase ?? database);
  if (used === undefined) return;
  const advice =
    "Nothing was restored. Name an empty database with --into-database. To continue an interrupted restore, pass --skip-existing.";
  const options = intoDatabase === undefined ? {} : { advice };
  throw new SherdError("SHERD_TARGET_NOT_EMPTY", `${store.name} has keys in database ${used}.`, options);
}
