import type { World } from "../world/index.ts";
import type { CauseKind } from "./kinds.ts";
import type { Place } from "./place.ts";
import { FaultRecord, keyOf } from "./record.ts";

/** The ends of a recorded period lie at most this far outside the real one. */
const SAMPLE_MS = 10;

export type Report = (kind: CauseKind, place: Place) => void;

/**
 * Reports all that is wrong now, or has been wrong since the last call. It must only read: even a look at a process's
 * clock changes the run.
 */
export type Source = (report: Report) => void;

/** Fills a record by sampling the state of a simulation, so that no fault has to record itself. */
export class Observer {
  readonly record: FaultRecord = new FaultRecord(() => this.#sample());
  readonly #world: World;
  readonly #sources: Source[] = [];
  #lasting: Map<string, readonly [CauseKind, Place]> = new Map();
  #sampledMs: number;

  constructor(world: World) {
    this.#world = world;
    this.#sampledMs = world.nowMs;
    world.observe(SAMPLE_MS, () => this.#sample());
  }

  watch(source: Source): void {
    this.#sources.push(source);
  }

  #sample(): void {
    const found = new Map<string, readonly [CauseKind, Place]>();
    const report: Report = (kind, place) => void found.set(keyOf(kind, place), [kind, place]);
    for (const source of this.#sources) source(report);
    // Any later event would have been preceded by another sample.
    const changedByMs = Math.min(this.#world.nowMs, this.#sampledMs + SAMPLE_MS);
    for (const [key, cause] of this.#lasting) if (!found.has(key)) this.record.end(...cause, changedByMs);
    for (const [key, cause] of found) if (!this.#lasting.has(key)) this.record.add(...cause, this.#sampledMs);
    this.#lasting = found;
    this.#sampledMs = this.#world.nowMs;
  }
}
