import { ByteWriter, coverageProbe, u32At } from "../../../base/index.ts";
import { conflictAt, needsCoordinator, type Reply } from "../../commands/index.ts";
import { type DecodedCommand, NO_PIPELINE } from "../entry.ts";
import type { CommandGuard, ShardFeature, ShardState, SystemRowWriter } from "../feature.ts";
import type { LevelState } from "../level-state.ts";

type State = Pick<ShardState, "keyspace"> & { readonly level: Pick<LevelState, "current"> };

/**
 * The number of escalated pipeline ids that a shard remembers. This number affects how entries are applied, so it must
 * be the same on all replicas and can never change. An id matters only until its writes in flight have been applied,
 * and a node has at most 8,192 writes in flight.
 */
const ESCALATED_PIPELINES_MAX = 16_384;

/** The system row with the escalated pipeline ids: a u32 for each, oldest first. */
const ROW = "pipelines";

/**
 * Keeps the order of a connection's pipelined writes, which share a pipeline id.
 *
 * A shard may escalate a write, that is, hand it back without running it. That write runs later on the cross-shard
 * coordinator, so the shard must not run the writes that follow it. The shard therefore remembers the pipeline id, and
 * escalates all later writes that carry it. The connection then continues with a new id.
 *
 * This feature's guard must come after the sessions' guard, so that a retry gets its stored reply. It must come before
 * any guard that escalates commands.
 */
export class PipelineOrderFeature implements ShardFeature, CommandGuard {
  readonly operations: ShardFeature["operations"] = {};
  readonly guard: CommandGuard = this;
  readonly #state: State;
  readonly #pipelinesMax: number;
  readonly #escalated: Set<number> = new Set();
  /** The same pipeline ids as a ring buffer. Once it is full, the oldest one is at `#oldest`. */
  readonly #ring: number[] = [];
  #oldest = 0;
  #isDirty = false;

  constructor(state: State, pipelinesMax: number = ESCALATED_PIPELINES_MAX) {
    this.#pipelinesMax = pipelinesMax;
    this.#state = state;
    const row = state.keyspace.system(ROW);
    if (row !== undefined) for (let at = 0; at < row.length; at += 4) this.#remember(u32At(row, at));
  }

  before({ pipelineId }: DecodedCommand): Reply | undefined {
    if (this.#ring.length === 0 || pipelineId === NO_PIPELINE || !this.#escalated.has(pipelineId)) return undefined;
    coverageProbe("pipeline: later write escalated");
    return conflictAt(this.#state.level.current);
  }

  after({ pipelineId }: DecodedCommand, reply: Reply): void {
    if (pipelineId === NO_PIPELINE || !needsCoordinator(reply)) return;
    if (this.#ring.length === 1) coverageProbe("pipeline: second pipeline escalated");
    this.#remember(pipelineId);
    this.#isDirty = true;
  }

  #remember(pipelineId: number): void {
    this.#escalated.add(pipelineId);
    if (this.#ring.length < this.#pipelinesMax) {
      this.#ring.push(pipelineId);
      return;
    }
    coverageProbe("pipeline: oldest escalated pipeline evicted");
    this.#escalated.delete(this.#ring[this.#oldest] as number);
    this.#ring[this.#oldest] = pipelineId;
    this.#oldest = (this.#oldest + 1) % this.#pipelinesMax;
  }

  save({ put }: SystemRowWriter): void {
    if (!this.#isDirty) return;
    this.#isDirty = false;
    const { length } = this.#ring;
    const out = new ByteWriter(4 * length);
    for (let at = 0; at < length; at += 1) out.u32(this.#ring[(this.#oldest + at) % length] as number);
    put(ROW, out.view());
  }
}
