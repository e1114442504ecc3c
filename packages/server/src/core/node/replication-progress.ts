import type { GroupId, Slot } from "../base/index.ts";
import { type CommandSpec, defineInternalCommand, integer, NOT_RESIDENT, type Reply } from "../command/index.ts";
import { Opcode } from "../machine/index.ts";
import type { RaftCore } from "../raft/index.ts";
import type { Replica } from "../replica/index.ts";

/** What the leader of a shard knows of its replicas. */
export interface ReplicationProgress {
  /** What it had applied when it was asked: at least all that anybody had been answered before. */
  readonly applied: number;
  /** Up to where the leader has the log on its own disk: less than what is applied while its write is slower than others'. */
  readonly own: number;
  /** For each other replica, up to where it has the log on its disk. */
  readonly matched: readonly number[];
}

interface ProgressDependencies {
  readonly raft: Pick<RaftCore, "progress">;
  shardOf(slot: Slot): GroupId | undefined;
  replicaOf(group: GroupId): Replica | undefined;
}

/**
 * Asks a shard's leader how far its replicas are: a read without keys, so that it finds its way, waits for the state and
 * is answered as every read. It is not the state that it looks at, and it has an opcode that no client can name.
 */
export function createProgressCommand(deps: ProgressDependencies): CommandSpec {
  return defineInternalCommand({
    name: "replicas.holding",
    opcode: Opcode.holding,
    level: 1,
    arity: 1,
    flags: ["readonly"],
    keys: { first: 0, last: 0, step: 0 },
    run(_context, slot) {
      const group = deps.shardOf(slot);
      const replica = group === undefined ? undefined : deps.replicaOf(group);
      if (group === undefined || replica === undefined) return NOT_RESIDENT;
      const all = deps.raft.progress(group);
      const own = all.find(({ peer }) => peer === replica.id)?.matched ?? 0;
      const others = all.filter(({ peer }) => peer !== replica.id).map(({ matched }) => matched);
      const { index, done } = replica.machine.applied;
      // Writes of an entry are answered one by one, so some of the next one may have been.
      const applied = done > 0 ? index + 1 : index;
      return { type: "array", items: [applied, own, ...others].map(integer) };
    },
  });
}

export function decodeProgress(reply: Reply): ReplicationProgress | undefined {
  if (reply.type !== "array") return undefined;
  const [applied, own, ...matched] = reply.items.map((item) => (item.type === "integer" ? Number(item.value) : 0));
  return applied === undefined || own === undefined ? undefined : { applied, own, matched };
}
