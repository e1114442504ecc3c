import { DATABASES } from "../../../base/index.ts";
import { bulk, OK, type Reply } from "../../commands/index.ts";
import type { ShardFeature } from "../feature.ts";
import {
  type ClusterSnapshotStep,
  SHARD_SNAPSHOT_CODEC,
  SNAPSHOT_STEP_CODEC,
  SnapshotAction,
} from "../reads/cluster-snapshot-format.ts";
import type { CommandState } from "../running/command-state.ts";
import { withDecoded } from "../two-phase/decode-argument.ts";
import { LOCK_CODEC, type Lock } from "../two-phase/operations.ts";
import { compareBatchIds } from "../two-phase/wire.ts";
import type { ParticipantFeature } from "./participant.ts";

const NO_STEPS: readonly ClusterSnapshotStep[] = [];

/**
 * A shard's side of a cluster snapshot (docs/inside/cross-shard.md). Its only replicated effect is a lock on the whole
 * shard. While that lock is held, each replica pins its own rows. A replica may lose its pins, so no reply depends on
 * them.
 */
export class ClusterSnapshotFeature implements ShardFeature<"snapshot"> {
  readonly #state: CommandState;
  readonly #participant: ParticipantFeature;
  #steps: ClusterSnapshotStep[] = [];

  constructor(state: CommandState, participant: ParticipantFeature) {
    this.#state = state;
    this.#participant = participant;
  }

  readonly operations: ShardFeature<"snapshot">["operations"] = {
    snapshot: ({ args }) => withDecoded(SNAPSHOT_STEP_CODEC, args[0] as Uint8Array, (step) => this.#apply(step)),
  };

  /**
   * Returns the steps of the entry that has just been applied. The shard's rows belong to the cluster snapshot only
   * while its lock is held, so a `take` is dropped if the same entry has released the lock.
   */
  takeSteps(): readonly ClusterSnapshotStep[] {
    if (this.#steps.length === 0) return NO_STEPS;
    const { lockingBatch } = this.#state.participant;
    const steps = this.#steps;
    this.#steps = [];
    return steps.filter(
      ({ action, id }) =>
        action !== SnapshotAction.take || (lockingBatch !== undefined && compareBatchIds(lockingBatch.id, id) === 0),
    );
  }

  #apply(step: ClusterSnapshotStep): Reply {
    const reply = step.action === SnapshotAction.take ? this.#lock(step) : OK;
    if (reply.type !== "error") this.#steps.push(step);
    return reply;
  }

  #lock({ id }: ClusterSnapshotStep): Reply {
    const lock: Lock = { batch: id, keys: [], isWholeShard: true, listed: [] };
    const reply = this.#participant.lock(lock, LOCK_CODEC.encode(lock));
    if (reply.type === "error") return reply;
    const { keyspace, context, counts, databases, ownership } = this.#state;
    const keyCounts = Array.from({ length: DATABASES }, (_, database) =>
      counts.keysIn(databases.physicalNumberOf(database)),
    );
    const part = { group: keyspace.group, logTimeMs: context.nowMs, slots: ownership.report.owned, keyCounts };
    return bulk(SHARD_SNAPSHOT_CODEC.encode(part));
  }
}
