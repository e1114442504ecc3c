/**
 * An allocation in the module has failed. LevelDB was interrupted at that point, so the database must not be used
 * again, not even to close it. This error has no code and is no `SherdError`, so that it passes the handlers of failed
 * file operations and requests, and unwinds all nested calls.
 */
export class OutOfMemoryError extends Error {
  override readonly name = "OutOfMemoryError";

  constructor(usedBytes: number) {
    super(`The storage engine could not get more memory than the ${Math.round(usedBytes / 2 ** 20)} MiB that it had.`);
  }
}
