import type { Marker, RestorePoint } from "sherd/core/archive";
import { type Random, Violation, type World } from "../world/index.ts";
import type { Base, Segment, Timeline } from "./archiver.ts";
import { aroundFlush, aroundPeriod, checkRestored, type SideOf } from "./check.ts";
import type { ClockReadings } from "./clock-readings.ts";
import type { Flush, Ledger } from "./ledger.ts";
import type { Restore, RestoreInput } from "./restore.ts";

export interface AuditDependencies {
  readonly world: World;
  readonly ledger: Ledger;
  /** The run has no other workload. */
  readonly isAlone: boolean;
  readonly clocks: ClockReadings;
  restore(name: string): Restore;
}

/** A replay from an older base takes longer. */
const OLDER_BASE_PROBABILITY = 0.1;
/** About this many markers of a timeline are restored, besides those of the ledger. */
const OTHER_MARKERS = 15;

const isMarkerOf = ({ command, database }: Flush, marker: Marker): boolean =>
  marker.command === command && marker.databases[0] === database;

/** Restores the points of one timeline, each from no more segments than it takes to make the point restorable. */
export class Audit {
  readonly #deps: AuditDependencies;
  readonly #timeline: Timeline;
  readonly #random: Random;

  constructor(deps: AuditDependencies, timeline: Timeline, random: Random) {
    this.#deps = deps;
    this.#timeline = timeline;
    this.#random = random;
  }

  run(): void {
    const { segments, bases } = this.#timeline;
    for (const atMs of this.#drawTimes()) {
      this.#check({ atMs }, atMs, ({ storedMs }) => aroundPeriod(this.#deps.clocks.periodOf(atMs, storedMs)));
    }
    const markers = segments.flatMap((segment) => segment.markers);
    this.#checkListed(markers);
    // Other workloads may flush hundreds of times.
    const isOwn = (marker: Marker): boolean =>
      this.#deps.isAlone || this.#deps.ledger.flushes.some((flush) => isMarkerOf(flush, marker));
    const chosen = markers.filter((marker) => isOwn(marker) || this.#random.chance(OTHER_MARKERS / markers.length));
    for (const marker of chosen) this.#check({ before: marker }, marker.timeMs, (last) => this.#around(marker, last));
    for (const [at, next] of bases.slice(1).entries()) {
      const input = inputOf(this.#timeline, bases[at] as Base, next.lastSegment);
      this.#deps.restore(`the rehearsal up to ${next.fromMs}`).rehearse(input, next.rows);
      this.#deps.world.coverage.count("archive: rehearsed");
    }
  }

  /** Mistakes are most likely at the ends of a span, and among the entries of one batch. */
  #drawTimes(): Set<number> {
    const { segments, bases } = this.#timeline;
    const times = new Set(bases.map(({ fromMs }) => fromMs));
    for (const { state, runs } of segments) {
      times.add(state.restorableToMs);
      if (runs.length > 0) times.add(this.#random.pick(this.#random.pick(runs).timesMs));
    }
    return times;
  }

  /** The flush of a single shard is ordered with the writes of other shards only by the clocks. */
  #around(marker: Marker, { map, storedMs }: Segment): SideOf {
    const flush = this.#deps.ledger.flushes.find((one) => isMarkerOf(one, marker));
    if (flush !== undefined) return aroundFlush(flush);
    if (marker.group !== map.coordinator) return aroundPeriod(this.#deps.clocks.periodOf(marker.timeMs, storedMs));
    // The ledger does not know when another workload has sent its flush.
    const { isAlone, ledger } = this.#deps;
    if (!isAlone && marker.databases.some((database) => !ledger.databases.includes(database))) return () => undefined;
    throw new Violation("the archive lists the flushes", `no client has sent ${JSON.stringify(marker)}`);
  }

  #checkListed(markers: readonly Marker[]): void {
    const [first, last] = [this.#timeline.segments[0], this.#timeline.segments.at(-1)];
    if (first === undefined || last === undefined) return;
    const untilMs = this.#deps.clocks.periodOf(last.state.restorableToMs, last.storedMs).fromMs;
    for (const flush of this.#deps.ledger.flushes) {
      const isListed = markers.some((marker) => isMarkerOf(flush, marker));
      if (isListed ? flush.isRefused : flush.sentMs > first.storedMs && flush.doneMs < untilMs)
        throw new Violation(
          "the archive lists the flushes",
          `${JSON.stringify(flush)} has ${isListed ? "a" : "no"} marker`,
        );
    }
  }

  /** Does nothing if the point is not restorable. */
  #check(point: RestorePoint, timeMs: number, sideOf: (last: Segment) => SideOf): void {
    const { world, ledger } = this.#deps;
    const { segments, bases } = this.#timeline;
    const usable = bases.filter(({ fromMs }) => ("before" in point ? fromMs < timeMs : fromMs <= timeMs));
    const restorableIn = segments.findIndex(({ state }) => state.restorableToMs >= timeMs);
    if (usable.length === 0 || restorableIn < 0) return;
    const base = this.#random.pick(this.#random.chance(OLDER_BASE_PROBABILITY) ? usable : usable.slice(-1));
    const last = Math.max(restorableIn, base.lastSegment);
    const name = `the restore to ${JSON.stringify(point)} from the base of ${base.fromMs}`;
    const restored = this.#deps.restore(name).stateAt(inputOf(this.#timeline, base, last), point);
    world.trace.event(`${name} has ${restored.get(0)?.size} keys`);
    world.coverage.count(`archive: restored ${"before" in point ? "before a marker" : "to a time"}`);
    checkRestored(ledger, restored, sideOf(segments[last] as Segment), name);
  }
}

export function inputOf(timeline: Timeline, { rows, firstSegment }: Base, lastSegment: number): RestoreInput {
  const segments = timeline.segments.slice(firstSegment, lastSegment + 1);
  return { base: rows, map: (segments.at(-1) as Segment).map, runs: segments.flatMap(({ runs }) => runs) };
}
