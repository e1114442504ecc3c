/**
 * disk: the files of a data directory on a real file system, and the lock that excludes a second process.
 *
 * Invariants
 * - A completed write is durable, through `O_DSYNC` on Linux and `fdatasync` elsewhere. A created, renamed or deleted
 *   name is made durable by syncing its directory. Only a temporary node skips all syncs (`../syncs.ts`).
 * - A failed write or sync is never retried. It goes to `fatal` with the file's name.
 * - Completion callbacks run from the event loop, never inside the call.
 *
 * This module does not know the contents of the files.
 */

export { FileApplyMarker } from "./apply-marker.ts";
export { openPlatformDisk } from "./disk.ts";
export {
  type DirectoryLock,
  type LockHolder,
  lockDirectory,
  lockHolder,
  probeLockHolder,
  usesDirectory,
} from "./lock.ts";
export { belongsToVolume } from "./volume.ts";
export { writeZerosAtOnce } from "./zeroed-file.ts";
