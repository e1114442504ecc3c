import {
  Mirror,
  type MirrorGoal,
  type MirrorPoint,
  MirrorView,
  type RoundChanges,
  type WriteTimes,
} from "sherd/core/archive";
import { type Random, Violation } from "../world/index.ts";
import type { Base, Segment, Timeline } from "./archiver.ts";
import { type AuditDependencies, inputOf } from "./audit.ts";
import { aroundPeriod, checkRestored } from "./check.ts";
import type { Transfer } from "./ledger.ts";
import type { Restore } from "./restore.ts";
import { EQUALS_MIRROR, EQUALS_SOURCE, FEED_CONVERGES, FEED_TIMES, StandbyTarget } from "./standby-target.ts";

/** A base that was copied while no client wrote, and the segment that has made it restorable. */
export interface Drain {
  readonly base: Base;
  readonly segment: Segment;
}

const KEYS_MAX = [1, 1, 8, 5_000] as const;
const LOG_BYTES_MAX = [300, 1_000_000, 1_000_000] as const;
const UNAPPLIED_BYTES_MAX = [0, 4_000, 1_000_000] as const;
/** The first applies to each round, and the second to each segment. */
const LOST_MIRROR_PROBABILITY = 0.08;
const PAUSE_PROBABILITY = 0.5;
/** A consumer has applied this many lines of the round that is lost. */
const APPLIED_LINES = [1, 2, 5, 1_000] as const;

/**
 * Follows one timeline as `sherd restore --follow` does, and as `sherd changes` does for a consumer. It sees the
 * segments one by one, as they were stored.
 */
export class Standby {
  readonly #deps: AuditDependencies;
  readonly #timeline: Timeline;
  readonly #random: Random;
  readonly #scratch: Restore;
  #mirror: Mirror;
  #lastSegment: number;
  #target: StandbyTarget | undefined;
  #consumer: StandbyTarget = new StandbyTarget();
  readonly #transfers: ReadonlyMap<string, Transfer>;
  #checkpoint: MirrorPoint | undefined;

  /** The timeline must have a base. */
  constructor(deps: AuditDependencies, timeline: Timeline, random: Random) {
    this.#deps = deps;
    this.#timeline = timeline;
    this.#random = random;
    this.#transfers = new Map(deps.ledger.transfers.flatMap((one) => one.postings.map(({ key }) => [key, one])));
    this.#scratch = deps.restore("the standby");
    this.#mirror = this.#open(timeline.bases[0] as Base);
    this.#lastSegment = (timeline.bases[0] as Base).lastSegment;
  }

  run(drains: readonly Drain[]): void {
    for (; this.#lastSegment < this.#timeline.segments.length; this.#lastSegment += 1) {
      const drain = drains.find(({ segment }) => segment === this.#segment);
      if (drain === undefined && this.#random.chance(PAUSE_PROBABILITY)) continue;
      this.#scratch.mustSucceed(() => {
        this.#follow();
        if (drain !== undefined) this.#checkDrained(drain);
      });
    }
  }

  get #segment(): Segment {
    return this.#timeline.segments[this.#lastSegment] as Segment;
  }

  get #name(): string {
    return `the standby at ${JSON.stringify(this.#checkpoint)}`;
  }

  #follow(): void {
    const [random, scratch] = [this.#random, this.#scratch];
    if (this.#target === undefined) {
      if (!this.#feed({ toMs: (this.#timeline.bases[0] as Base).fromMs })) return;
      const view = scratch.complete(this.#mirror.pin());
      this.#target = scratch.complete(StandbyTarget.load(view));
      this.#consumer = scratch.complete(StandbyTarget.load(view));
      this.#commit(this.#target);
    }
    for (let isFull = true; isFull; ) {
      isFull = this.#feed({ limits: { keysMax: random.pick(KEYS_MAX), logBytesMax: random.pick(LOG_BYTES_MAX) } });
      if (!this.#mirror.isWhole) return;
      if (random.chance(LOST_MIRROR_PROBABILITY)) {
        this.#consume(scratch.complete(this.#mirror.endRound()), random.pick(APPLIED_LINES));
        this.#rebuild(this.#target, this.#checkpoint as MirrorPoint);
        isFull = true;
      }
      const round = scratch.complete(this.#mirror.endRound());
      scratch.complete(this.#target.apply(round, (what) => this.#count(what)));
      this.#commit(this.#target);
      if (!isFull) this.#compare(this.#target, round.after, EQUALS_MIRROR);
      this.#consume(round, Number.POSITIVE_INFINITY);
      // Until the mirror has passed a lost round, the consumer may have some of its changes.
      if (!isFull) this.#consumer.mustEqual(this.#target, FEED_CONVERGES, this.#name);
    }
  }

  #consume(round: RoundChanges, lines: number): void {
    this.#scratch.complete(this.#consumer.consume(round, lines, (key, times) => this.#checkTimes(key, times)));
  }

  /** The key of a posting is written only once. */
  #checkTimes(key: string, { afterMs, lastMs }: WriteTimes): void {
    const transfer = this.#transfers.get(key);
    if (transfer === undefined) return;
    const sideAt = (timeMs: number) =>
      aroundPeriod(this.#deps.clocks.periodOf(timeMs, this.#segment.storedMs))(transfer);
    if (sideAt(afterMs) === "before" || sideAt(lastMs) === "after")
      throw new Violation(FEED_TIMES, `${key} is given ${afterMs} to ${lastMs}, for ${JSON.stringify(transfer)}`);
  }

  /** The follower has died with a round in progress. */
  #rebuild(target: StandbyTarget, checkpoint: MirrorPoint): void {
    const bases = this.#timeline.bases.filter(
      ({ fromMs, lastSegment }) => fromMs <= checkpoint.timeMs && lastSegment <= this.#lastSegment,
    );
    this.#mirror = this.#open(this.#random.pick(bases.slice(-2)));
    this.#reach(checkpoint);
    this.#compare(target, this.#scratch.complete(this.#mirror.pin()), "a rebuilt mirror equals the target");
    this.#count("rebuilt its mirror");
  }

  #reach(point: MirrorPoint): void {
    if (!this.#feed({ point }))
      throw new Violation("a rebuilt mirror equals the target", `${this.#name} needs more segments`);
  }

  #commit(target: StandbyTarget): void {
    const { ledger, clocks } = this.#deps;
    const { storedMs } = this.#segment;
    this.#checkpoint = this.#mirror.point;
    const { fromMs } = clocks.periodOf(this.#checkpoint.timeMs, storedMs);
    checkRestored(ledger, target.numbers, aroundPeriod({ fromMs, toMs: storedMs }), this.#name);
    this.#count("round");
  }

  #checkDrained({ base }: Drain): void {
    if (this.#target === undefined || (this.#checkpoint as MirrorPoint).timeMs < base.fromMs)
      throw new Violation("a standby catches up", `${this.#name} has not reached ${base.fromMs}`);
    const input = inputOf(this.#timeline, base, this.#lastSegment);
    // Keys go on expiring after the base, although no client writes.
    const { store, shards } = this.#scratch.replayTo(input, { atMs: (this.#checkpoint as MirrorPoint).timeMs });
    this.#compare(this.#target, this.#scratch.complete(MirrorView.pin(store, shards)), EQUALS_SOURCE);
    this.#count("drained");
  }

  #compare(target: StandbyTarget, view: MirrorView, invariant: string): void {
    target.mustEqual(this.#scratch.complete(StandbyTarget.load(view)), invariant, this.#name);
  }

  #open({ rows, firstSegment, lastSegment }: Base): Mirror {
    const replay = this.#scratch.load((this.#timeline.segments[lastSegment] as Segment).map, rows);
    return new Mirror(replay, firstSegment, this.#random.pick(UNAPPLIED_BYTES_MAX));
  }

  /** Returns whether the mirror has reached the goal. */
  #feed(goal: MirrorGoal): boolean {
    for (;;) {
      const number = this.#scratch.complete(this.#mirror.advance(goal));
      if (number === undefined || number > this.#lastSegment) return number === undefined;
      this.#mirror.add({ ...(this.#timeline.segments[number] as Segment), number });
    }
  }

  #count(what: string): void {
    this.#deps.world.coverage.count(`standby: ${what}`);
  }
}
