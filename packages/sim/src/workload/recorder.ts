import { hashSlotOf, type Slot } from "sherd/core/base";
import {
  Histories,
  isRead,
  type Operation,
  type Outcome,
  type PlannedOperation,
  type StaleRead,
  StreamHistory,
  type Survey,
} from "../checkers/index.ts";
import type { World } from "../world/index.ts";

/** Records the operations of all clients, by key. */
export class Recorder {
  readonly #world: World;
  readonly #histories: Histories;
  readonly #stale: Map<string, StaleRead[]> = new Map();
  readonly surveys: Survey[] = [];
  /** The history of the one stream that is checked. */
  readonly stream: StreamHistory = new StreamHistory();
  readonly #keyWaitsMs: Map<Slot, number> = new Map();
  #unrecorded = 0;

  constructor(world: World) {
    this.#world = world;
    this.#histories = new Histories(
      () => world.nowMs,
      () => world.moment(),
    );
  }

  get operations(): number {
    return this.#histories.operations + this.#unrecorded;
  }

  get open(): ReadonlySet<Operation> {
    return this.#histories.open;
  }

  get keys(): string[] {
    return this.#histories.keys.toSorted();
  }

  staleReadsOf(key: string): readonly StaleRead[] {
    return this.#stale.get(key) ?? [];
  }

  of(key: string): readonly Operation[] {
    return this.#histories.of(key);
  }

  begin(client: string, key: string, planned: PlannedOperation, behind?: readonly Operation[]): Operation {
    return this.#histories.begin(client, key, planned, behind);
  }

  beginFlush(client: string): Operation {
    return this.#histories.beginFlush(client);
  }

  end(operation: Operation, outcome: Exclude<Outcome, "open">): void {
    this.#histories.end(operation, outcome);
    this.#world.coverage.count(`${operation.kind} ${outcome}`);
    if (operation.kind === "exec" && outcome === "done" && operation.result === 0)
      this.#world.coverage.count("exec null");
    if (outcome === "done" && isRead(operation)) this.#world.trace.mix(String(operation.result).length);
  }

  /** Counts commands that have no model. They are not recorded. */
  countUnrecorded(commands: number): void {
    this.#unrecorded += commands;
    this.#world.coverage.count("commands without a model", commands);
  }

  /**
   * Records that a node asked the leader to notify it, for a blocked client, when a key of this slot has an element.
   */
  addKeyWait(slot: Slot): void {
    this.#keyWaitsMs.set(hashSlotOf(slot), this.#world.nowMs);
  }

  /** Returns the time of the last `addKeyWait` for the slot, or 0. */
  keyWaitMs(slot: Slot): number {
    return this.#keyWaitsMs.get(slot) ?? 0;
  }

  addSurvey(survey: Survey): void {
    this.surveys.push(survey);
    this.#world.coverage.count(typeof survey.seen === "number" ? "dbsize done" : "scan done");
  }

  addStale(read: StaleRead): void {
    const reads = this.#stale.get(read.key);
    if (reads === undefined) this.#stale.set(read.key, [read]);
    else reads.push(read);
    this.#world.coverage.count("get READONLY");
  }
}
