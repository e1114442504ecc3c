import type { GroupId, Slot } from "../../../base/index.ts";
import type { User } from "../../../execution/acl/index.ts";
import type { CommandSpec } from "../../../execution/commands/index.ts";
import type { ShardCommand } from "../../dispatch/index.ts";
import { type CommandStatistics, recordReply } from "../../statistics/index.ts";
import { InFlightRequest, type RequestOwner } from "./in-flight-request.ts";

/**
 * A request for which the shard executes a different command than the client sent: a script wrapped with ACL rules, or
 * SHERD.OPEN or SHERD.CLOSE. ACL checks and statistics use the command that the client sent.
 */
export class RewrittenRequest extends InFlightRequest {
  readonly #sent: CommandSpec;
  readonly #user: User | undefined;

  /** `user` is the user whose ACL rules `command` contains, if any. */
  constructor(
    owner: RequestOwner,
    sent: CommandSpec,
    command: ShardCommand,
    slot: Slot,
    group: GroupId,
    arrivedUs: number,
    user?: User,
  ) {
    super(owner, command.spec, command.args, slot, group, command.spec.flags.includes("write"), arrivedUs);
    this.#sent = sent;
    this.#user = user;
  }

  override get sent(): CommandSpec {
    return this.#sent;
  }

  override get checkedFor(): User | undefined {
    return this.#user;
  }

  override count(statistics: CommandStatistics, durationUs: number): void {
    if (this.reply !== undefined) recordReply(statistics, this.#sent, this.reply, durationUs);
  }
}
