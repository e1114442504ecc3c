import type { AsyncReply, Reply } from "../../../execution/commands/index.ts";
import { replyAfterLoad } from "../../keyspace/index.ts";
import type { TimedCommand } from "../../statistics/index.ts";
import { QueuedReply, type RequestOwner } from "./in-flight-request.ts";

/** A local command whose handler replies asynchronously, such as BLPOP or WAIT. It is an item of the reply queue. */
export class PendingLocalCommand extends QueuedReply {
  readonly asyncReply: AsyncReply;
  readonly command: TimedCommand;
  /** The start time, on the clock of `CommandTimer`. */
  readonly fromUs: number;
  /** `LoadGuard.stamp` at the start. WATCH shows no data, and has none. */
  readonly #loadStamp: number | undefined;

  constructor(asyncReply: AsyncReply, command: TimedCommand, fromUs: number, loadStamp?: number) {
    super(undefined);
    this.asyncReply = asyncReply;
    this.command = command;
    this.fromUs = fromUs;
    this.#loadStamp = loadStamp;
  }

  replyFor(owner: RequestOwner, reply: Reply): Reply {
    const overlapsLoad = this.#loadStamp !== undefined && owner.loadGuard.hides(this.#loadStamp);
    return overlapsLoad ? replyAfterLoad(owner, this.command.spec, reply) : reply;
  }
}
