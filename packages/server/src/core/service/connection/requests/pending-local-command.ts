import type { AsyncReply } from "../../../execution/commands/index.ts";
import type { TimedCommand } from "../../statistics/index.ts";
import { QueuedReply } from "./in-flight-request.ts";

/** A local command whose handler replies asynchronously, such as BLPOP or WAIT. It is an item of the reply queue. */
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
