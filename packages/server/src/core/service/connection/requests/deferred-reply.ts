import type { AsyncReply } from "../../../execution/commands/index.ts";
import type { TimedCommand } from "../../statistics/index.ts";
import { ReplyEntry } from "./in-flight-request.ts";

/** The reply queue entry of a local command whose reply is deferred. */
export class DeferredReply extends ReplyEntry {
  readonly later: AsyncReply;
  readonly command: TimedCommand;
  /** The start time, on the clock of `CommandTimer`. */
  readonly fromUs: number;

  constructor(later: AsyncReply, command: TimedCommand, fromUs: number) {
    super(undefined);
    this.later = later;
    this.command = command;
    this.fromUs = fromUs;
  }
}
