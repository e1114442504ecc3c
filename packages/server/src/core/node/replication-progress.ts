import { ByteWriter, type GroupId, groupId, type Slot, u32At } from "../base/index.ts";
import {
  abortCommand,
  type CommandSpec,
  defineInternalCommand,
  integer,
  type Reply,
} from "../execution/commands/index.ts";
import { Opcode } from "../execution/state-machine/index.ts";
import type { RaftCore } from "../raft/index.ts";
import type { Replica, Request } from "../replication/replica/index.ts";

/** The replication progress of a shard, as its leader sees it. */
export interface ReplicationProgress {
  /** The leader's applied index at the time of the query. It covers every write that had been acknowledged by then. */
  readonly applied: number;
  /**
   * The last index that is durable on the leader's own disk. It is below `applied` if a quorum of followers was faster.
   */
  readonly own: number;
  /** The match index of each other replica, which is the last index that is durable on its disk. */
  readonly matched: readonly number[];
}

interface ProgressDependencies {
  readonly raft: Pick<RaftCore, "progress">;
  replicaOf(group: GroupId): Replica | undefined;
}

/**
 * Creates the internal command that queries a shard's replication progress. It is a read without keys, so it is routed
 * to the leader and confirmed by a quorum like any other read. It reads Raft's state instead of the keyspace, and
 * clients cannot call it.
 */
export function createProgressCommand(deps: ProgressDependencies): CommandSpec {
  return defineInternalCommand({
    name: "replication.progress",
    opcode: Opcode.replicationProgress,
    level: 1,
    arity: -1,
    flags: ["readonly"],
    keys: { first: 0, last: 0, step: 0 },
    run(_context, _slot, [groupArgument]) {
      const group = groupId(u32At(groupArgument as Uint8Array, 0));
      const replica = deps.replicaOf(group);
      if (replica === undefined) abortCommand();
      const all = deps.raft.progress(group);
      const own = all.find(({ peer }) => peer === replica.id)?.matched ?? 0;
      const others = all.filter(({ peer }) => peer !== replica.id).map(({ matched }) => matched);
      const { index, commandsApplied: done } = replica.stateMachine.applied;
      // The commands of an entry are acknowledged one by one, so a partly applied entry has to be included.
      const applied = done > 0 ? index + 1 : index;
      return { type: "array", items: [applied, own, ...others].map(integer) };
    },
  });
}

/** Returns the slot and the arguments of the query for a shard. Slots can move, so an argument names the group. */
export function progressQueryOf(group: GroupId): Pick<Request, "slot" | "args"> {
  const out = new ByteWriter(4);
  out.u32(group);
  return { slot: 0 as Slot, args: [out.copy()] };
}

export function decodeProgress(reply: Reply): ReplicationProgress | undefined {
  if (reply.type !== "array") return undefined;
  const [applied, own, ...matched] = reply.items.map((item) => (item.type === "integer" ? Number(item.value) : 0));
  return applied === undefined || own === undefined ? undefined : { applied, own, matched };
}
