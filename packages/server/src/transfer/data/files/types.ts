import type { Writable } from "node:stream";

/** A file that is being written, and that readers do not see yet. */
export interface PendingFile {
  /** The requested path, after symbolic links have been resolved. */
  readonly target: string;
  readonly output: Writable;
  /** Called when all bytes have been written. */
  finish(): Promise<void>;
  /** Gives the file its name, which is `target` or another one in the same directory. */
  publish(path: string): Promise<void>;
  discard(): Promise<void>;
}

/** What exports and dated backups need from a file system or from S3. A change is durable when its call resolves. */
export interface Files {
  pathIn(directory: string, name: string): string;
  /** Returns the paths of the files whose names match and that were last written before `beforeMs`, sorted by name. */
  list(directory: string, names: RegExp, beforeMs?: number): Promise<string[]>;
  /** Returns undefined if the file does not exist. */
  sizeOf(path: string): Promise<number | undefined>;
  read(path: string): AsyncIterable<Buffer>;
  /** Only its owner may read the file, because it has values. In S3, the bucket's policy decides that. */
  begin(path: string): Promise<PendingFile>;
  writeText(path: string, text: string): Promise<void>;
  rename(from: string, to: string): Promise<void>;
  /** Gives a second name to a file that is about to be replaced. It is durable once the replacement is. */
  keepAs(path: string, kept: string): Promise<void>;
  /** Removes files in the given order. Those that do not exist are ignored. */
  remove(paths: readonly string[]): Promise<void>;
}
