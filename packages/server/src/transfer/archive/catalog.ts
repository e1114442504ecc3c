import {
  type BaseManifest,
  type ClusterIdentity,
  type LogRun,
  type Marker,
  type RestorePoint,
  readRuns,
  type SegmentHeader,
} from "../../core/archive/index.ts";
import { SherdError } from "../../core/base/index.ts";
import type { ObjectStore } from "../objects/index.ts";
import { doubtfulSpansOf } from "./doubtful-spans.ts";
import { asDamage } from "./frames.ts";
import { readAhead } from "./read-ahead.ts";
import { Timeline } from "./timeline.ts";
import type { GroupRows, ReplayInput, Span } from "./types.ts";

/** A span lists at most this many markers, the newest ones. */
const MARKERS_MAX = 10_000;

/** Two consecutive bases, and the log between them. */
export interface BasePair {
  readonly timeline: string;
  readonly fromMs: number;
  readonly toMs: number;
  open(): Promise<{ input: Omit<ReplayInput, "point">; next: readonly GroupRows[] }>;
}

interface Contents {
  readonly timeline: Timeline;
  readonly bases: readonly BaseManifest[];
  readonly last: SegmentHeader;
}

/** What an archive could restore when it was opened. It reads few segments, so only `checkArchive` finds all damage. */
export class Catalog {
  /** Whether no archiver has written to the store. */
  readonly isEmpty: boolean;
  /** Set if writes after the last span were archived. It says why they cannot be restored. */
  readonly whyNotLater: string | undefined;
  readonly #contents: readonly Contents[];

  private constructor(contents: readonly Contents[], isEmpty: boolean, whyNotLater: string | undefined) {
    this.#contents = contents;
    this.isEmpty = isEmpty;
    this.whyNotLater = whyNotLater;
  }

  static async open(objects: ObjectStore): Promise<Catalog> {
    const timelines = await Timeline.allIn(objects);
    const contents: Contents[] = [];
    let whyNotLater: string | undefined;
    for (const timeline of timelines) {
      const bases = await timeline.bases();
      const { number, header: last } = await timeline.end();
      if (number > (last?.number ?? 0))
        whyNotLater = `${objects.locationOf(timeline.segmentName(number))} is missing or corrupt`;
      else if (last !== undefined)
        whyNotLater = bases.length === 0 ? `timeline ${timeline.number} has no usable base` : undefined;
      if (last !== undefined)
        contents.push({ timeline, last, bases: bases.filter(({ lastSegment }) => lastSegment <= last.number) });
    }
    return new Catalog(contents, timelines.length === 0, whyNotLater);
  }

  async spans(): Promise<Span[]> {
    const spans: Span[] = [];
    for (const { timeline, bases, last } of this.#contents) {
      const [fromMs, toMs] = [bases[0]?.fromMs, last.state.restorableToMs];
      if (fromMs === undefined) continue;
      const found = await markersOf(timeline, last);
      const omitsMarkers = found.length > MARKERS_MAX || found.some(({ omitsNext }) => omitsNext);
      const markers = found
        .slice(-MARKERS_MAX)
        .filter(({ timeMs }) => fromMs < timeMs && timeMs <= toMs)
        .map((marker) => ({ ...marker, id: `${timeline.number}-${marker.group}-${marker.lsn}` }));
      const doubts = await doubtfulSpansOf(timeline, bases, last);
      spans.push({ timeline: String(timeline.number), fromMs, toMs, markers, omitsMarkers, doubts });
    }
    return spans;
  }

  async replayInput(name: string, point: RestorePoint): Promise<ReplayInput> {
    const timeMs = "atMs" in point ? point.atMs : point.before.timeMs;
    const contents = this.#contents.find(({ timeline }) => String(timeline.number) === name);
    const base = contents?.bases.findLast(({ fromMs }) => ("atMs" in point ? fromMs <= timeMs : fromMs < timeMs));
    if (contents === undefined || base === undefined || timeMs > contents.last.state.restorableToMs)
      throw new SherdError(
        "SHERD_NOT_RESTORABLE",
        `Timeline ${name} does not cover ${new Date(timeMs).toISOString()}.`,
      );
    return { ...(await inputOf(contents.timeline, base, await segmentFor(contents, base, timeMs), timeMs)), point };
  }

  /** Returns the cluster that has written a timeline of `spans`. */
  clusterOf(name: string): ClusterIdentity | undefined {
    return this.#contents.find(({ timeline }) => String(timeline.number) === name)?.last.state;
  }

  /** The oldest pair comes first. */
  rehearsals(): BasePair[] {
    return this.#contents.flatMap(({ timeline, bases }) =>
      bases.slice(1).map((next, at) => {
        const base = bases[at] as BaseManifest;
        const open = async () => ({
          input: await inputOf(timeline, base, next.lastSegment, next.fromMs),
          next: rowsOf(timeline, next),
        });
        return { timeline: String(timeline.number), fromMs: base.fromMs, toMs: next.fromMs, open };
      }),
    );
  }
}

/** The markers of the last segment may not have been copied yet. A corrupt copy is replaced by the original. */
async function markersOf(timeline: Timeline, last: SegmentHeader): Promise<Marker[]> {
  const segments = (await timeline.segmentsWithMarkers()).filter((number) => number < last.number);
  const read = async (number: number): Promise<readonly Marker[]> => {
    const copy = await timeline.markers(number).catch(asDamage);
    if (!(copy instanceof SherdError)) return copy;
    const header = await timeline.header(number).catch(asDamage);
    return header instanceof SherdError ? [] : header.markers;
  };
  const markers = [...last.markers];
  for await (const found of readAhead(1, segments.length, (back) => read(segments.at(-back) as number))) {
    markers.unshift(...found);
    if (markers.length > MARKERS_MAX) break;
  }
  return markers.sort((one, other) => one.timeMs - other.timeMs);
}

/**
 * Finds the first segment that makes the time restorable, by binary search. No replay gets past a damaged segment, so
 * the search continues before it, and returns it only if the time needs it.
 */
async function segmentFor({ timeline, last }: Contents, base: BaseManifest, timeMs: number): Promise<number> {
  let [low, high] = [base.lastSegment, last.number];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const header = await timeline.header(middle).catch(asDamage);
    if (header instanceof SherdError || header.state.restorableToMs >= timeMs) high = middle;
    else low = middle + 1;
  }
  return low;
}

export const rowsOf = (timeline: Timeline, { id, groups }: BaseManifest): GroupRows[] =>
  groups.map((group) => ({ ...group, chunks: () => timeline.chunks(id, group) }));

async function inputOf(
  timeline: Timeline,
  base: BaseManifest,
  lastSegment: number,
  timeMs: number,
): Promise<Omit<ReplayInput, "point">> {
  const last = await timeline.header(lastSegment);
  let inForce = last;
  while (inForce.mapFromMs > timeMs && inForce.number > base.firstSegment)
    inForce = await timeline.header(inForce.number - 1);
  const { users, settings } = timeline.mapOf(inForce);
  return {
    map: { ...timeline.mapOf(last), users, settings },
    base: rowsOf(timeline, base),
    async *runs(): AsyncGenerator<LogRun> {
      let { previousId } = base;
      const read = (number: number) => timeline.segment(number);
      for await (const { header, runs } of readAhead(base.firstSegment, lastSegment, read, (one) => one.runs.length)) {
        timeline.mustFollow(header, previousId);
        previousId = header.id;
        yield* readRuns(runs);
      }
    },
  };
}
