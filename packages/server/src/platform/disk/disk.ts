import {
  closeSync,
  constants,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  renameSync,
  rmSync,
  statfs,
  statSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { unlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { SherdError } from "../../core/base/index.ts";
import type { Disk, DiskFile, Env } from "../../core/env/index.ts";
import { DiskOperations, newOperationTable, type OperationTable } from "../disk-operations.ts";
import { freeBytesOf } from "../free-space.ts";
import { skipsSyncs } from "../syncs.ts";
import { isMissing, readFailed, type SystemError, writeFailed } from "./errors.ts";
import { NodeFile } from "./file.ts";
import { belongsToVolume } from "./volume.ts";
import { createZeroed, syncParent } from "./zeroed-file.ts";

const TEMP_SUFFIX = ".new";

/**
 * Returns a `Disk` for the files below the existing directory `root`. Failed writes and failed asynchronous reads go to
 * `env.fatal`. Failed synchronous reads throw.
 */
export function openPlatformDisk(
  root: string,
  env: Pick<Env, "fatal">,
  operationTable: OperationTable = newOperationTable(),
): Disk {
  return new PlatformDisk(root, (error) => env.fatal(error), new DiskOperations(operationTable, "main"));
}

class PlatformDisk implements Disk {
  readonly #root: string;
  readonly #operations: DiskOperations;
  readonly #fatal: (error: SherdError) => never;

  constructor(root: string, fatal: (error: SherdError) => never, operations: DiskOperations) {
    this.#operations = operations;
    this.#root = root;
    this.#fatal = fatal;
  }

  list(directory: string): string[] {
    const names = this.#readingIfThere(directory, (path) => readdirSync(path).sort()) ?? [];
    return names.filter((name) => !belongsToVolume(name));
  }

  makeDirectory(directory: string): void {
    this.#writing(directory, (path) => {
      // An existing directory counts as new, because the process that created it may have been killed before its sync.
      const first = mkdirSync(path, { recursive: true }) ?? path;
      // Each new directory is durable only once its parent is synced.
      for (let made = path; ; made = dirname(made)) {
        syncPath(dirname(made));
        if (made === first) return;
      }
    });
  }

  readFile(path: string): Uint8Array | undefined {
    return this.#readingIfThere(path, (file) => readFileSync(file));
  }

  writeFile(path: string, bytes: Uint8Array): void {
    this.#writing(path, (file) => replaceFile(file, bytes));
  }

  tryWriteFile(path: string, bytes: Uint8Array): string | undefined {
    const file = join(this.#root, path);
    try {
      mkdirSync(dirname(file), { recursive: true });
      syncPath(dirname(dirname(file)));
      try {
        replaceFile(file, bytes);
      } finally {
        // A partial file would take the space that the WAL needs.
        rmSync(file + TEMP_SUFFIX, { force: true });
      }
      return undefined;
    } catch (error) {
      return (error as SystemError).message;
    }
  }

  removeFile(path: string): void {
    this.#writing(path, (file) => {
      unlinkSync(file);
      syncPath(dirname(file));
    });
  }

  removeInBackground(path: string, done: () => void): void {
    const file = join(this.#root, path);
    const removal = unlink(file).then(() => syncParent(file));
    this.#operations.track("file system call", removal).then(
      () => setImmediate(done),
      (error: SystemError) => setImmediate(() => this.#fatal(writeFailed(file, error))),
    );
  }

  size(path: string): number {
    return this.#reading(path, (file) => statSync(file).size);
  }

  readInto(path: string, position: number, target: Uint8Array): number {
    return this.#reading(path, (file) => {
      const descriptor = openSync(file, constants.O_RDONLY);
      try {
        let length = 0;
        while (length < target.length) {
          const count = readSync(descriptor, target, length, target.length - length, position + length);
          if (count === 0) break;
          length += count;
        }
        return length;
      } finally {
        closeSync(descriptor);
      }
    });
  }

  sync(path: string): void {
    this.#writing(path, syncPath);
  }

  createZeroed(path: string, bytes: number, done: (whole: boolean) => void): () => void {
    const file = join(this.#root, path);
    let wanted = true;
    // Call `done` through the event loop, so that an exception in it does not become a rejected promise.
    createZeroed(file, bytes, () => wanted, this.#operations).then(
      (whole) => setImmediate(done, whole),
      (error: SystemError) => setImmediate(() => this.#fatal(writeFailed(file, error))),
    );
    return () => {
      wanted = false;
    };
  }

  open(path: string): DiskFile {
    return new NodeFile(join(this.#root, path), this.#fatal, this.#operations);
  }

  freeBytes(done: (free: number) => void): void {
    const id = this.#operations.begin("file system call");
    statfs(this.#root, (error, stats) => {
      this.#operations.end(id);
      if (error !== null) this.#fatal(readFailed(this.#root, error));
      done(freeBytesOf(this.#root, stats));
    });
  }

  #reading<T>(path: string, read: (file: string) => T): T {
    const file = join(this.#root, path);
    try {
      return read(file);
    } catch (error) {
      throw readFailed(file, error as SystemError);
    }
  }

  #readingIfThere<T>(path: string, read: (file: string) => T): T | undefined {
    const file = join(this.#root, path);
    try {
      return read(file);
    } catch (error) {
      if (isMissing(error)) return undefined;
      throw readFailed(file, error as SystemError);
    }
  }

  #writing(path: string, write: (file: string) => void): void {
    const file = join(this.#root, path);
    try {
      write(file);
    } catch (error) {
      this.#fatal(writeFailed(file, error as SystemError));
    }
  }
}

function replaceFile(file: string, bytes: Uint8Array): void {
  // These files have the cluster's secret and the hashes of passwords.
  writeFileSync(file + TEMP_SUFFIX, bytes, { mode: 0o600 });
  syncPath(file + TEMP_SUFFIX);
  renameSync(file + TEMP_SUFFIX, file);
  syncPath(dirname(file));
}

/** Syncs the content of a file, or the entries of a directory. */
function syncPath(path: string): void {
  if (skipsSyncs()) return;
  const descriptor = openSync(path, constants.O_RDONLY);
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}
