import type { BaseManifest, SegmentHeader } from "../../core/archive/index.ts";
import { SherdError } from "../../core/base/index.ts";
import type { ObjectStore } from "../objects/index.ts";
import { asDamage } from "./frames.ts";
import { readAhead } from "./read-ahead.ts";
import { firstSegmentOf, Timeline } from "./timeline.ts";

interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

export interface Damage {
  readonly timeline: string;
  /** A sentence that names the object. */
  readonly problem: string;
  /** The times that cannot be restored without the object, including both ends. */
  readonly lost?: Period | undefined;
}

export interface ArchiveCheck {
  objects: number;
  /** The size of the rows and entries, before compression. */
  bytes: number;
  readonly damage: Damage[];
}

interface CheckOptions {
  readonly signal?: AbortSignal;
  onProgress?(objects: number): void;
}

/** Reads every object that a restore may need. An archiver may be running meanwhile. */
export async function checkArchive(objects: ObjectStore, options: CheckOptions = {}): Promise<ArchiveCheck> {
  const result: ArchiveCheck = { objects: 0, bytes: 0, damage: [] };
  for (const timeline of await Timeline.allIn(objects)) await new TimelineCheck(timeline, result, options).run();
  return result;
}

const period = (fromMs: number, toMs: number): Period | undefined => (fromMs <= toMs ? { fromMs, toMs } : undefined);

class TimelineCheck {
  readonly #timeline: Timeline;
  readonly #result: ArchiveCheck;
  readonly #options: CheckOptions;
  /** Each finding is void if retention has removed its segment meanwhile. */
  readonly #findings: (Omit<Damage, "timeline"> & { readonly segment: number })[] = [];
  #bases: readonly BaseManifest[] = [];
  #toMs = 0;

  constructor(timeline: Timeline, result: ArchiveCheck, options: CheckOptions) {
    this.#timeline = timeline;
    this.#result = result;
    this.#options = options;
  }

  async run(): Promise<void> {
    const timeline = this.#timeline;
    this.#bases = await timeline.bases();
    const head = await this.#check(timeline.head(), Number.POSITIVE_INFINITY);
    await this.#check(timeline.start(), Number.POSITIVE_INFINITY);
    const end = await timeline.end();
    const newest = this.#bases.at(-1);
    this.#toMs = Math.max(head?.restorableToMs ?? 0, end.header?.state.restorableToMs ?? 0, newest?.fromMs ?? 0);
    for (const base of this.#bases) await this.#checkRows(base);
    await this.#checkLog(await this.#firstNeeded(), Math.max(end.number, newest?.lastSegment ?? 0));
    const first = await this.#firstNeeded();
    for (const { segment, ...found } of this.#findings)
      if (segment >= first) this.#result.damage.push({ timeline: String(timeline.number), ...found });
  }

  async #firstNeeded(): Promise<number> {
    const timeline = this.#timeline;
    const start = await timeline.start().catch(asDamage);
    if (!(start instanceof SherdError) && (await timeline.end()).number > 0) return start;
    return Math.min(...(await timeline.idsWithManifest()).map(firstSegmentOf));
  }

  async #checkRows(base: BaseManifest): Promise<void> {
    const read = async (chunks: AsyncIterable<Uint8Array>): Promise<void> => {
      for await (const chunk of chunks) {
        this.#options.signal?.throwIfAborted();
        this.#result.bytes += chunk.length;
      }
    };
    const lost = this.#untilNextBase(base.fromMs, base.firstSegment);
    for (const group of base.groups)
      await this.#check(read(this.#timeline.chunks(base.id, group)), base.firstSegment, lost);
  }

  async #checkLog(first: number, last: number): Promise<void> {
    const timeline = this.#timeline;
    let previous: SegmentHeader | undefined;
    const read = async (number: number) => ({ number, segment: await timeline.segment(number).catch(asDamage) });
    const segments = readAhead(first, last, read, ({ segment }) => ("runs" in segment ? segment.runs.length : 0));
    for await (const { number, segment } of segments) {
      const inChain = async (): Promise<SegmentHeader> => {
        if (segment instanceof SherdError) throw segment;
        if (previous?.number === number - 1) timeline.mustFollow(segment.header, previous.id);
        this.#result.bytes += segment.runs.length;
        return segment.header;
      };
      const header = await this.#check(inChain(), number, this.#needing(number, previous));
      if (header === undefined) continue;
      previous = header;
      await this.#checkCopies(header, number === last);
    }
  }

  /** The copies from the last segment may not have been written yet. */
  async #checkCopies({ number, markers, base }: SegmentHeader, isLast: boolean): Promise<void> {
    const timeline = this.#timeline;
    if (markers.length > 0 && !isLast) await this.#check(timeline.markers(number), number);
    if (base === undefined || (isLast && !(await timeline.idsWithManifest()).includes(base.id))) return;
    const hasEarlier = this.#bases.some(({ firstSegment }) => firstSegment < base.firstSegment);
    await this.#check(
      timeline.manifest(base.id),
      base.firstSegment,
      hasEarlier ? undefined : this.#untilNextBase(base.fromMs, number),
    );
  }

  /** Returns the times whose replay reads the segment. `previous` is the last intact one before it. */
  #needing(segment: number, previous: SegmentHeader | undefined): Period | undefined {
    const [oldest, base] = [this.#bases[0], this.#bases.findLast(({ firstSegment }) => firstSegment <= segment)];
    if (oldest === undefined || base === undefined) return undefined;
    const afterPreviousMs = Math.max(oldest.fromMs, (previous?.state.restorableToMs ?? 0) + 1);
    return this.#untilNextBase(
      segment <= base.lastSegment ? Math.min(base.fromMs, afterPreviousMs) : afterPreviousMs,
      segment,
    );
  }

  #untilNextBase(fromMs: number, segment: number): Period | undefined {
    const next = this.#bases.find(({ firstSegment }) => firstSegment > segment);
    return period(fromMs, next === undefined ? this.#toMs : next.fromMs - 1);
  }

  async #check<Value>(read: Promise<Value>, segment: number, lost?: Period): Promise<Value | undefined> {
    const found = await read.catch(asDamage);
    this.#options.signal?.throwIfAborted();
    this.#result.objects += 1;
    this.#options.onProgress?.(this.#result.objects);
    if (!(found instanceof SherdError)) return found;
    this.#findings.push({ segment, problem: found.detail, lost });
    return undefined;
  }
}
