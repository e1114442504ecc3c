import { isSameCluster } from "../../core/archive/index.ts";
import { timeText } from "../../terminal/output.ts";
import type { Catalog, Span } from "../archive/index.ts";

/** Names the timelines that may have writes which the following ones lack. */
export function describeOlderTimelines(catalog: Catalog, spans: readonly Span[]): string {
  const notes = spans.slice(1).map((later, at) => {
    const { timeline, toMs } = spans[at] as Span;
    const [before, after] = [catalog.clusterOf(timeline), catalog.clusterOf(later.timeline)];
    if (before === undefined || after === undefined) return "";
    const older = `Timeline ${timeline} ends at ${timeText(toMs)}`;
    if (before.history.cluster === after.history.cluster && before.history.recovery < after.history.recovery)
      return `Timeline ${later.timeline} began after \`sherd cluster recover\`. ${older}, and may have writes that the recovery has lost. To look at them, pass --timeline ${timeline} --output FILE.\n`;
    if (isSameCluster(before, after)) return "";
    return `${older}, and is from another cluster than timeline ${later.timeline}. To restore it, pass --timeline ${timeline}.\n`;
  });
  return notes.join("");
}
