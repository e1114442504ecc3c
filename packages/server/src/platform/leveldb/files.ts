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
