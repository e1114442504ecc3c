/**
 * The files in a node's data directory. Paths are relative to that directory and use `/`; "" is the directory itself.
 *
 * Synchronous calls are for startup and for small files that rarely change. While the node serves requests, the
 * write-ahead log uses only asynchronous calls, except to open a segment file. A failed write or sync
 * goes to `Env.fatal`. A failed read at startup throws `SHERD_DISK_READ_FAILED`.
 */
export interface Disk {
  /** Returns the sorted names in a directory, or an empty list if the directory does not exist. */
  list(directory: string): string[];
  /** Durably creates the directory and its parents. */
  makeDirectory(directory: string): void;
  /** Returns the file's content, or undefined if the file does not exist. */
  readFile(path: string): Uint8Array | undefined;
  /**
   * Replaces the file durably and atomically: writes and syncs a temporary file, renames it, and syncs the directory.
   */
  writeFile(path: string, bytes: Uint8Array): void;
  /** Like `writeFile`, but creates the file's directory, and returns the reason for a failure, which is not fatal. */
  tryWriteFile(path: string, bytes: Uint8Array): string | undefined;
  /** Deletes the file and syncs its directory. */
  removeFile(path: string): void;
  /** Like `removeFile`, but does not block. */
  removeInBackground(path: string, done: () => void): void;
  size(path: string): number;
  /**
   * Fills `target` from `position` and returns the bytes read, which are fewer at the end of the file. For startup
   * only.
   */
  readInto(path: string, position: number, target: Uint8Array): number;
  /**
   * Syncs a file's content or a directory's entries. For startup only: data that a killed process left in the page
   * cache is readable, but a power failure could still lose it.
   */
  sync(path: string): void;
  /**
   * Creates a file of `bytes` zeros in the background, then syncs the file and its directory. The returned function
   * cancels the work: `done` is then called soon with false, and the file stays incomplete.
   */
  createZeroed(path: string, bytes: number, done: (whole: boolean) => void): () => void;
  /** Opens an existing file for writes that are durable on completion (`O_DSYNC`, or `fdatasync` after each write). */
  open(path: string): DiskFile;
  /** Reports the free bytes of the file system that holds the directory. */
  freeBytes(done: (free: number) => void): void;
}

export interface DiskFile {
  /**
   * Writes the parts contiguously. They are durable when `done` is called. Only one write per file may be in flight.
   */
  write(position: number, parts: readonly Uint8Array[], done: () => void): void;
  /** Returns fewer bytes at the end of the file. Reads may run concurrently with each other and with a write. */
  read(position: number, length: number, done: (bytes: Uint8Array) => void): void;
  close(): void;
}

export const DISK_OPERATION_KINDS = [
  "WAL write",
  "WAL read",
  "store read",
  "store write",
  "store sync",
  "file system call",
] as const;
export type DiskOperationKind = (typeof DISK_OPERATION_KINDS)[number];

/** A disk operation in flight. Its id differs from those of all other recent operations of the node. */
export interface DiskOperation {
  readonly id: number;
  readonly kind: DiskOperationKind;
}
