/* Chooses the timeline and the base from which a mirror is built. */

import { type BaseManifest, endLsnOf, type SegmentHeader } from "../../core/archive/index.ts";
import { lsnAt, SherdError } from "../../core/base/index.ts";
import { timeText } from "../../terminal/output.ts";
import { asDamage } from "../archive/frames.ts";
import { Timeline } from "../archive/timeline.ts";
import type { ObjectStore } from "../objects/index.ts";
import { cannotContinue } from "./mirror-tail.ts";
import type { MirrorPosition, MirrorTime } from "./mirror-types.ts";

export interface MirrorStart {
  readonly timeline: Timeline;
  /** The base to load, and then the others from which the target has values. */
  readonly bases: readonly [BaseManifest, ...BaseManifest[]];
  readonly last: SegmentHeader;
}

export const noBaseYet = (objects: ObjectStore): SherdError =>
  new SherdError(
    "SHERD_NOT_RESTORABLE",
    `${objects.locationOf("archive")} has no usable base in its newest timeline.`,
    {
      advice: "Run `sherd backup DESTINATION --follow` on the source, and wait until it has completed a base.",
    },
  );

export async function newestStart(objects: ObjectStore): Promise<MirrorStart> {
  const timeline = (await Timeline.allIn(objects)).at(-1);
  const base = (await timeline?.bases())?.at(-1);
  const last = (await timeline?.end())?.header;
  if (timeline === undefined || base === undefined || last === undefined) throw noBaseYet(objects);
  return { timeline, bases: [base], last };
}

export const notCovered = ({ timeline, timeMs }: MirrorTime): SherdError =>
  new SherdError("SHERD_NOT_RESTORABLE", `Timeline ${timeline} does not cover ${timeText(timeMs)}.`);

/** Chooses the same base as a restore of that time. */
export async function startAtTime(objects: ObjectStore, time: MirrorTime): Promise<MirrorStart> {
  const timeline = new Timeline(objects, time.timeline);
  const base = (await timeline.bases()).findLast(({ fromMs }) => fromMs <= time.timeMs);
  const last = (await timeline.end()).header;
  if (base === undefined || last === undefined || last.state.restorableToMs < time.timeMs) throw notCovered(time);
  return { timeline, bases: [base], last };
}

export async function startBefore(objects: ObjectStore, position: MirrorPosition): Promise<MirrorStart> {
  const timeline = new Timeline(objects, position.timeline);
  const [bases, { header: last }] = [await timeline.bases(), await timeline.end()];
  const place = objects.locationOf("archive");
  const { number, id } = position.segment;
  const header = await timeline.header(number).catch(asDamage);
  const foundId =
    header instanceof SherdError
      ? bases.find(({ firstSegment }) => firstSegment === number + 1)?.previousId
      : header.id;
  if (last === undefined) throw cannotContinue(`${place} does not have its timeline ${timeline.number}`);
  if (foundId === undefined ? last.state.history.cluster !== position.cluster.history.cluster : foundId !== id)
    throw cannotContinue(`it was loaded from another archive than ${place}`);
  const usable = bases.filter(
    ({ fromMs, groups }) =>
      fromMs <= position.timeMs && groups.every(({ group, index }) => lsnAt(index + 1) <= endLsnOf(position, group)),
  );
  const doubtful = await timeline.idsWithDoubts();
  const base = usable.findLast((one) => !doubtful.includes(one.id)) ?? usable.at(-1);
  if (base === undefined || foundId === undefined)
    throw cannotContinue(`${place} does not have a base and the log for its time, ${timeText(position.timeMs)}`);
  return { timeline, bases: [base, ...bases.filter((one) => one !== base && position.bases.includes(one.id))], last };
}
