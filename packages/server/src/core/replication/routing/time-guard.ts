import { META_GROUP } from "../../base/index.ts";
import {
  BATCH_AHEAD,
  type ErrorReply,
  LOG_TIME_AHEAD,
  maySetTtl,
  noEffectError,
} from "../../execution/commands/index.ts";
import { Opcode, preparedTimeOf, SnapshotAction, type StateMachine } from "../../execution/state-machine/index.ts";
import type { Replica, Request } from "../replica/index.ts";
import type { RoutingDependencies } from "./dependencies.ts";

const isPrepare = (opcode: number): boolean => opcode === Opcode.prepare || opcode === Opcode.prepareDenyOom;

/** Decides which requests a leader rejects because they would run at a wrong time (docs/inside/time.md). */
export class TimeGuard {
  readonly #node: Pick<RoutingDependencies, "clock" | "name">;

  constructor(node: Pick<RoutingDependencies, "clock" | "name">) {
    this.#node = node;
  }

  /** Whether the request has to wait, because the node is about to learn the time. */
  mustWait(
    { group, stateMachine }: Replica,
    { spec }: Request,
    args: readonly Uint8Array[],
    iterationMs: number,
  ): boolean {
    if (group === META_GROUP) return false;
    const { clock } = this.#node;
    clock.noteLowerings(group, stateMachine.applied.lowerings);
    return clock.isSettling || (clock.mayStepAhead(iterationMs) && maySetTtl("relative", spec, args));
  }

  /** Every error is one that clients retry. */
  errorFor(shard: StateMachine, { spec }: Request, args: readonly Uint8Array[]): ErrorReply | undefined {
    const { clock, name } = this.#node;
    // Log time may be as old as the last entry before the start. A TTL that was counted from it would end early.
    if (!clock.isKnown && maySetTtl("relative", spec, args)) {
      return noEffectError(
        "CLUSTERDOWN",
        `Node ${name} cannot set a TTL or run a script until a majority of the nodes' clocks agrees. See \`sherd status\`.`,
      );
    }
    if (isPrepare(spec.opcode) && this.isBatchAhead(args[0] as Uint8Array)) return BATCH_AHEAD;
    if (!clock.isFarAhead(shard.applied.logTimeMs)) return undefined;
    // A relative TTL would end late, and an absolute one at once.
    const setsTtl = maySetTtl("relative", spec, args) || maySetTtl("absolute", spec, args);
    return setsTtl || joinsOtherShards(spec.opcode, args) ? LOG_TIME_AHEAD : undefined;
  }

  /** A `prepare` raises log time to the batch's time. A delayed one must not undo the lowering. */
  isBatchAhead(prepare: Uint8Array): boolean {
    return this.#node.clock.isFarAhead(preparedTimeOf(prepare) ?? 0);
  }
}

/** Whether the message would pass this shard's log time on to other shards, or bring rows that delay its lowering. */
const joinsOtherShards = (opcode: number, args: readonly Uint8Array[]): boolean =>
  opcode === Opcode.fetch ||
  opcode === Opcode.validate ||
  opcode === Opcode.lock ||
  isPrepare(opcode) ||
  opcode === Opcode.importRows ||
  opcode === Opcode.importRowsDenyOom ||
  (opcode === Opcode.snapshot && args[0]?.[0] === SnapshotAction.take);
