import type { Later } from "../../command/index.ts";
import type { TimedCommand } from "../../statistics/index.ts";
import { ReplyPlace } from "./open-request.ts";

/** The reply queue entry of a local command whose reply is deferred. */
export class LateReply extends ReplyPlace {
  readonly later: Later;
  readonly command: TimedCommand;
  /** The start time, on the clock of `CommandTimer`. */
  readonly fromUs: number;

  constructor(later: Later, command: TimedCommand, fromUs: number) {
    super(undefined);
    this.later = later;
    this.command = command;
    this.fromUs = fromUs;
  }
}
