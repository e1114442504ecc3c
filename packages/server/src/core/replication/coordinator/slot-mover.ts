import { coverageProbe, type Slot } from "../../base/index.ts";
import { decodeSlotStats, encodeLastSlot, SLOT_STATS } from "../../execution/state-machine/index.ts";
import { MOVE_LIMITS } from "../replica/index.ts";
import type { BatchLoopServices } from "./batch-loop-services.ts";
import { ChangeDetector } from "./change-detector.ts";
import type { RateLimit, TransferJob } from "./chunk-copier.ts";
import { IndexPacer } from "./index-pacer.ts";
import type { MapUpdater } from "./map-updater.ts";
import { SlotTransfer } from "./slot-transfer.ts";
import type { Task } from "./tasks.ts";

/** The delay after a failed transfer. */
const RETRY_MS = 500;

/**
 * Moves slots, one range at a time, until they match the target layout in the cluster map (docs/inside/resharding.md).
 * It is a reconciliation loop that stores no state: the shards report which slots they own and which rows a move has
 * left behind, so the next coordinator simply continues.
 */
export class SlotMover {
  /** The transfer that is running. */
  transfer: SlotTransfer | undefined;
  readonly #services: BatchLoopServices;
  readonly #mapUpdater: MapUpdater;
  readonly #rateLimit: RateLimit = { nextChunkMs: 0 };

  constructor(services: BatchLoopServices, mapUpdater: MapUpdater) {
    this.#services = services;
    this.#mapUpdater = mapUpdater;
  }

  *run(): Task<never> {
    const { deps, shards, mutex } = this.#services;
    const changes = new ChangeDetector(this.#services);
    const pacer = new IndexPacer(this.#services);
    let build: Task<void> | undefined;
    for (;;) {
      yield () => changes.hasChanged;
      const map = deps.map.current;
      yield* mutex.run(shards.refresh());
      // A map that has arrived during the wait may have a new shard, which only another `refresh` contacts.
      if (map === deps.map.current) changes.markSeen();
      this.#mapUpdater.update();
      if (build !== undefined) {
        yield* build;
        build = undefined;
        changes.markChanged();
        continue;
      }
      const job = this.#nextJob();
      if (job === undefined) {
        pacer.reset();
        continue;
      }
      const keysMax = pacer.keysMaxOf(job);
      const { shortened, isFull } = yield* this.#shorten(job, keysMax);
      this.transfer = new SlotTransfer(this.#services, shortened, this.#rateLimit, () =>
        this.#isStillPlanned(shortened),
      );
      const isDone = yield* this.transfer.run();
      this.transfer = undefined;
      changes.markChanged();
      // The wait begins when the map shows the handover.
      if (isDone && keysMax !== undefined) build = pacer.awaitBuild(shortened, keysMax, isFull);
      if (isDone) continue;
      coverageProbe("move: transfer failed");
      this.#services.counts.failedTransfers += 1;
      const untilMs = deps.env.monotonicMs() + RETRY_MS;
      yield () => deps.env.monotonicMs() >= untilMs;
    }
  }

  /** Cleanups come before moves. Jobs that need a shard that is down are skipped. */
  #nextJob(): TransferJob | undefined {
    const { deps, shards } = this.#services;
    for (const [group, { foreign }] of shards.reports) {
      if (foreign[0] !== undefined && !shards.isDown(group)) return { range: foreign[0], from: undefined, to: group };
    }
    const moves = (deps.map.current.reshard?.target ?? []).flatMap((wanted) => shards.table.movesTo(wanted));
    return moves.find(({ from, to }) => !shards.isDown(from) && !shards.isDown(to));
  }

  /**
   * Shortens the range of a move to about `rangeBytes` or `keysMax`. If the source does not report its sizes, the whole range moves.
   * `isFull` says that the range has reached `keysMax`.
   */
  *#shorten(job: TransferJob, keysMax = Number.POSITIVE_INFINITY): Task<{ shortened: TransferJob; isFull: boolean }> {
    const { deps, shards } = this.#services;
    const { from, to } = job.range;
    const whole = { shortened: job, isFull: false };
    if (job.from === undefined || from === to) return whole;
    const message = { group: job.from, spec: SLOT_STATS, slot: from as Slot, args: [encodeLastSlot(to)] };
    const stats = yield* shards.sendOutsideBatch(message);
    if (stats === undefined) return whole;
    let bytesLeft = (deps.moveLimits ?? MOVE_LIMITS).rangeBytes;
    let keysLeft = keysMax;
    for (const [at, { diskBytes, keys }] of decodeSlotStats(stats).entries()) {
      bytesLeft -= diskBytes;
      keysLeft -= keys;
      if (bytesLeft <= 0 || keysLeft <= 0)
        return { shortened: { ...job, range: { from, to: from + at } }, isFull: keysLeft <= 0 };
    }
    return whole;
  }

  /** Returns false if the operator has cancelled the move, or has changed the target layout. */
  #isStillPlanned({ range, from, to }: TransferJob): boolean {
    const target = this.#services.deps.map.current.reshard?.target ?? [];
    return from === undefined || target.some((one) => one.group === to && one.from <= range.from && one.to >= range.to);
  }
}
