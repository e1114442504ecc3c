import type { GroupId, Slot } from "../../../base/index.ts";
import { type CommandSpec, unwrapRestrictedScript } from "../../../execution/commands/index.ts";
import type { ShardCommand } from "../../dispatch/index.ts";
import { type CommandStatistics, recordReply } from "../../statistics/index.ts";
import { InFlightRequest, type RequestOwner } from "./in-flight-request.ts";

/**
 * A request for which the shard executes a different command than the client sent. This applies to the script of a
 * restricted user, which is wrapped with the user's ACL rules, and to SHERD.OPEN and SHERD.CLOSE. ACL checks, the
 * statistics and the slow log use the command that the client sent.
 */
export class RewrittenRequest extends InFlightRequest {
  readonly #clientSpec: CommandSpec;

  constructor(
    owner: RequestOwner,
    clientSpec: CommandSpec,
    command: ShardCommand,
    slot: Slot,
    group: GroupId,
    arrivedUs: number,
  ) {
    super(owner, command.spec, command.args, slot, group, command.spec.flags.includes("write"), arrivedUs);
    this.#clientSpec = clientSpec;
  }

  override get clientSpec(): CommandSpec {
    return this.#clientSpec;
  }

  /** A wrapped script contains the client's arguments. For any other command, a subclass must override this. */
  override get clientArgs(): readonly Uint8Array[] {
    return unwrapRestrictedScript(this.spec, this.args)?.args ?? this.args;
  }

  /** A wrapped script contains the rules, unless it is wrapped only for `paged-scans`. */
  override get isBoundToRules(): boolean {
    return this.#clientSpec.hasUndeclaredKeys === true && this.args[0]?.length !== 0;
  }

  override recordStatistics(statistics: CommandStatistics, durationUs: number): void {
    if (this.reply !== undefined) recordReply(statistics, this.#clientSpec, this.reply, durationUs);
  }
}
