import type { AsyncReply } from "../../../execution/commands/index.ts";
import type { TimedCommand } from "../../statistics/index.ts";
import { QueuedReply } from "./in-flight-request.ts";

/** The reply queue entry of a local command whose reply is deferred. */
export class PendingLocalCommand extends QueuedReply {
  readonly asyncReply: AsyncReply;
  readonly command: TimedCommand;
  /** The start time, on the clock of `CommandTimer`. */
  readonly fromUs: number;

  constructor(asyncReply: AsyncReply, command: TimedCommand, fromUs: number) {
    super(undefined);
    this.asyncReply = asyncReply;
    this.command = command;
    this.fromUs = fromUs;
  }
}
