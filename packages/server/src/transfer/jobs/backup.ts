import { createHash } from "node:crypto";
import { hostname } from "node:os";
import { RespError } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import * as data from "../data/index.ts";
import { type Monitor, type Problem, type TransferReport, withSource } from "../driver/index.ts";
import { writeSource } from "./export.ts";

export interface BackupOptions extends data.SourceOptions {
  readonly compress: data.Compression | "none";
  readonly keep?: number;
  readonly allowShrink?: true;
}

/** Hears of each step at once, because a later one may fail. */
export interface BackupMonitor extends Monitor {
  onWritten(report: TransferReport): void;
  onNamed(backup: WrittenBackup): void;
  onRotated(rotation: data.backups.Rotation): void;
}

export interface WrittenBackup {
  readonly report: TransferReport;
  readonly path: string;
  readonly timeMs: number;
  readonly sha256: string;
  readonly isComplete: boolean;
}

/** A backup with one of these must not take the place of a complete one. */
const INCOMPLETE_WITH: readonly Problem[] = ["keys-left-out", "source-denied"];

/** Writes a dated backup, verifies it, and then removes old ones. */
export const backUp = (
  store: data.Store,
  directory: string,
  options: BackupOptions,
  monitor: BackupMonitor,
): Promise<WrittenBackup> =>
  data.namingFile(directory, () =>
    data.backups.withLock(directory, monitor.notify, () => backUpLocked(store, directory, options, monitor)),
  );

async function backUpLocked(
  store: data.Store,
  directory: string,
  options: BackupOptions,
  monitor: BackupMonitor,
): Promise<WrittenBackup> {
  const { backups } = data;
  const files = data.filesAt(directory);
  await backups.removeLeftovers(directory);
  await backups.resumeUnfinished(directory, monitor.notify);
  const open = async (): Promise<data.ExportSource> => identified(await data.openSource(store, options), store);
  const written = await withSource(open, { mayRepeat: true, warn: monitor.warn }, async (source) => {
    const timeMs = source.extras.snapshotAtMs ?? Date.now();
    const name = files.pathIn(directory, backups.backupName(timeMs, options.compress));
    const hash = createHash("sha256");
    const how = {
      compression: options.compress,
      onBytes: (bytes: string | Uint8Array) => void hash.update(bytes),
    };
    const report = await writeSource(source, name + backups.UNVERIFIED, how, monitor);
    const isComplete = !report.problems.some((problem) => INCOMPLETE_WITH.includes(problem));
    return { report, path: name, timeMs, sha256: hash.digest("hex"), isComplete };
  });
  monitor.onWritten(written.report);
  const [path, keys] = [written.path, written.report.written.stored];
  const backup = { path, keys, allowsShrink: options.allowShrink };
  const rotate = async (remove: () => Promise<data.backups.Rotation>): Promise<void> =>
    monitor.onRotated(await data.namingFile(directory, remove));
  if (!written.isComplete) {
    const incomplete = { ...written, path: path + data.INCOMPLETE };
    await data.namingFile(path, () => files.rename(path + backups.UNVERIFIED, incomplete.path));
    monitor.onNamed(incomplete);
    await rotate(() => backups.removeIncomplete(directory, { ...backup, path: incomplete.path }));
    return incomplete;
  }
  if (written.report.problems.includes("replica-mismatch")) {
    const doubtful = { ...written, path: path + data.DOUBTFUL };
    await backups.acceptBackup(path, { sha256: written.sha256, keys }, doubtful.path);
    monitor.onNamed(doubtful);
    await rotate(() => backups.removeIncomplete(directory, { ...backup, path: doubtful.path }));
    return doubtful;
  }
  await backups.acceptBackup(path, { sha256: written.sha256, keys });
  monitor.onNamed(written);
  await rotate(() => backups.removeIncomplete(directory, backup));
  await rotate(() => backups.removeOldBackups(directory, backup, options.keep ?? Number.POSITIVE_INFINITY));
  await record(store, written.timeMs);
  return written;
}

/**
 * Rotation must tell the backups of different sources apart, but only a snapshot names its cluster. The ids of Redis
 * change at every restart, so the address takes their place. A loopback address is another server on each host.
 */
function identified(source: data.ExportSource, { name, address }: data.Store): data.ExportSource {
  if (source.extras.cluster !== undefined) return source;
  const isLocal = /^(localhost$|127\.|::1?$|0\.0\.0\.0$)/i.test(address.host);
  return { ...source, extras: { ...source.extras, cluster: isLocal ? `${name} on ${hostname()}` : name } };
}

/** Records the time of the backup in the cluster, for the metric of its age. Redis keeps no such record. */
async function record(store: data.Store, timeMs: number): Promise<void> {
  if (store.topology.kind !== "sherd") return;
  const reply = await store.call(Buffer.alloc(0), ["SHERD.LASTBACKUP", String(timeMs)]);
  if (!(reply instanceof RespError)) return;
  const detail = `The backup is complete, but ${store.name} has not recorded its time: ${reply.message}`;
  throw new SherdError("SHERD_OPERATION_FAILED", detail);
}
