import { SherdError } from "../../core/base/index.ts";
import * as data from "../data/index.ts";
import {
  fileSink,
  isPartial,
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
  readonly restoresSettings: boolean;
  readonly signal: AbortSignal;
  readonly monitor: Monitor;
}

export interface Restored extends TransferReport {
  /** The settings of the backup, if a restore of all keys has left them out. */
  readonly unusedSettings?: Configuration | undefined;
}

function withKeys<T>({ backup, signal, monitor }: RestoreJob, body: UseKeys<T>): Promise<T> {
  monitor.notify(`restoring ${backup.description}\n`);
  return backup.withKeys(signal, body);
}

export async function restoreToStore(job: RestoreJob, store: data.Store): Promise<Restored> {
  const { selection, existing, restoresSettings, signal, monitor } = job;
  signal.addEventListener("abort", () => store.destroy());
  if (restoresSettings) mustAllowSettings(job.backup, store);
  if (!namesKeys(selection) && existing === "compare") await mustBeEmpty(store, selection.database);
  return withKeys(job, async (source, settings) => {
    const afterKeys =
      restoresSettings && settings !== undefined
        ? await beginConfiguration(store, settings, monitor.notify)
        : undefined;
    const sink = storeSink(store, { existing, afterKeys });
    const report = await transfer(source, { ...selection, expired: "drop" }, sink, {
      monitor,
      label: "restore",
      signal,
    });
    return { ...report, unusedSettings: restoresSettings || isPartial(selection) ? undefined : settings };
  });
}

export async function restoreToFile(job: RestoreJob, file: string): Promise<Restored> {
  const { selection, signal, monitor } = job;
  if (job.existing !== "replace" && file !== data.STANDARD && (await isFile(file)))
    throw new SherdError("SHERD_EXPORT_FILE", `${file} exists.`, {
      advice: "Choose another name, or pass --replace to overwrite the file.",
    });
  const sink = fileSink(file, { mayHaveKeys });
  return withKeys(job, (source) =>
    transfer(source, { ...selection, expired: "keep" }, sink, { monitor, label: "restore", signal }),
  );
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

async function mustBeEmpty(store: data.Store, only: number | undefined): Promise<void> {
  const used = (await data.databasesToRead(store)).find((database) => database === (only ?? database));
  if (used !== undefined) throw new SherdError("SHERD_TARGET_NOT_EMPTY", `${store.name} has keys in database ${used}.`);
}
