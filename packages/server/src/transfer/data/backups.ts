import { createHash } from "node:crypto";
import { basename, join } from "node:path";
import { buffer } from "node:stream/consumers";
import { SherdError } from "../../core/base/index.ts";
import { ensureDirectory } from "../../daemon/durable-file.ts";
import { lockDirectory } from "../../platform/disk/index.ts";
import { isObjectUrl } from "../objects/index.ts";
import { NewerVersion } from "./export-file/line.ts";
import { checkExport, clusterOfExport, type ExportSummary } from "./export-file/read-file.ts";
import { DOUBTFUL, INCOMPLETE } from "./export-file/write-file.ts";
import { COMPRESSIONS, type Compression } from "./files/compression.ts";
import { keepingOnFailure, namingFile } from "./files/file-errors.ts";
import { exists, filesAt } from "./files/index.ts";

/*
 * A directory or S3 prefix of backups. Each is an export named by its time, with a checksum file in the format of
 * `sha256sum`. A backup gets its name only after it has been verified. Files with other names are never touched.
 */

const SUFFIXES = Object.values(COMPRESSIONS).map(({ suffix }) => `\\${suffix}`);
const NAME = `^sherd-\\d{4}-\\d\\d-\\d\\dT\\d\\d-\\d\\d-\\d\\d\\.\\d{3}Z\\.jsonl(${SUFFIXES.join("|")})?`;
const BACKUP = new RegExp(`${NAME}$`);
const CHECKSUM = ".sha256";
const LOCK = ".sherd-backup";
export const UNVERIFIED = ".unverified";
/** The partly written files of a failed or killed run. */
const LEFTOVER = new RegExp(`${NAME}(\\${UNVERIFIED}\\.\\d+\\.new|(\\${DOUBTFUL})?\\${CHECKSUM}\\.new)$`);
const UNFINISHED = new RegExp(`${NAME}\\${UNVERIFIED}$`);
const INCOMPLETE_BACKUP = new RegExp(`${NAME}(\\${INCOMPLETE}|\\${DOUBTFUL}|\\${UNVERIFIED})$`);
const WITH_CHECKSUM = new RegExp(`${NAME}(\\${DOUBTFUL})?$`);
/**
 * A younger leftover or incomplete backup is kept. It may belong to a run on another host, which the lock does not
 * exclude.
 */
const LEFTOVER_AGE_MS = 86_400_000;
/** The key count has collapsed if an old backup has more than this many times the keys of the new one. */
const COLLAPSE_FACTOR = 2;
/** The errors that are about the content of an export, and not about the access to it. */
const CORRUPTION: readonly SherdError["code"][] = ["SHERD_EXPORT_LINE", "SHERD_EXPORT_CUT", "SHERD_BACKUP_CORRUPT"];

/** The names sort by time. They have no colon, which some file systems and `scp` do not accept. */
export function backupName(timeMs: number, compression: Compression | "none"): string {
  const time = new Date(timeMs).toISOString().replaceAll(":", "-");
  return `sherd-${time}.jsonl${compression === "none" ? "" : COMPRESSIONS[compression].suffix}`;
}

/** The paths of the backups, oldest first. */
export const backupsIn = (directory: string): Promise<string[]> => filesAt(directory).list(directory, BACKUP);

/** Returns the time that `backupName` has put into the name. */
export const timeOfBackup = (path: string): number =>
  Date.parse(basename(path).replace(/^sherd-(.+T\d\d)-(\d\d)-(.+Z).*$/, "$1:$2:$3"));

const corrupt = (path: string, what: string): SherdError => new SherdError("SHERD_BACKUP_CORRUPT", `${path}: ${what}.`);

const lacksChecksum = (path: string): SherdError =>
  corrupt(path, `its checksum file, ${basename(path)}${CHECKSUM}, is missing`);

async function mustHaveChecksum(path: string, expected: string): Promise<void> {
  const hash = createHash("sha256");
  for await (const bytes of filesAt(path).read(path)) hash.update(bytes);
  const found = hash.digest("hex");
  if (found !== expected) throw corrupt(path, `its SHA-256 is ${found}, but should be ${expected}`);
}

const checksumOf = async (path: string): Promise<string> =>
  (await buffer(filesAt(path).read(path + CHECKSUM))).toString("latin1", 0, 64);

/** Compares a backup with its checksum file. Returns false if the path is not that of a backup with such a file. */
export function checkChecksum(path: string): Promise<boolean> {
  return namingFile(path, async () => {
    if (!WITH_CHECKSUM.test(basename(path)) || !(await exists(path + CHECKSUM))) return false;
    await mustHaveChecksum(path, await checksumOf(path));
    return true;
  });
}

/** Checks the checksum and every line of a backup. */
export async function verifyBackup(path: string): Promise<ExportSummary> {
  if (!(await checkChecksum(path))) throw lacksChecksum(path);
  return checkExport(path);
}

/**
 * Reads a new backup back from its temporary file. If it has the bytes and the keys that were written, renames it to
 * `final`.
 */
export async function acceptBackup(
  path: string,
  written: { readonly sha256: string; readonly keys: number },
  final: string = path,
): Promise<void> {
  const unverified = path + UNVERIFIED;
  await removingIfCorrupt(unverified, async () => {
    await mustHaveChecksum(unverified, written.sha256);
    const { keys } = await checkExport(unverified);
    if (keys !== written.keys) throw corrupt(unverified, `it has ${keys} keys, but ${written.keys} were written`);
  });
  await keepingOnFailure(unverified, async () => {
    await filesAt(path).writeText(final + CHECKSUM, `${written.sha256}  ${basename(final)}\n`);
    await filesAt(path).rename(unverified, final);
  });
}

/** A file that merely cannot be read now, or by this release, stays, because it may be the newest copy of the data. */
function removingIfCorrupt(path: string, check: () => Promise<unknown>): Promise<void> {
  return namingFile(path, async () => {
    try {
      await check();
    } catch (error) {
      if (error instanceof SherdError && CORRUPTION.includes(error.code) && !(error.cause instanceof NewerVersion))
        await filesAt(path).remove([path]);
      throw error;
    }
  });
}

/**
 * Renames the backups that earlier runs have verified, which their checksum files show. A failure is only reported, so
 * that it does not prevent the new backup.
 */
export async function resumeUnfinished(directory: string, notify: (line: string) => void): Promise<void> {
  for (const unverified of await oldFiles(directory, UNFINISHED)) {
    const path = unverified.slice(0, -UNVERIFIED.length);
    try {
      await removingIfCorrupt(unverified, async () => {
        if (!(await exists(path + CHECKSUM))) return void (await checkExport(unverified));
        await mustHaveChecksum(unverified, await checksumOf(path));
        await filesAt(path).rename(unverified, path);
        notify(`finished ${path}, which an earlier run has verified\n`);
      });
    } catch (error) {
      if (!(error instanceof SherdError)) throw error;
      notify(`The backup of an earlier run could not be finished: ${error.detail}\n`);
    }
  }
}

/** The backup that has just been written, and that is to take the place of older ones. */
export interface NewBackup {
  readonly path: string;
  readonly keys: number;
  /** The operator has confirmed that keys were deleted on purpose. */
  readonly allowsShrink?: boolean | undefined;
}

export interface Rotation {
  readonly removed: string[];
  /** For each file that was neither counted nor removed, a sentence that begins with its path. */
  readonly ignored: string[];
  /** Set if backups were due for removal, but stay because the key count has collapsed. */
  collapse?: { readonly evidence: string; readonly kept: readonly string[] };
  /** Set if more backups stay than the limit allows, because these cannot be read. */
  unreadable?: readonly string[];
}

interface NotCounted {
  /** A sentence that begins with the file's path. */
  readonly reason: string;
  /** The file may be intact, but access to it has failed, so its cluster and its keys are unknown. */
  readonly isUnreadable?: boolean;
}

/**
 * Applies the retention limit to the backups of the cluster that `backup` is from. It keeps `backup` and the `keep - 1`
 * latest intact backups before it, and removes the older ones. Backups after `backup` are always kept, so two runs
 * cannot remove each other's backup even without the lock.
 */
export async function removeOldBackups(directory: string, backup: NewBackup, keep: number): Promise<Rotation> {
  const newest = backup.path;
  const due: string[] = [];
  const ignored: string[] = [];
  const unreadable: string[] = [];
  const others = (await backupsIn(directory)).filter((path) => path !== newest);
  if (others.length < keep) return { removed: [], ignored };
  const cluster = await clusterOfExport(newest);
  let kept = 1;
  for (const path of others.reverse()) {
    const why: NotCounted | undefined =
      path > newest
        ? { reason: `${path}: it is dated later than the new backup.` }
        : await whyNotCounted(path, cluster, kept < keep);
    if (why?.isUnreadable === true) unreadable.push(path);
    if (why !== undefined) ignored.push(why.reason);
    else if (kept < keep) kept += 1;
    else due.push(path);
  }
  const rotation = await removeUntilCollapse(directory, due, backup, ignored);
  return kept + unreadable.length > keep ? { ...rotation, unreadable } : rotation;
}

/**
 * Removes the backups in `due`, which begins with the latest, but stops at the first that has far more keys than the new
 * one. Each is compared with the new backup and not with its successor, so later runs find the same collapse again.
 */
async function removeUntilCollapse(
  directory: string,
  due: readonly string[],
  backup: NewBackup,
  ignored: string[],
): Promise<Rotation> {
  const rotation: Rotation = { removed: [], ignored };
  for (const [at, path] of due.entries()) {
    const evidence = backup.allowsShrink === true ? undefined : await evidenceOfCollapse(path, backup);
    if (evidence !== undefined) {
      rotation.collapse = { evidence, kept: due.slice(at) };
      break;
    }
    rotation.removed.unshift(path);
  }
  await filesAt(directory).remove(rotation.removed.flatMap((path) => [path, path + CHECKSUM]));
  return rotation;
}

async function evidenceOfCollapse(old: string, backup: NewBackup): Promise<string | undefined> {
  const compare = (unit: string, before: number, now: number): string | undefined =>
    before > COLLAPSE_FACTOR * now
      ? `the number of ${unit} has fallen from ${before} in ${basename(old)} to ${now}`
      : undefined;
  try {
    return compare("keys", (await checkExport(old)).keys, backup.keys);
  } catch (error) {
    // A backup that cannot be read now may be intact, so the rotation fails before it has removed anything.
    if (!(error instanceof SherdError) || (!CORRUPTION.includes(error.code) && (await exists(old)))) throw error;
    // The keys of a corrupt backup cannot be counted, but most of them may still be readable.
    const files = filesAt(old);
    return compare("bytes", (await files.sizeOf(old)) ?? 0, (await files.sizeOf(backup.path)) ?? 0);
  }
}

/** Only a backup that is to stay is compared with its checksum. */
async function whyNotCounted(
  path: string,
  cluster: string | undefined,
  isToStay: boolean,
): Promise<NotCounted | undefined> {
  try {
    if (BACKUP.test(basename(path)) && !(await exists(path + CHECKSUM))) throw lacksChecksum(path);
    const own = await clusterOfExport(path);
    if (own !== cluster)
      return {
        reason: `${path}: ${own === undefined ? "it does not name its source" : "it is a backup of another cluster"}.`,
      };
    if (isToStay && !(await checkChecksum(path))) throw lacksChecksum(path);
    return undefined;
  } catch (error) {
    if (!(error instanceof SherdError)) throw error;
    // Another run may have removed the file since it was listed.
    const isGone = error.code === "SHERD_OBJECT_MISSING" || (error.cause as NodeJS.ErrnoException)?.code === "ENOENT";
    return { reason: error.detail, isUnreadable: !isGone && !CORRUPTION.includes(error.code) };
  }
}

/**
 * Creates the directory, and runs `body` while no other process of this host writes backups to it. The lock is a
 * socket, which some network file systems cannot hold. There `body` runs without it, after a call of `notify`. In S3
 * there is no lock.
 */
export async function withLock<T>(
  directory: string,
  notify: (line: string) => void,
  body: () => Promise<T>,
): Promise<T> {
  if (isObjectUrl(directory)) return body();
  ensureDirectory(directory, { mode: 0o700 });
  const lock = await lockDirectory(join(directory, LOCK)).catch((cause: unknown) => {
    const reason = cause instanceof SherdError ? cause.detail : (cause as Error).message;
    if (cause instanceof SherdError && cause.code === "SHERD_DATA_IN_USE")
      throw new SherdError(
        "SHERD_OPERATION_FAILED",
        `Another \`sherd backup\` is running: ${reason} Wait until it has ended.`,
      );
    notify(`${directory} cannot be locked, so another run may start meanwhile: ${reason}\n`);
    return undefined;
  });
  try {
    return await body();
  } finally {
    await lock?.release();
  }
}

export async function removeLeftovers(directory: string): Promise<void> {
  await filesAt(directory).remove(await oldFiles(directory, LEFTOVER));
}

/**
 * An incomplete or unverified backup may be the only copy of its data, so only a later backup of the same cluster
 * replaces it. A doubtful backup replaces only doubtful ones, and an incomplete one replaces none of those.
 */
export async function removeIncomplete(directory: string, backup: NewBackup): Promise<Rotation> {
  const due: string[] = [];
  const ignored: string[] = [];
  for (const path of (await oldFiles(directory, INCOMPLETE_BACKUP)).filter((old) => old < backup.path)) {
    if (path.endsWith(DOUBTFUL) ? backup.path.endsWith(INCOMPLETE) : backup.path.endsWith(DOUBTFUL)) continue;
    if (path.endsWith(UNVERIFIED)) {
      const isVerified = await exists(path.slice(0, -UNVERIFIED.length) + CHECKSUM);
      if (isVerified || backup.path.endsWith(INCOMPLETE)) continue;
    }
    const why = await whyNotCounted(path, await clusterOfExport(backup.path), false);
    if (why === undefined) due.unshift(path);
    else ignored.push(why.reason);
  }
  return removeUntilCollapse(directory, due, backup, ignored);
}

/** The paths of the matching files that are older than LEFTOVER_AGE_MS, oldest first. */
const oldFiles = (directory: string, names: RegExp): Promise<string[]> =>
  filesAt(directory).list(directory, names, Date.now() - LEFTOVER_AGE_MS);
