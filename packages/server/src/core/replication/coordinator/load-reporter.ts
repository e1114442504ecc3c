import { type GroupId, hashSlotOf, type Slot } from "../../base/index.ts";
import type { RequestResult } from "../../execution/cross-shard/index.ts";
import { encodeSlotLoads, SLOT_LOAD, type SlotLoadReport } from "../../execution/state-machine/index.ts";
import { CommandCounter } from "../replica/index.ts";
import type { QueuedRequest } from "./request-queue.ts";
import type { CoordinatorDependencies } from "./types.ts";

/** The rates that are derived from the counts cover several seconds. */
const REPORT_INTERVAL_MS = 1_000;

type Counts = { -readonly [Field in keyof SlotLoadReport]: SlotLoadReport[Field] };

/**
 * Tells the shards' leaders which commands the coordinator has run on their slots, because they see only the effects. A
 * report that fails is not repeated, since a new leader begins its counts again anyway.
 */
export class LoadReporter {
  readonly #deps: CoordinatorDependencies;
  readonly #unreported: Map<Slot, Counts> = new Map();
  readonly #counter: CommandCounter;
  #dueMs = 0;

  constructor(deps: CoordinatorDependencies) {
    this.#deps = deps;
    this.#counter = new CommandCounter({
      addCommand: (slot, bytes, args) => {
        const counts = this.#countsOf(slot);
        counts.commands += 1;
        counts.bytesIn += bytes;
        deps.statistics?.().slotLoad.countKey(slot, args);
      },
      addReply: (slot, bytes) => {
        this.#countsOf(slot).bytesOut += bytes;
      },
    });
  }

  /** `queued.request` may be a later copy with another command, such as the write that an earlier refusal stands for. */
  count(queued: QueuedRequest, { reply, keyHits = 0, keyMisses = 0 }: RequestResult): void {
    this.#counter.countRequest(queued, queued.args);
    this.#counter.countReply(queued, reply);
    const counts = this.#deps.statistics?.().keyspaceCounts;
    if (counts === undefined) return;
    counts.hits += keyHits;
    counts.misses += keyMisses;
  }

  tick(): void {
    if (this.#unreported.size === 0) return;
    const { env, map } = this.#deps;
    if (env.monotonicMs() < this.#dueMs) return;
    this.#dueMs = env.monotonicMs() + REPORT_INTERVAL_MS;
    const reports = new Map<GroupId, [Counts, ...Counts[]]>();
    for (const counts of this.#unreported.values()) {
      const group = map.shardOf(counts.slot);
      if (group === undefined) continue;
      const report = reports.get(group);
      if (report === undefined) reports.set(group, [counts]);
      else report.push(counts);
    }
    this.#unreported.clear();
    for (const [shard, report] of reports) {
      const [{ slot }, args] = [report[0], [encodeSlotLoads(report)]];
      const request = { spec: SLOT_LOAD, args, slot, shard, redirect: false, allowStale: false, complete() {} };
      this.#deps.requests().route(shard, request, args);
    }
  }

  #countsOf(commandSlot: Slot): Counts {
    const slot = hashSlotOf(commandSlot);
    let counts = this.#unreported.get(slot);
    if (counts === undefined) {
      counts = { slot, commands: 0, bytesIn: 0, bytesOut: 0 };
      this.#unreported.set(slot, counts);
    }
    return counts;
  }
}
