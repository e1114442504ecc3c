import { coverageProbe } from "../../../base/index.ts";
import { OK } from "../../commands/index.ts";
import type { JobReplica, JobServices, LeaderJob, ShardFeature, SystemRowWriter } from "../feature.ts";
import type { CommandState } from "../running/command-state.ts";
import { withDecoded } from "../two-phase/decode-argument.ts";
import { COUNT_CODEC, LOWERING_CODEC, type Lowering } from "./log-time-format.ts";
import { LogTimeRepair } from "./log-time-repair.ts";
import type { SessionFeature } from "./sessions.ts";

const ROW = "lower-time";
const COUNT_ROW = "lowerings";

/**
 * Lowers a log time that wrong clocks have pushed ahead (docs/inside/time.md). All commands of an entry have one time,
 * so the operation takes effect at the end of its entry. It is stored only if a flush interrupts that entry.
 */
export class LogTimeFeature implements ShardFeature<"lowerTime"> {
  readonly #state: CommandState;
  readonly #sessions: SessionFeature;
  #pending: Lowering | undefined;
  #isStored: boolean;

  constructor(state: CommandState, sessions: SessionFeature) {
    const row = state.keyspace.system(ROW);
    this.#state = state;
    this.#sessions = sessions;
    this.#pending = row && LOWERING_CODEC.decode(row);
    this.#isStored = row !== undefined;
    const count = state.keyspace.system(COUNT_ROW);
    if (count !== undefined) state.applied.lowerings = COUNT_CODEC.decode(count);
  }

  readonly operations: ShardFeature<"lowerTime">["operations"] = {
    lowerTime: ({ args }) =>
      withDecoded(LOWERING_CODEC, args[0] as Uint8Array, (lowering) => {
        this.#pending = lowering;
        return OK;
      }),
  };

  endEntry(): void {
    const lowering = this.#pending;
    this.#pending = undefined;
    if (lowering === undefined || !this.#isStillSafe(lowering)) return;
    coverageProbe("replica: log time lowered");
    this.#state.applied.logTimeMs = lowering.toMs;
    this.#state.applied.lowerings += 1;
    this.#sessions.lowerTime(lowering.toMs);
  }

  /**
   * The leader has found no expired key or field. Commands never store one, so there can be one now only if log time
   * has advanced, or if a cross-shard batch or a change of slots has brought it. A batch with locks may yet do so.
   */
  #isStillSafe({ toMs, fromMs, batchVersion, slotsVersion }: Lowering): boolean {
    const { applied, participant, ownership } = this.#state;
    return (
      toMs < fromMs &&
      applied.logTimeMs === fromMs &&
      participant.lockingBatch === undefined &&
      participant.appliedVersion === batchVersion &&
      ownership.report.version === slotsVersion
    );
  }

  save({ put, remove }: SystemRowWriter): void {
    const { lowerings } = this.#state.applied;
    if (lowerings > 0) put(COUNT_ROW, COUNT_CODEC.encode(lowerings).slice());
    if (this.#pending !== undefined) put(ROW, LOWERING_CODEC.encode(this.#pending).slice());
    else if (this.#isStored) remove(ROW);
    this.#isStored = this.#pending !== undefined;
  }

  leaderJobs(node: JobServices, replica: JobReplica): readonly LeaderJob[] {
    return [new LogTimeRepair(node, replica, this.#state)];
  }
}
