/* Finds what is to be undone in the archive, and refuses an undo that could not know all later writes. */

import { setTimeout as sleep } from "node:timers/promises";
import { identityOf, isSameCluster, type Marker } from "../../core/archive/index.ts";
import { SherdError } from "../../core/base/index.ts";
import type { ClusterMap } from "../../core/replication/cluster/index.ts";
import { timeText } from "../../terminal/output.ts";
import { Catalog, type Span } from "../archive/index.ts";
import { Timeline } from "../archive/timeline.ts";
import type { ObjectStore } from "../objects/index.ts";
import { type ArchiveChoice, type ChoiceOptions, choose, describeDoubts } from "../restore/choice.ts";
import { KeyWindows } from "./key-windows.ts";

/** An idle archive advances every 3 s. One that stands still for this long has no archiver. */
const STALL_MS_MAX = 15_000;
const POLL_MS = 200;
/** A client clears the shards one after the other within this time, if it flushes through the cluster port. */
const SERIES_MS_MAX = 5_000;

/** The writes after `fromMs` and up to `toMs`, those in each listed key's own window, or a flush that `--list` shows. */
export type UndoTarget = { readonly fromMs: number; readonly toMs: number } | KeyWindows | { readonly id: string };

export type Window = { readonly timeline: number; readonly fromMs: number; readonly name: string } & (
  | { readonly toMs: number; readonly ofKeys?: KeyWindows | undefined }
  | { readonly markers: readonly Marker[] }
);

export interface WindowOptions extends Pick<ChoiceOptions, "timeline" | "allowDoubtful"> {
  readonly map: ClusterMap;
  readonly nowMs: number;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly warn: (text: string) => void;
}

const LOOK_AT_OLD_VALUES = "`sherd restore --at TIME --output FILE` writes the old values to a file.";

const refusal = (detail: string, advice: string): SherdError =>
  new SherdError("SHERD_NOT_RESTORABLE", detail, { advice: `Nothing was changed. ${advice}` });

export async function findWindow(objects: ObjectStore, target: UndoTarget, options: WindowOptions): Promise<Window> {
  const location = objects.locationOf();
  const newest = (await Timeline.allIn(objects)).at(-1);
  const archived = (await newest?.end())?.header?.state;
  if (newest === undefined || archived === undefined)
    throw refusal(`${location} has no continuous backup.`, "Name the destination of `sherd backup --follow`.");
  if (!isSameCluster(archived, identityOf(options.map)))
    throw refusal(`${location} is the archive of another cluster.`, `Check the address. ${LOOK_AT_OLD_VALUES}`);
  if ("toMs" in target) await awaitTime(newest, target.toMs, options);
  const spans = await (await Catalog.open(objects)).spans();
  const point = "id" in target ? { before: target.id } : { at: target.fromMs };
  const { timeline, allowDoubtful } = options;
  const choiceOptions = {
    ...point,
    ...(timeline !== undefined && { timeline }),
    ...(allowDoubtful && { allowDoubtful }),
  };
  const choice = choose({ location, spans, backups: [] }, choiceOptions) as ArchiveChoice;
  if (choice.span.timeline !== String(newest.number)) {
    const detail = `Timeline ${choice.span.timeline} ends at ${timeText(choice.span.toMs)}, so the writes since then are not all known.`;
    throw refusal(detail, LOOK_AT_OLD_VALUES);
  }
  options.warn(describeDoubts(choice.span, choice.point).join(""));
  if ("toMs" in target) {
    const [{ fromMs, toMs }, ofKeys] = [target, target instanceof KeyWindows ? target : undefined];
    return { fromMs, toMs, ofKeys, timeline: newest.number, name: `${fromMs}-${toMs}` };
  }
  const markers = markersOf(choice.span, target.id, options.map);
  options.warn(describeStragglers(choice.span, markers, options.map));
  const [first] = markers as [Span["markers"][number]];
  return { timeline: newest.number, fromMs: first.timeMs - 1, name: first.id, markers };
}

/** The archive must have the window's end, because only its times are the same in each repetition. */
async function awaitTime(timeline: Timeline, toMs: number, options: WindowOptions): Promise<void> {
  if (toMs > options.nowMs)
    throw refusal(`${timeText(toMs)} is in the future.`, `The cluster's time is ${timeText(options.nowMs)}.`);
  for (
    let seen = { endMs: 0, atMs: performance.now() };
    ;
    await sleep(POLL_MS, undefined, { signal: options.signal })
  ) {
    const endMs = (await timeline.end()).header?.state.restorableToMs ?? 0;
    if (endMs >= toMs) return;
    if (endMs > seen.endMs) {
      if (seen.endMs === 0) options.warn(`waiting for the archive, which ends at ${timeText(endMs)}\n`);
      seen = { endMs, atMs: performance.now() };
    } else if (performance.now() - seen.atMs >= Math.min(STALL_MS_MAX, options.timeoutMs))
      throw refusal(
        `The archive ends at ${timeText(endMs)}, before the window does, and does not grow.`,
        "Start the archiver, `sherd backup --follow`, or read its output. Then run the command again.",
      );
  }
}

/** Returns the commands that make up the flush, the earliest first. On the cluster port, each shard has its own. */
export function markersOf(
  { markers }: Pick<Span, "markers">,
  id: string,
  map: Pick<ClusterMap, "coordinator">,
): Span["markers"] {
  const named = markers.find((marker) => marker.id === id) as Span["markers"][number];
  const { command, databases, timeMs } = named;
  if (command === "SWAPDB")
    throw refusal(
      `${id} is a SWAPDB of the databases ${databases.join(" and ")}, which has deleted nothing.`,
      "Another SWAPDB reverses it, but also moves the keys that were written since. To leave those where they are, " +
        `pass --undo --from ${timeText(timeMs - 1)} --to ${timeText(timeMs)}, first with --dry-run.`,
    );
  const series = nearestOfEachShard(markers, named, map).filter((marker) => distanceOf(marker, named) <= SERIES_MS_MAX);
  return markers.filter((marker) => marker === named || series.includes(marker));
}

/** Names the equal flushes of the shards that `series` lacks. A slow client may have sent them as part of the same flush. */
export function describeStragglers(
  { markers }: Pick<Span, "markers">,
  series: Span["markers"],
  map: Pick<ClusterMap, "coordinator">,
): string {
  return nearestOfEachShard(markers, series[0] as Span["markers"][number], map)
    .filter(({ group }) => !series.some((marker) => marker.group === group))
    .map(
      ({ id, command, timeMs }) =>
        `warning: this undo leaves out the ${command} of another shard at ${timeText(timeMs)}. If that was a mistake too, also run --undo ${id}.\n`,
    )
    .join("");
}

const distanceOf = (one: Marker, other: Marker): number => Math.abs(one.timeMs - other.timeMs);

/** Returns the nearest flush like `named` of each other shard. The coordinator's flush covers all shards by itself. */
function nearestOfEachShard(
  markers: Span["markers"],
  named: Marker,
  { coordinator }: Pick<ClusterMap, "coordinator">,
): Span["markers"] {
  if (named.group === coordinator) return [];
  const nearest = new Map<Marker["group"], Span["markers"][number]>();
  for (const marker of markers.toSorted((one, other) => distanceOf(one, named) - distanceOf(other, named))) {
    const isAlike = marker.command === named.command && marker.databases.join() === named.databases.join();
    if (isAlike && marker.group !== coordinator && marker.group !== named.group && !nearest.has(marker.group))
      nearest.set(marker.group, marker);
  }
  return [...nearest.values()];
}
