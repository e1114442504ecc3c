import type { GroupId } from "../../base/index.ts";
import { GroupEvents, type GroupEventsDependencies } from "./group-events.ts";

const SAMPLE_INTERVAL_MS = 500;
/** A sample stands for at most this long, so that one pause of the process neither begins nor ends a stall. */
const SAMPLE_MS_MAX = 1_000;
/** A group is stalled when it has had overdue requests for this long in total. An election takes less. */
const STALLED_AFTER_MS = 5_000;
/** A group starts afresh after this long without an overdue request. That bridges the pauses of a client that retries. */
const CLEARED_AFTER_MS = 10_000;

/** Finds the groups whose requests keep waiting, whatever the cause, and records when that begins and ends. */
export class StallMonitor {
  readonly #overdueGroups: (nowMs: number) => ReadonlySet<GroupId>;
  readonly #began: GroupEvents;
  readonly #ended: GroupEvents;
  readonly #suspects: Map<GroupId, { overdueMs: number; quietMs: number }> = new Map();
  #sampledMs = Number.NEGATIVE_INFINITY;

  constructor(deps: GroupEventsDependencies, overdueGroups: (nowMs: number) => ReadonlySet<GroupId>) {
    this.#overdueGroups = overdueGroups;
    this.#began = new GroupEvents(
      deps,
      "requests-stalled",
      (groups) => `requests to ${groups} keep waiting or timing out`,
    );
    this.#ended = new GroupEvents(deps, "stall-ended", (groups) => `requests to ${groups} no longer wait`);
  }

  get stalledGroups(): GroupId[] {
    return [...this.#suspects]
      .filter(([, { overdueMs }]) => overdueMs >= STALLED_AFTER_MS)
      .map(([group]) => group)
      .sort((left, right) => left - right);
  }

  tick(nowMs: number): void {
    if (nowMs - this.#sampledMs < SAMPLE_INTERVAL_MS) return;
    this.#sample(this.#overdueGroups(nowMs), Math.min(nowMs - this.#sampledMs, SAMPLE_MS_MAX));
    this.#sampledMs = nowMs;
    this.#ended.tick(nowMs);
    this.#began.tick(nowMs);
  }

  #sample(overdue: ReadonlySet<GroupId>, elapsedMs: number): void {
    for (const group of overdue) {
      const beforeMs = this.#suspects.get(group)?.overdueMs ?? 0;
      const overdueMs = beforeMs + elapsedMs;
      this.#suspects.set(group, { overdueMs, quietMs: 0 });
      if (beforeMs < STALLED_AFTER_MS && overdueMs >= STALLED_AFTER_MS) this.#began.add(group);
    }
    for (const [group, suspect] of this.#suspects) {
      if (!overdue.has(group)) suspect.quietMs += elapsedMs;
      if (suspect.quietMs < CLEARED_AFTER_MS) continue;
      this.#suspects.delete(group);
      if (suspect.overdueMs >= STALLED_AFTER_MS) this.#ended.add(group);
    }
  }
}
