import { createHash } from "node:crypto";
import { basename } from "node:path";
import { RespError } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import type { backups as Backups, Compression, ExportSource, Store } from "../../transfer/data/index.ts";
import { type ExportingOptions, withSource, withStore, writeSource } from "../copying/exporting.ts";

export interface DatedOptions extends ExportingOptions {
  readonly compress: Compression | "none";
  readonly keep?: number;
  readonly allowShrink?: true;
}

/** Writes a dated backup, verifies it, and then removes old ones. */
export const backUpDated = (directory: string, options: DatedOptions): Promise<ExitCode> =>
  withStore(options, true, (store) => withDirectory(directory, () => backUp(store, directory, options)));

const print = (text: string): void => void process.stdout.write(text);

async function withDirectory(directory: string, body: () => Promise<ExitCode>): Promise<ExitCode> {
  const { backups, namingFile } = await import("../../transfer/data/index.ts");
  return namingFile(directory, () => backups.withLock(directory, print, body));
}

async function backUp(store: Store, directory: string, options: DatedOptions): Promise<ExitCode> {
  const data = await import("../../transfer/data/index.ts");
  const { backups } = data;
  const startedMs = performance.now();
  const files = data.filesAt(directory);
  await backups.removeLeftovers(directory);
  await backups.resumeUnfinished(directory, print);
  const open = (): Promise<ExportSource> =>
    data.openSource(store, { users: options.users, requiresSnapshot: "if-possible" });
  const { path, timeMs, sha256, keys, leftOut, note, isPartlyDenied } = await withSource(open, true, async (source) => {
    const atMs = source.extras.snapshotAtMs ?? Date.now();
    const name = files.pathIn(directory, backups.backupName(atMs, options.compress));
    const hash = createHash("sha256");
    const how = {
      compression: options.compress,
      isPrivate: true,
      onBytes: (bytes: string | Uint8Array) => void hash.update(bytes),
    };
    const written = await writeSource(source, name + backups.UNVERIFIED, how);
    return { ...source, ...written, path: name, timeMs: atMs, sha256: hash.digest("hex") };
  });
  print(`exported ${data.countOfKeys(keys)} ${data.pace(keys, startedMs)}\n${note}${data.describeLeftOut(leftOut)}`);
  if (isPartlyDenied === true) print("The user needs the rules +sherd.scripts and +function|list.\n");
  const backup = { path, keys, allowsShrink: options.allowShrink };
  const rotate = async (remove: () => Promise<Backups.Rotation>) => report(await data.namingFile(directory, remove));
  if (!leftOut.isEmpty || isPartlyDenied === true) {
    await data.namingFile(path, () => files.rename(path + backups.UNVERIFIED, path + data.INCOMPLETE));
    print(`The backup is incomplete, so it is in ${path}${data.INCOMPLETE}, and no complete one was removed.\n`);
    await rotate(() => backups.removeIncomplete(directory, { ...backup, path: path + data.INCOMPLETE }));
    return EXIT.no;
  }
  await backups.acceptBackup(path, { sha256, keys });
  print(`verified ${path}\n`);
  await rotate(() => backups.removeIncomplete(directory, backup));
  await rotate(() => backups.removeOldBackups(directory, backup, options.keep ?? Number.POSITIVE_INFINITY));
  await record(store, timeMs);
  return EXIT.ok;
}

function report({ removed, ignored, collapse }: Backups.Rotation): void {
  for (const reason of ignored) print(`neither counted nor removed: ${reason}\n`);
  for (const old of removed) print(`removed ${basename(old)}\n`);
  if (collapse === undefined) return;
  for (const old of collapse.kept) print(`kept ${basename(old)}\n`);
  process.stderr.write(
    `warning: ${collapse.evidence}, so that backup and the older ones were kept. If the keys were deleted on purpose, run the command once with --allow-shrink.\n`,
  );
}

/**
 * Records the time of the backup in the cluster, for the metric of its age. Redis and clusters below format level 3
 * keep no such record.
 */
async function record(store: Store, timeMs: number): Promise<void> {
  if (store.topology.kind !== "sherd") return;
  const reply = await store.call(Buffer.alloc(0), ["SHERD.LASTBACKUP", String(timeMs)]);
  if (!(reply instanceof RespError) || /unknown command|SHERD_LEVEL_NOT_YET/.test(reply.message)) return;
  const detail = `The backup is complete, but ${store.name} has not recorded its time: ${reply.message}`;
  throw new SherdError("SHERD_OPERATION_FAILED", detail);
}

export async function verifyDated(directory: string): Promise<ExitCode> {
  const data = await import("../../transfer/data/index.ts");
  const list = (): Promise<string[]> => data.namingFile(directory, () => data.backups.backupsIn(directory));
  const paths = await list();
  if (paths.length === 0) print(`${directory} has no backups.\n`);
  let isOk = paths.length > 0;
  for (const path of paths) {
    try {
      print(`verified ${path}: ${data.countOfKeys((await data.backups.verifyBackup(path)).keys)}\n`);
    } catch (error) {
      if (!(error instanceof SherdError)) throw error;
      // A backup that runs at the same time may have removed the file.
      if (!(await list()).includes(path)) continue;
      print(`FAILED ${error.detail}\n`);
      isOk = false;
    }
  }
  return isOk ? EXIT.ok : EXIT.no;
}
