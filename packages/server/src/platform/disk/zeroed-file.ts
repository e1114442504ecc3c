import { closeSync, constants, openSync, writev } from "node:fs";
import { open } from "node:fs/promises";
import { dirname } from "node:path";
import { promisify } from "node:util";
import type { DiskOperations } from "../disk-operations.ts";
import { skipsSyncs } from "../syncs.ts";
import type { SystemError } from "./errors.ts";

/**
 * Zeros are written and synced in pieces of 1 MiB, because one sync of a whole segment would delay the write-ahead log.
 * A page of WebAssembly has 64 KiB.
 */
const ZERO_PIECE_PAGES = 16;

let piece: Uint8Array | undefined;

/** A direct write needs a buffer that begins at a page, and WebAssembly's memory is the only such buffer in JavaScript. */
function zeros(): Uint8Array {
  piece ??= new Uint8Array(new WebAssembly.Memory({ initial: ZERO_PIECE_PAGES, maximum: ZERO_PIECE_PAGES }).buffer);
  return piece;
}

/** Creates a file of zeros. Returns false if it was cancelled before the file was complete. */
export async function createZeroed(
  path: string,
  bytes: number,
  wanted: () => boolean,
  operations: DiskOperations,
): Promise<boolean> {
  const step = <Result>(call: Promise<Result>): Promise<Result> => operations.track("WAL write", call);
  const fill = async (flags: number): Promise<boolean> => {
    const file = await step(open(path, constants.O_WRONLY | flags));
    try {
      for (let at = 0; at < bytes; ) {
        if (!wanted()) return false;
        const { bytesWritten } = await step(file.write(zeros(), 0, Math.min(zeros().length, bytes - at), at));
        at += bytesWritten;
        await step(file.datasync());
      }
      return true;
    } finally {
      await step(file.close());
    }
  };
  const created = await step(open(path, "wx"));
  try {
    // Writing the zeros only serves to make later syncs cheap.
    if (skipsSyncs()) {
      await step(created.truncate(bytes));
      return true;
    }
    // Nobody reads the zeros, and putting them into the page cache costs several times as much as writing them.
    const isWhole = await fill(constants.O_DIRECT ?? 0).catch((error: SystemError) => {
      // The file system has no direct writes, or none of this size.
      if (error.code === "EINVAL") return fill(0);
      throw error;
    });
    if (!isWhole) return false;
    await step(created.sync());
  } finally {
    await step(created.close());
  }
  await step(syncParent(path));
  return true;
}

/**
 * Writes a new file of zeros with one request, which proceeds even while this thread is busy. It syncs nothing, and the
 * file may end early. `bytes` must be a multiple of 1 MiB.
 */
export async function writeZerosAtOnce(path: string, bytes: number): Promise<void> {
  const file = openSync(path, constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL | (constants.O_DIRECT ?? 0));
  try {
    await promisify(writev)(file, Array.from({ length: bytes / zeros().length }, zeros), 0);
  } finally {
    closeSync(file);
  }
}

/** Makes the creation or removal of a file durable. */
export async function syncParent(path: string): Promise<void> {
  if (skipsSyncs()) return;
  const directory = await open(dirname(path), "r");
  try {
    await directory.sync();
  } finally {
    await directory.close();
  }
}
