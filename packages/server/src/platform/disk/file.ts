import { close, constants, fdatasync, openSync, read, writev, writevSync } from "node:fs";
import { assert, type SherdError } from "../../core/base/index.ts";
import type { DiskFile } from "../../core/env/index.ts";
import type { DiskOperations } from "../disk-operations.ts";
import { skipsSyncs } from "../syncs.ts";
import { readFailed, type SystemError, writeFailed } from "./errors.ts";

/**
 * `O_DSYNC` is used only on Linux, where it writes through the drive's cache. On macOS the data would only reach that
 * cache. So on other platforms every write is followed by `fdatasync`, which libuv turns into a full sync.
 */
const DSYNC: number = process.platform === "linux" ? (constants.O_DSYNC ?? 0) : 0;

const WROTE_NOTHING = "a write was accepted and wrote nothing";

/** A file whose writes are durable when they complete. */
export class NodeFile implements DiskFile {
  readonly #path: string;
  readonly #fatal: (error: SherdError) => never;
  readonly #descriptor: number;
  readonly #operations: DiskOperations;
  #writeId = 0;
  #pending = 0;
  #writing = false;
  #closing = false;

  constructor(path: string, fatal: (error: SherdError) => never, operations: DiskOperations) {
    this.#operations = operations;
    this.#path = path;
    this.#fatal = fatal;
    try {
      this.#descriptor = openSync(path, constants.O_RDWR | (skipsSyncs() ? 0 : DSYNC));
    } catch (error) {
      fatal(writeFailed(path, error as SystemError));
    }
  }

  write(position: number, parts: readonly Uint8Array[], done: () => void): void {
    assert(!this.#writing, "one write of a file at a time");
    this.#writing = true;
    this.#writeId = this.#operations.begin("WAL write");
    this.#pending += 1;
    if (skipsSyncs()) this.#writeToPageCache(position, parts, done);
    else this.#writeFrom(position, parts, done);
  }

  read(position: number, length: number, done: (bytes: Uint8Array) => void): void {
    this.#pending += 1;
    this.#readFrom(position, new Uint8Array(length), 0, done);
  }

  close(): void {
    this.#closing = true;
    this.#closeWhenIdle();
  }

  /** A write without a sync takes less time than handing it to the thread pool. */
  #writeToPageCache(position: number, parts: readonly Uint8Array[], done: () => void): void {
    try {
      for (let at = position, left = parts; left.length > 0; ) {
        const written = writevSync(this.#descriptor, left, at);
        at += written;
        left = remainder(left, written);
        if (written === 0 && left.length > 0) throw new Error(WROTE_NOTHING);
      }
    } catch (error) {
      this.#fatal(writeFailed(this.#path, error as SystemError));
    }
    setImmediate(() => this.#written(done));
  }

  /** Writes `parts`, and continues with the remainder after a short write. */
  #writeFrom(position: number, parts: readonly Uint8Array[], done: () => void): void {
    writev(this.#descriptor, parts, position, (error, written) => {
      if (error !== null) this.#fatal(writeFailed(this.#path, error));
      const left = remainder(parts, written);
      if (written === 0 && left.length > 0) {
        this.#fatal(writeFailed(this.#path, new Error(WROTE_NOTHING)));
      }
      if (left.length > 0) this.#writeFrom(position + written, left, done);
      else if (DSYNC === 0) this.#syncAfterWrite(done);
      else this.#written(done);
    });
  }

  #syncAfterWrite(done: () => void): void {
    fdatasync(this.#descriptor, (error) => {
      if (error !== null) this.#fatal(writeFailed(this.#path, error));
      this.#written(done);
    });
  }

  #written(done: () => void): void {
    this.#writing = false;
    this.#operations.end(this.#writeId);
    this.#ended();
    done();
  }

  #readFrom(position: number, bytes: Uint8Array, from: number, done: (bytes: Uint8Array) => void): void {
    const id = this.#operations.begin("WAL read");
    read(this.#descriptor, bytes, from, bytes.length - from, position + from, (error, count) => {
      this.#operations.end(id);
      if (error !== null) this.#fatal(readFailed(this.#path, error));
      const to = from + count;
      if (count > 0 && to < bytes.length) {
        this.#readFrom(position, bytes, to, done);
        return;
      }
      this.#ended();
      done(bytes.subarray(0, to));
    });
  }

  #ended(): void {
    this.#pending -= 1;
    this.#closeWhenIdle();
  }

  /**
   * Closes once no operation is in flight. Otherwise the descriptor could be reused while the thread pool still uses
   * it.
   */
  #closeWhenIdle(): void {
    if (!this.#closing || this.#pending > 0) return;
    this.#pending = Number.POSITIVE_INFINITY;
    const id = this.#operations.begin("file system call");
    close(this.#descriptor, (error) => {
      this.#operations.end(id);
      if (error !== null) this.#fatal(writeFailed(this.#path, error));
    });
  }
}

/** Returns what remains of `parts` after the first `written` bytes. */
function remainder(parts: readonly Uint8Array[], written: number): readonly Uint8Array[] {
  let from = written;
  for (const [i, part] of parts.entries()) {
    if (from < part.length) return [part.subarray(from), ...parts.slice(i + 1)];
    from -= part.length;
  }
  return [];
}
