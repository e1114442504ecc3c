import { type GroupId, SLOT_COUNT } from "../../base/index.ts";
import type { ResultReader } from "../../execution/state-machine/index.ts";
import { HitCursor, type Window } from "./merge.ts";

/** One attempt of a search: what it has asked each shard for, and what they have replied. */
export class Round {
  readonly id: string;
  /** `NodeApi.ownerChanges` at the start. */
  readonly ownerChanges: number;
  /** The shards that have not given a result yet, with the hits whose fields are wanted. */
  readonly pending: Map<GroupId, Window> = new Map();
  /** For each shard that is building the index, the share of its keys that it has indexed. */
  readonly building: Map<GroupId, number> = new Map();
  /** The results of the shards that have slots. */
  readonly results: Map<GroupId, HitCursor> = new Map();
  /** The results are complete, and are being merged. */
  isMerging = false;
  #slotCount = 0;

  constructor(id: string, ownerChanges: number) {
    this.id = id;
    this.ownerChanges = ownerChanges;
  }

  /** Records that a shard is done. `result` is undefined if it contributes nothing. */
  settle(group: GroupId, result: ResultReader | undefined): void {
    const { from } = this.pending.get(group) as Window;
    this.pending.delete(group);
    this.building.delete(group);
    if (result === undefined) return;
    this.results.set(group, new HitCursor(result, from));
    for (const range of result.slots) this.#slotCount += range.to - range.from + 1;
  }

  /** A conflict means that slots have moved, or the index has been replaced, between the reads of two shards. */
  get coverage(): "partial" | "complete" | "conflict" {
    if (this.#slotCount < SLOT_COUNT) return "partial";
    const results = Array.from(this.results.values(), ({ result }) => result);
    if (results.some(({ schemaChecksum }) => schemaChecksum !== results[0]?.schemaChecksum)) return "conflict";
    const ranges = results.flatMap(({ slots }) => slots).sort((one, other) => one.from - other.from);
    return ranges.every(({ from }, at) => from === (ranges[at - 1]?.to ?? -1) + 1) ? "complete" : "conflict";
  }

  sumOf(field: "total" | "hitCount"): number {
    let sum = 0;
    for (const { result } of this.results.values()) sum += result[field];
    return sum;
  }
}
