/* Decides where a feed begins and ends, before the base is downloaded. */

import { SherdError } from "../../core/base/index.ts";
import { timeText } from "../../terminal/output.ts";
import { Catalog, type Span } from "../archive/index.ts";
import type { ObjectStore } from "../objects/index.ts";
import { type ArchiveChoice, choose } from "../restore/choice.ts";
import type { MirrorPosition, MirrorTime } from "../standby/index.ts";

export interface WindowOptions {
  readonly since?: MirrorPosition | undefined;
  readonly from?: number | undefined;
  readonly to?: number | undefined;
  readonly timeline?: string | undefined;
  readonly follow?: boolean | undefined;
  /** The feed begins with all keys. */
  readonly initial?: boolean | undefined;
}

export interface Window {
  /** Without a time or a cursor, the feed begins at the end of the archive. */
  readonly atTime: MirrorTime | undefined;
  /** It is infinite if only a stop or an error ends the feed. */
  readonly toMs: number;
  /** Why the values at `atTime` may be wrong, as a clause that follows "because". */
  readonly doubt: string | undefined;
  /** Lines about earlier timelines that a default has left out. */
  readonly note: string;
}

export const SEE_LIST = "`sherd restore ARCHIVE --list` shows the times that the archive has.";

const refusal = (detail: string, advice = SEE_LIST): SherdError =>
  new SherdError("SHERD_NOT_RESTORABLE", detail, { advice });

export async function chooseWindow(objects: ObjectStore, options: WindowOptions): Promise<Window> {
  const [location, catalog] = [objects.locationOf("archive"), await Catalog.open(objects)];
  const spans = await catalog.spans();
  const newest = spans.at(-1);
  if (newest === undefined)
    throw refusal(
      `${location} has no continuous backup${catalog.isEmpty ? "" : " with a usable base"}.`,
      "Name the destination of `sherd backup --follow`, and wait until that has completed a base.",
    );
  const { since, from, to, timeline, follow, initial } = options;
  const spanAt = (at: number | undefined): Span => {
    const choice = { ...(at !== undefined && { at }), ...(timeline !== undefined && { timeline }) };
    return (choose({ location, spans, backups: [] }, { ...choice, allowDoubtful: true }) as ArchiveChoice).span;
  };
  const endOf = (span: Span | undefined): number => {
    // A feed that passes the end of an earlier timeline, or a lost segment, fails there, after its last cursor.
    const isComplete = timeline !== undefined || (span === newest && catalog.whyNotLater === undefined);
    if (follow === true || span === undefined || !isComplete) return to ?? Number.POSITIVE_INFINITY;
    if (to === undefined || to <= span.toMs) return to ?? span.toMs;
    const detail = `Timeline ${span.timeline} of ${location} ends at ${timeText(span.toMs)}, before --to.`;
    throw refusal(detail, "Pass --follow to wait for that time, or leave out --to.");
  };
  if (to !== undefined && from !== undefined && to < from)
    throw refusal("--to is before --from.", "Give the earlier time to --from.");
  if (since !== undefined) {
    const toMs = endOf(spans.find((span) => span.timeline === String(since.timeline)));
    return { atTime: undefined, toMs, doubt: undefined, note: "" };
  }
  const beginsAtEnd = from === undefined && (follow === true || initial === true);
  const span = spanAt(from ?? (follow === true ? undefined : to));
  const timeMs = from ?? (beginsAtEnd ? Math.min(span.toMs, to ?? span.toMs) : span.fromMs);
  const isNewest = beginsAtEnd && span === newest && timeMs === span.toMs;
  if (isNewest && catalog.whyNotLater !== undefined)
    throw refusal(`The end of the archive cannot be read, because ${catalog.whyNotLater}.`);
  return {
    atTime: isNewest ? undefined : { timeline: Number(span.timeline), timeMs },
    toMs: endOf(span),
    doubt: span.doubts?.find(({ fromMs, toMs }) => fromMs <= timeMs && timeMs <= toMs)?.reason,
    note: from === undefined && !beginsAtEnd ? describeEarlier(spans, span) : "",
  };
}

const describeEarlier = (spans: readonly Span[], span: Span): string =>
  spans
    .slice(0, spans.indexOf(span))
    .map(
      ({ timeline, toMs }) => `Timeline ${timeline}, which ends at ${timeText(toMs)}, needs --timeline ${timeline}.\n`,
    )
    .join("");
