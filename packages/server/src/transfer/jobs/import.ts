import * as data from "../data/index.ts";
import {
  fileSource,
  type Monitor,
  storeSink,
  type TransferReport,
  type TransferSource,
  transfer,
} from "../driver/index.ts";
import * as rdb from "../rdb/index.ts";
import * as replay from "../replay/index.ts";
import { warnOfModeForFile } from "./mode-warning.ts";

export interface ImportJob {
  readonly store: data.Store;
  readonly existing: data.Existing;
  readonly users: boolean;
  readonly skipsUnsupported: boolean;
  readonly monitor: Monitor;
}

export type Imported =
  | { readonly format: "jsonl" | "rdb"; readonly report: TransferReport }
  /** `omissions` counts the keys and commands that were skipped or have failed. */
  | { readonly format: "aof"; readonly keys: number; readonly commands: number; readonly omissions: number };

/** Recognizes the format of the file by its content, and stores it. */
export async function importFile(file: string, job: ImportJob): Promise<Imported> {
  if (await data.namingFile(file, async () => rdb.isAppendOnlyDirectory(file)))
    return importRedis(await rdb.openAppendOnlyDirectory(file), job);
  job.monitor.warn(rdb.warningAboutPart(file));
  await data.backups.checkChecksum(file);
  const input = await data.openInput(file);
  if (rdb.isRedisFile(input)) return importRedis(await rdb.openRedisFile(input), job);
  return { format: "jsonl", report: await importKeys(fileSource(input), job) };
}

const importKeys = (
  source: TransferSource,
  { store, existing, users, skipsUnsupported, monitor }: ImportJob,
): Promise<TransferReport> =>
  transfer(source, { users }, storeSink(store, { existing, skipsUnsupported }), { monitor, label: "import" });

/** A snapshot alone is imported like an export. Commands after it must be replayed. */
async function importRedis(input: rdb.RedisInput, job: ImportJob): Promise<Imported> {
  const { notify, startProgress } = job.monitor;
  const checksCode = job.store.topology.kind === "sherd";
  const options = {
    name: input.name,
    origin: input.lastFileOffset === undefined ? ("file" as const) : ("directory" as const),
    checksCode,
    scope: { only: undefined },
    skipsUnsupported: job.skipsUnsupported,
    notify,
  };
  try {
    const found = await replay.survey(input, options);
    await warnOfModeForFile(input.name, job.store);
    const { commands } = found;
    if (found.isTruncated) notify(`${input.name} ends with an unfinished command or transaction, which is ignored.\n`);
    if (commands === 0) {
      const source: TransferSource = { read: (handlers) => replay.readSnapshot(input, found, handlers, options) };
      return { format: "rdb", report: await importKeys(source, job) };
    }
    const keys = found.snapshot?.keys ?? 0;
    const progress = startProgress("import", keys + commands);
    const omissions = await replay
      .replayFile(job.store, input, found, { ...options, onProgress: (done) => progress.update(done) })
      .finally(() => progress.stop());
    return { format: "aof", keys, commands, omissions };
  } finally {
    await input.close();
  }
}
