import { type BaseManifest, type ClusterIdentity, isSameCluster } from "../../core/archive/index.ts";
import { SherdError } from "../../core/base/index.ts";
import { asDamage, encodeObject } from "./frames.ts";
import { readAhead } from "./read-ahead.ts";
import { firstSegmentOf, Timeline } from "./timeline.ts";

/** The `start` of a timeline that is being removed entirely. */
const AFTER_ALL_SEGMENTS: number = Number.MAX_SAFE_INTEGER;

/** A reader may have listed the previous head just before the newest one was written. */
const HEADS_KEPT = 2;

/** What the archiver that writes the newest timeline knew at one moment. */
export interface RetentionInput {
  /** All restorable times from this one on stay restorable. */
  readonly keepFromMs: number;
  readonly cluster: ClusterIdentity;
  /** The last segment that it has created itself, or 0. */
  readonly lastCreated: number;
  /** The id of the base that it was copying. */
  readonly copying: string | undefined;
  readonly isIntact: (timeline: Timeline, base: BaseManifest) => Promise<boolean>;
}

/**
 * Removes what no time in the window needs. A base is removed only if a later one of the same cluster is intact. It may
 * be interrupted at any point.
 */
export async function applyRetention(current: Timeline, input: RetentionInput): Promise<void> {
  await current.objects.remove((await current.headNames()).slice(0, -HEADS_KEPT));
  const complete = await current.idsWithManifest();
  // Another archiver can complete its base until this one has created a segment of that base.
  for (const id of await current.idsWithRows()) {
    const isAbandoned = id !== input.copying && !complete.includes(id) && firstSegmentOf(id) <= input.lastCreated;
    if (isAbandoned) await current.objects.remove(await current.rowsNames(id));
  }
  const newest = (await current.bases()).at(-1);
  if (newest === undefined) return;
  let isNewestIntact: boolean | undefined;
  for (const timeline of await Timeline.allIn(current.objects)) {
    if (timeline.number >= current.number) break;
    const state = (await timeline.end()).header?.state;
    if ((await timeline.start().catch(asDamage)) === AFTER_ALL_SEGMENTS) await removeTimeline(timeline);
    else if (state === undefined || !isSameCluster(state, input.cluster)) continue;
    else if (state.restorableToMs >= input.keepFromMs) await removeOldBases(timeline, input);
    else {
      isNewestIntact ??= await input.isIntact(current, newest);
      if (isNewestIntact) await removeTimeline(timeline);
    }
  }
  await removeOldBases(current, input);
}

/** Reads all that a restore of the base's first time needs. See `asDamage` for the errors. */
export async function readBase(timeline: Timeline, base: BaseManifest, signal: AbortSignal): Promise<void> {
  for (const group of base.groups) for await (const _ of timeline.chunks(base.id, group)) signal.throwIfAborted();
  let { previousId } = base;
  for await (const { header } of readAhead(base.firstSegment, base.lastSegment, (number) => timeline.segment(number))) {
    signal.throwIfAborted();
    timeline.mustFollow(header, previousId);
    previousId = header.id;
  }
}

async function removeOldBases(timeline: Timeline, { keepFromMs, isIntact }: RetentionInput): Promise<void> {
  const [oldestId] = await timeline.idsWithManifest();
  // A removal that has begun continues without a download of the base, which a refusal would otherwise repeat forever.
  const start = await timeline.start().catch(asDamage);
  for (const base of (await timeline.bases()).filter(({ fromMs }) => fromMs < keepFromMs).reverse())
    if (base.id === oldestId || base.firstSegment === start || (await isIntact(timeline, base)))
      return removeBefore(timeline, base.firstSegment);
}

async function removeTimeline(timeline: Timeline): Promise<void> {
  await removeBefore(timeline, AFTER_ALL_SEGMENTS);
  await timeline.objects.remove([...(await timeline.headNames()), timeline.fixedHeadName]);
  await timeline.objects.remove([timeline.startName]);
}

/** The manifests go first, so that no listed time lacks an object. */
async function removeBefore(timeline: Timeline, segment: number): Promise<void> {
  const { objects } = timeline;
  const start = await timeline.start().catch(asDamage);
  if (start instanceof SherdError || start < segment)
    await objects.put(timeline.startName, await encodeObject({ number: segment }));
  const isOld = (number: number): boolean => number < segment;
  for (const id of await timeline.idsWithManifest())
    if (isOld(firstSegmentOf(id))) await objects.remove([timeline.manifestName(id)]);
  for (const id of await timeline.idsWithRows())
    if (isOld(firstSegmentOf(id))) await objects.remove(await timeline.rowsNames(id));
  for (const id of await timeline.idsWithDoubts())
    if (isOld(firstSegmentOf(id))) await objects.remove([timeline.doubtsName(id)]);
  await objects.remove(
    (await timeline.segmentsWithMarkers()).filter(isOld).map((number) => timeline.markersName(number)),
  );
  for await (const numbers of timeline.segments("ascending")) {
    await objects.remove(numbers.filter(isOld).map((number) => timeline.segmentName(number)));
    if (!numbers.every(isOld)) return;
  }
}
