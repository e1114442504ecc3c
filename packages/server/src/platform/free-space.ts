import { spawnSync } from "node:child_process";
import type { StatsFs } from "node:fs";

/** Older versions of Node lack `frsize`, which libuv has reported since 1.52. */
type Counts = Pick<StatsFs, "bavail" | "bsize"> & { readonly frsize?: number };

/** File systems whose two block sizes differ have a transfer size far above this. */
const ORDINARY_BLOCK_BYTES_MAX = 4_096;
const STAT_MS_MAX = 5_000;

/** A process measures only its few data directories. */
const blockBytesByPath = new Map<string, number>();

/**
 * Converts the result of `statfs` for `path` to the bytes that an ordinary user can still write. Linux counts blocks in
 * units of `frsize`. `bsize` is the preferred size of a transfer, which is 256 times as large on virtiofs.
 */
export function freeBytesOf(path: string, { bavail, bsize, frsize }: Counts): number {
  if (frsize !== undefined && frsize > 0) return bavail * frsize;
  if (process.platform !== "linux" || bsize <= ORDINARY_BLOCK_BYTES_MAX) return bavail * bsize;
  // ZFS and NFS do count in large blocks, so the unit cannot be guessed.
  const blockBytes = blockBytesByPath.get(path) ?? blockBytesFromStat(path) ?? bsize;
  blockBytesByPath.set(path, blockBytes);
  return bavail * blockBytes;
}

/** Asks the `stat` of coreutils or BusyBox. Returns undefined if the host has neither. */
function blockBytesFromStat(path: string): number | undefined {
  const { stdout, status } = spawnSync("stat", ["-f", "-c", "%S", "--", path], { timeout: STAT_MS_MAX });
  const bytes = status === 0 ? Number(stdout.toString()) : 0;
  return bytes > 0 ? bytes : undefined;
}
