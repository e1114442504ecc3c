import { coverageProbe, type GroupId, type Slot, type SlotRange } from "../../base/index.ts";
import { decodeSlotStats, encodeLastSlot, SLOT_STATS } from "../../execution/state-machine/index.ts";
import { layoutOf, type SlotAssignment } from "../cluster/index.ts";
import { MOVE_LIMITS } from "../replica/index.ts";
import type { SlotTable } from "./slot-table.ts";
import { type BatchLoopServices, SlotTransfer } from "./slot-transfer.ts";
import type { Task } from "./tasks.ts";

/**
 * The slots of one move. A failed move starts again, so it should not be long. But released clients open a session for
 * each range of slots that they see, so there should not be many moves either.
 */
const MOVE_SLOTS_MAX = 2_048;
/** The pause after a transfer has failed. */
const RETRY_MS = 500;

/** A copy and handover if `from` is set, and otherwise the cleanup of rows that `to` has of slots that it does not own. */
export interface TransferJob {
  readonly range: SlotRange;
  readonly from: GroupId | undefined;
  readonly to: GroupId;
}

/**
 * Moves slots until they are where the map's `reshard` wants them, one range at a time. It keeps no state of its own: the
 * shards report what they own and what they have left over, so the next coordinator simply continues.
 */
export class SlotMover {
  /** The transfer that is running. */
  transfer: SlotTransfer | undefined;
  readonly #services: BatchLoopServices;
  #isEditInFlight = false;
  /** The inputs for which there was nothing to do, or nothing to publish. */
  #inputsWhenIdle: readonly unknown[] = [];
  #inputsWhenMapWasCurrent: readonly unknown[] = [];

  constructor(services: BatchLoopServices) {
    this.#services = services;
  }

  #inputs(): readonly unknown[] {
    const { deps, shards } = this.#services;
    return [deps.map.current, shards.changeCount];
  }

  #hasChangedSince(inputs: readonly unknown[]): boolean {
    const { deps, shards } = this.#services;
    return inputs[0] !== deps.map.current || inputs[1] !== shards.changeCount;
  }

  *run(): Task<never> {
    const { deps, shards, mutex } = this.#services;
    let nextChunkMs = 0;
    for (;;) {
      yield () => this.#hasChangedSince(this.#inputsWhenIdle);
      yield* mutex.run(shards.refresh());
      this.#inputsWhenIdle = this.#inputs();
      this.updateMap();
      const job = this.#nextJob();
      if (job === undefined) continue;
      const limited = yield* this.#limitBytes(job);
      this.transfer = new SlotTransfer(this.#services, limited, () => this.#isStillPlanned(limited));
      this.transfer.nextChunkMs = nextChunkMs;
      const isDone = yield* this.transfer.run();
      nextChunkMs = this.transfer.nextChunkMs;
      this.transfer = undefined;
      this.#inputsWhenIdle = [];
      if (isDone) continue;
      coverageProbe("move: transfer failed");
      this.#services.counts.failedTransfers += 1;
      const untilMs = deps.env.monotonicMs() + RETRY_MS;
      yield () => deps.env.monotonicMs() >= untilMs;
    }
  }

  #nextJob(): TransferJob | undefined {
    const { deps, shards } = this.#services;
    for (const [group, { foreign }] of shards.reports) {
      if (foreign[0] !== undefined && !shards.isDown(group)) return { range: foreign[0], from: undefined, to: group };
    }
    const moves = (deps.map.current.reshard?.target ?? []).flatMap((wanted) => movesTo(wanted, shards.table));
    return moves.find(({ from, to }) => !shards.isDown(from) && !shards.isDown(to));
  }

  /** Shortens the range of a move to about `rangeBytes`. A source that is too slow to tell its size must still move. */
  *#limitBytes(job: TransferJob): Task<TransferJob> {
    const { deps, shards } = this.#services;
    const { from, to } = job.range;
    if (job.from === undefined || from === to) return job;
    const call = { group: job.from, spec: SLOT_STATS, slot: from as Slot, args: [encodeLastSlot(to)] };
    const stats = yield* shards.sendOutsideBatch(call);
    if (stats === undefined) return job;
    let bytesLeft = (deps.moveLimits ?? MOVE_LIMITS).rangeBytes;
    for (const [at, { diskBytes }] of decodeSlotStats(stats).entries()) {
      bytesLeft -= diskBytes;
      if (bytesLeft <= 0) return { ...job, range: { from, to: from + at } };
    }
    return job;
  }

  /** False once the operator has cancelled or changed the plan. */
  #isStillPlanned({ range, from, to }: TransferJob): boolean {
    const target = this.#services.deps.map.current.reshard?.target ?? [];
    return from === undefined || target.some((one) => one.group === to && one.from <= range.from && one.to >= range.to);
  }

  /** Tells the meta group of handovers that the map lacks, and of the end of the plan. Call this on every tick. */
  updateMap(): void {
    const { deps, shards } = this.#services;
    if (this.#isEditInFlight || !this.#hasChangedSince(this.#inputsWhenMapWasCurrent)) return;
    const map = deps.map.current;
    const layout = layoutOf(map);
    const moved = shards.table.claims
      .filter(({ from, to, epoch }) =>
        layout.some((known) => known.epoch < epoch && known.from <= to && known.to >= from),
      )
      .map(({ from, to, group, epoch }) => ({ from, to, group, epoch }));
    const isClean = [...shards.reports.values()].every(({ foreign }) => foreign.length === 0);
    const isTargetReached = map.reshard?.target.every((wanted) => movesTo(wanted, shards.table).length === 0);
    const isComplete = isTargetReached === true && isClean && shards.isEveryShardUp && moved.length === 0;
    if (moved.length === 0 && !isComplete) {
      this.#inputsWhenMapWasCurrent = this.#inputs();
      return;
    }
    this.#isEditInFlight = true;
    // If the edit fails, the map still differs on the next tick.
    deps.proposeEdit(isComplete ? { expected: map.version, reshard: null } : { moved }, () => {
      this.#isEditInFlight = false;
    });
  }
}

/** The ranges of `wanted` that another shard owns. */
function movesTo(wanted: SlotAssignment, table: SlotTable): (TransferJob & { readonly from: GroupId })[] {
  const moves: { range: { from: number; to: number }; from: GroupId; to: GroupId }[] = [];
  for (let slot = wanted.from; slot <= wanted.to; slot += 1) {
    const [owner, last] = [table.claimOf(slot as Slot)?.group, moves.at(-1)];
    if (owner === undefined || owner === wanted.group) continue;
    const extendsLast = last?.from === owner && last.range.to === slot - 1 && slot - last.range.from < MOVE_SLOTS_MAX;
    if (extendsLast) last.range.to = slot;
    else moves.push({ range: { from: slot, to: slot }, from: owner, to: wanted.group });
  }
  return moves;
}
