/**
 * Thrown when a required page is not in memory. The command aborts without effect, and restarts once the page is
 * fetched.
 */
export class CommandAborted extends Error {
  override readonly name = "CommandAborted";
}

/**
 * A single instance is reused, because capturing a stack trace would cost more than the lookup and would not be useful.
 */
const MISSING = new CommandAborted("a page is not in memory");

export function abortCommand(): never {
  throw MISSING;
}
