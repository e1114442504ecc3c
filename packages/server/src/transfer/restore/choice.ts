import type { RestorePoint } from "../../core/archive/index.ts";
import { SherdError } from "../../core/base/index.ts";
import { timeText } from "../../terminal/output.ts";
import { table } from "../../terminal/text-table.ts";
import type { Span } from "../archive/index.ts";

export interface DatedBackup {
  readonly path: string;
  readonly timeMs: number;
}

/** What a directory or a prefix of a bucket can restore. */
export interface Restorable {
  readonly location: string;
  /** In the order of writing, which is not that of their times if a clock was set back. */
  readonly spans: readonly Span[];
  /** The oldest comes first. */
  readonly backups: readonly DatedBackup[];
}

export interface ChoiceOptions {
  readonly at?: number;
  readonly before?: string;
  readonly timeline?: string;
  readonly allowDoubtful?: true;
}

export interface ArchiveChoice {
  readonly span: Span;
  readonly point: RestorePoint;
}

const refusal = (detail: string): SherdError => new SherdError("SHERD_NOT_RESTORABLE", detail);

/** Decides what to restore. If there is an archive, a time that it lacks or doubts is never replaced by another one. */
export function choose(found: Restorable, options: ChoiceOptions): ArchiveChoice | DatedBackup {
  const choice = chooseByTime(found, options);
  if ("span" in choice && options.allowDoubtful !== true) mustBeBeyondDoubt(choice);
  return choice;
}

function chooseByTime(found: Restorable, { at, before, timeline }: ChoiceOptions): ArchiveChoice | DatedBackup {
  const { location } = found;
  const spans = found.spans.filter((span) => timeline === undefined || span.timeline === timeline);
  if (timeline !== undefined && spans.length === 0) throw refusal(`${location} has no timeline ${timeline}.`);
  if (before !== undefined) {
    const choices = spans.flatMap((span) =>
      span.markers.filter(({ id }) => id === before).map((marker) => ({ span, point: { before: marker } })),
    );
    if (choices.length === 0) throw refusal(`${location} has no command with the id ${before}.`);
    return onlyOne(choices, `The id ${before}`);
  }
  const backup = found.backups.findLast(({ timeMs }) => timeline === undefined && timeMs <= (at ?? timeMs));
  const newest = spans.at(-1);
  if (newest === undefined) {
    if (backup !== undefined) return backup;
    throw refusal(`${location} has no backup${at === undefined ? "" : ` from ${timeText(at)} or earlier`}.`);
  }
  if (at === undefined)
    return backup !== undefined && backup.timeMs > newest.toMs
      ? backup
      : { span: newest, point: { atMs: newest.toMs } };
  const choices = spans
    .filter(({ fromMs, toMs }) => fromMs <= at && at <= toMs)
    .map((span) => ({ span, point: { atMs: at } }));
  if (choices.length > 0) return onlyOne(choices, timeText(at));
  if (backup?.timeMs === at) return backup;
  const times = [...spans.flatMap(({ fromMs, toMs }) => [fromMs, toMs]), ...(backup ? [backup.timeMs] : [])];
  throw refusal(`${location} does not cover ${timeText(at)}.${describeNearest(times, at)}`);
}

function onlyOne(choices: readonly ArchiveChoice[], what: string): ArchiveChoice {
  const timelines = [...new Set(choices.map(({ span }) => span.timeline))];
  if (timelines.length > 1)
    throw refusal(`${what} is in the timelines ${timelines.join(" and ")}. Choose one with --timeline.`);
  return choices[0] as ArchiveChoice;
}

function describeNearest(times: readonly number[], atMs: number): string {
  const sorted = times.toSorted((one, other) => one - other);
  const sentence = (side: string, timeMs: number | undefined): string =>
    timeMs === undefined ? "" : ` The nearest ${side} time is ${timeText(timeMs)}.`;
  const [earlier, later] = [sorted.findLast((timeMs) => timeMs < atMs), sorted.find((timeMs) => timeMs > atMs)];
  return sentence("earlier", earlier) + sentence("later", later);
}

/** The output of `--list`, which is empty if nothing can be restored. */
export function describeRestorable({ spans, backups }: Restorable): string {
  const markers = spans.flatMap((span) =>
    span.markers.map(({ id, timeMs, command, databases }) => [
      id,
      timeText(timeMs),
      [command, ...(command === "FLUSHALL" ? [] : databases)].join(" "),
    ]),
  );
  return [
    [["TIMELINE", "FROM", "TO"], ...spans.map((span) => [span.timeline, timeText(span.fromMs), timeText(span.toMs)])],
    [["ID", "TIME", "COMMAND"], ...markers],
    [["TIME", "BACKUP"], ...backups.map(({ timeMs, path }) => [timeText(timeMs), path])],
  ]
    .filter((rows) => rows.length > 1)
    .map((rows) => `${table(rows).join("\n")}\n`)
    .concat(spans.filter(({ omitsMarkers }) => omitsMarkers).map(describeOmission))
    .concat(spans.flatMap((span) => describeDoubts(span)))
    .join("\n");
}

/** Returns a sentence for each doubtful span of a timeline, or only for the one whose base a restore of `point` uses. */
function doubtsOf({ timeline, doubts = [] }: Span, point?: RestorePoint): string[] {
  const atMs = point && ("atMs" in point ? point.atMs : point.before.timeMs - 1);
  return doubts
    .filter(({ fromMs, toMs }) => atMs === undefined || (fromMs <= atMs && atMs <= toMs))
    .map(
      ({ fromMs, toMs, reason }) =>
        `In timeline ${timeline}, the times from ${timeText(fromMs)} to ${timeText(toMs)} may have wrong values, because ${reason}.`,
    );
}

export const describeDoubts = (span: Span, point?: RestorePoint): string[] =>
  doubtsOf(span, point).map((doubt) => `warning: ${doubt} See docs/run/archives.md#doubtful-times.\n`);

function mustBeBeyondDoubt({ span, point }: ArchiveChoice): void {
  const [doubt] = doubtsOf(span, point);
  if (doubt === undefined) return;
  const advice =
    "Nothing was restored. Choose another time with --at, or pass --allow-doubtful and check the restored keys (docs/run/archives.md#doubtful-times).";
  throw new SherdError("SHERD_NOT_RESTORABLE", doubt, { advice });
}

const describeOmission = ({ timeline }: Span): string =>
  `Timeline ${timeline} has too many flushes and swaps to list them all. Use --at to restore a time before one that is not listed.\n`;
