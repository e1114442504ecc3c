/**
 * Thrown to end a command before it has changed anything, usually because it needs a page that is not in memory or has
 * exceeded a limit. The command's context has already recorded the reason. If rows were missing, they are fetched and
 * the command runs again from the start. Otherwise the command fails with an error.
 */
export class CommandAborted extends Error {
  override readonly name = "CommandAborted";
}

/** One instance is reused, because capturing a stack trace would cost more than the lookup that has failed. */
const ABORT = new CommandAborted("the command needs rows that are not in memory, or cannot continue");

export function abortCommand(): never {
  throw ABORT;
}
