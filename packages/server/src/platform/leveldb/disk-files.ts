import {
  closeSync,
  fdatasyncSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  statfsSync,
  statSync,
  writeSync,
} from "node:fs";
import { dirname } from "node:path";
import { type DiskOperations } from "../disk-operations.ts";
import { freeBytesOf } from "../free-space.ts";
import { skipsSyncs } from "../syncs.ts";
import type { DiskWorker } from "./disk-worker.ts";
import type { Files } from "./files.ts";

/** Files on a real disk. Slow syncs and deletions go to the disk worker. */
export function diskFiles(diskWorker: DiskWorker): Files {
  /** The paths of files that are open for writing, so that their directories can be synced. */
  const written = new Map<number, string>();
  return {
    open: (path, write) => {
      const file = openSync(path, write ? "w" : "r");
      if (write) written.set(file, path);
      return file;
    },
    read: (file, to, at, bytes, offset) => readSync(file, to, at, bytes, offset),
    write: (file, from, at, bytes) => {
      for (const end = at + bytes; at < end; ) at += writeSync(file, from, at, end - at);
    },
    sync: (file, created, serve) => {
      if (skipsSyncs()) return;
      const directory = created ? dirname(written.get(file) as string) : undefined;
      if (serve !== undefined) return diskWorker.sync(file, directory, serve);
      fdatasyncSync(file);
      if (directory !== undefined) syncDirectory(directory);
    },
    // The file is closed here and not in the disk worker, because Node would close the descriptor again when this
    // thread exits, and by then it may be another file's. Closing is fast, because the file has not been deleted yet.
    close: (file) => {
      written.delete(file);
      closeSync(file);
    },
    size: (path) => statSync(path).size,
    remove: (path) => diskWorker.remove(path),
    rename: (from, to) => {
      renameSync(from, to);
      syncDirectory(dirname(to));
    },
    makeDirectory: (path) => {
      mkdirSync(path, { recursive: true });
    },
    list: (path) => readdirSync(path),
  };
}

/** Makes each call that blocks this thread a disk operation. The disk worker tracks its own. */
export function trackedFiles(files: Files, operations: DiskOperations): Files {
  const syncHere = operations.tracked("store sync", files.sync.bind(files));
  return {
    open: operations.tracked("file system call", files.open.bind(files)),
    read: operations.tracked("store read", files.read.bind(files)),
    write: operations.tracked("store write", files.write.bind(files)),
    sync: (file, created, serve) =>
      serve === undefined ? syncHere(file, created, serve) : files.sync(file, created, serve),
    close: operations.tracked("file system call", files.close.bind(files)),
    size: operations.tracked("file system call", files.size.bind(files)),
    remove: (path) => files.remove(path),
    rename: operations.tracked("store sync", files.rename.bind(files)),
    makeDirectory: operations.tracked("file system call", files.makeDirectory.bind(files)),
    list: operations.tracked("file system call", files.list.bind(files)),
  };
}

export function syncDirectory(path: string): void {
  if (skipsSyncs()) return;
  const directory = openSync(path, "r");
  try {
    fsyncSync(directory);
  } finally {
    closeSync(directory);
  }
}

/** The free bytes on this directory's disk, or 0 if the system cannot tell. */
export function freeBytesIn(path: string): number {
  try {
    return freeBytesOf(path, statfsSync(path));
  } catch (error) {
    // If the directory is unusable, the next write reports that, with the name of the file.
    if ((error as NodeJS.ErrnoException).syscall === "statfs") return 0;
    throw error;
  }
}
