/**
 * The file operations that LevelDB needs, on a real disk or a simulated one. Each call is synchronous, and
 * throws the system's error with its code (`ENOSPC`).
 */
export interface Files {
  /** Returns a descriptor for the other calls. With `write`, it creates or truncates the file. */
  open(path: string, write: boolean): number;
  /** Reads up to `bytes` from the file's `offset` into `to` at `at`. Returns the number of bytes read. */
  read(file: number, to: Uint8Array, at: number, bytes: number, offset: number): number;
  /** Appends `bytes` of `from`, from `at` on. */
  write(file: number, from: Uint8Array, at: number, bytes: number): void;
  /**
   * With `created`, the file's directory entry must become durable too. An implementation that can do so calls `serve`
   * during the sync, to handle waiting requests.
   */
  sync(file: number, created: boolean, serve: (() => void) | undefined): void;
  close(file: number): void;
  size(path: string): number;
  remove(path: string): void;
  /** Durable when it returns. */
  rename(from: string, to: string): void;
  makeDirectory(path: string): void;
  list(path: string): readonly string[];
}

/** A part of a file. */
export interface Extent {
  /** The descriptor, or the path if the file is not open. */
  readonly file: number | string;
  readonly offset: number;
  readonly bytes: number;
}

/** Loads parts of files into the system's page cache, concurrently, so that a later `Files.read` need not wait. */
export interface PageCacheLoader {
  /** False if there are no threads for it. */
  readonly isAvailable: boolean;
  /**
   * This is only advice, so it cannot fail: the later read reports any error. The files may be closed and removed at
   * any time. `done` is never called synchronously, and `Service.serve` must follow it.
   */
  load(extents: readonly Extent[], done: () => void): void;
}
