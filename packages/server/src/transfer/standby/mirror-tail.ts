import { type BaseManifest, doubtsAbout, type SegmentHeader } from "../../core/archive/index.ts";
import { SherdError } from "../../core/base/index.ts";
import type { ClusterMap } from "../../core/replication/cluster/index.ts";
import { asDamage } from "../archive/frames.ts";
import { readAhead } from "../archive/read-ahead.ts";
import { type Head, type Segment, Timeline } from "../archive/timeline.ts";
import { RELOAD_STANDBY } from "../replay/index.ts";
import { LastingFailure } from "./changes/index.ts";

/** The head is read at most this often, and the listings of timelines and doubts at most this often. */
const HEAD_EVERY_MS = 500;
const LISTINGS_EVERY_MS = 5_000;

/** The archive does not lead on from a position. */
export class CannotContinue extends SherdError {
  /** A clause that follows "because". */
  readonly reason: string;

  constructor(reason: string) {
    super("SHERD_NOT_RESTORABLE", `The standby cannot continue, because ${reason}.`, {
      advice: "The target keeps its data.",
      lastResort: RELOAD_STANDBY,
    });
    this.reason = reason;
  }
}

export const cannotContinue = (reason: string): SherdError => new CannotContinue(reason);

/** Reads the segments of a timeline that is still being written. Any call may be repeated after an error. */
export class TimelineTail {
  readonly timeline: Timeline;
  /** The highest segment that has been read. At first it is the one before the base's log. */
  last: Pick<SegmentHeader, "number" | "id">;
  head: Head | undefined;
  /** Why one of the bases may have wrong values. */
  doubt: string | undefined;
  readonly bases: readonly BaseManifest[];
  /** The segments up to this one are known to have been written. */
  #written: number;
  #nextTimeline: number | undefined;
  #ahead: { next: number; readonly last: number; readonly segments: AsyncGenerator<Segment> } | undefined;
  #headAtMs: number = Number.NEGATIVE_INFINITY;
  #listedAtMs: number = Number.NEGATIVE_INFINITY;

  /** The log begins with that of the first base. The others are only watched for doubts. */
  constructor(timeline: Timeline, bases: readonly [BaseManifest, ...BaseManifest[]], written: number) {
    this.timeline = timeline;
    this.last = { number: bases[0].firstSegment - 1, id: bases[0].previousId };
    this.bases = bases;
    this.#written = written;
  }

  /** Returns undefined if the segment has not been written yet, and the error if it will never be readable. */
  async read(number: number): Promise<Segment | SherdError | undefined> {
    // What this finds was written before the segment is looked for, so a segment that is then missing is lost.
    await this.#refresh();
    const segment = await this.#fetch(number).catch(asDamage);
    if (segment instanceof SherdError) return this.#explain(number, segment);
    if (segment === undefined) {
      if (this.#nextTimeline === undefined) return undefined;
      return cannotContinue(
        `timeline ${this.timeline.number} of the archive has ended, and timeline ${this.#nextTimeline} does not continue its log`,
      );
    }
    if (number <= this.last.number) return segment;
    this.timeline.mustFollow(segment.header, this.last.id);
    this.last = { number, id: segment.header.id };
    this.#written = Math.max(this.#written, number);
    return segment;
  }

  async #fetch(number: number): Promise<Segment | undefined> {
    const { timeline } = this;
    if (number > this.#written) return timeline.findSegment(number);
    if (number <= this.last.number) return timeline.segment(number);
    const [earlier, last] = [this.#ahead, this.#written];
    const read = (one: number): Promise<Segment> => timeline.segment(one);
    const ahead =
      earlier?.next === number && number <= earlier.last
        ? earlier
        : { next: number, last, segments: readAhead(number, last, read, ({ runs }) => runs.length) };
    // An error ends the generator.
    this.#ahead = undefined;
    const segment = (await ahead.segments.next()).value as Segment;
    this.#ahead = { ...ahead, next: number + 1 };
    return segment;
  }

  async #explain(number: number, damage: SherdError): Promise<SherdError> {
    if (number < (await this.timeline.start()))
      return cannotContinue(`the archive's retention has removed segment ${number}, which it needs next`);
    const advice = "Put the object back. If it is lost, run the archiver with --new-base.";
    return new LastingFailure("SHERD_BACKUP_CORRUPT", damage.detail, { advice, lastResort: RELOAD_STANDBY });
  }

  async #refresh(): Promise<void> {
    const { timeline } = this;
    if (performance.now() - this.#listedAtMs >= LISTINGS_EVERY_MS) {
      this.#nextTimeline = (await Timeline.allIn(timeline.objects)).find(
        ({ number }) => number > timeline.number,
      )?.number;
      const marked = await timeline.idsWithDoubts();
      for (const base of this.bases.filter(({ id }) => marked.includes(id)))
        this.doubt ??= (await timeline.doubts(base))[0]?.reason;
      this.#listedAtMs = performance.now();
    }
    if (performance.now() - this.#headAtMs < HEAD_EVERY_MS) return;
    // The archiver soon replaces a corrupt head, and until then only the time stands still.
    const head = await timeline.head().catch(asDamage);
    if (!(head instanceof SherdError)) this.head = head;
    this.#written = Math.max(this.#written, this.head?.number ?? 0);
    this.#headAtMs = performance.now();
  }

  /** The archiver may have stored no mark, so the map of each segment after a base counts too. */
  review(number: number, map: ClusterMap): void {
    for (const base of this.bases) if (number >= base.lastSegment) this.doubt ??= doubtsAbout(base, map)[0]?.reason;
  }
}
