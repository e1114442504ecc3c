/* Stores and finds the marks on bases that may have the values of a wrong replica. */

import {
  type BaseManifest,
  doubtsAbout,
  identityOf,
  isSameCluster,
  type SegmentHeader,
} from "../../core/archive/index.ts";
import type { ClusterMap } from "../../core/replication/cluster/index.ts";
import type { ObjectStore } from "../objects/index.ts";
import { encodeObject } from "./frames.ts";
import { Timeline } from "./timeline.ts";
import type { DoubtfulSpan } from "./types.ts";

/** Marks the bases on which the map casts doubt, in all timelines of its cluster, the newest first. */
export async function markDoubts(objects: ObjectStore, map: ClusterMap, notify: (line: string) => void): Promise<void> {
  const identity = identityOf(map);
  for (const timeline of (await Timeline.allIn(objects)).reverse()) {
    const state = (await timeline.end()).header?.state;
    if (state === undefined || !isSameCluster(state, identity)) continue;
    for (const base of (await timeline.bases()).reverse()) {
      const found = doubtsAbout(base, map, state.history.recovery !== identity.history.recovery);
      const stored = found.length === 0 ? [] : await timeline.doubts(base);
      const added = found.filter(({ group }) => !stored.some((one) => one.group === group));
      if (added.length === 0) continue;
      await objects.put(timeline.doubtsName(base.id), await encodeObject([...stored, ...added]));
      const from = new Date(base.fromMs).toISOString();
      for (const { reason } of added)
        notify(`the times from ${from} until the next base may have wrong values, because ${reason}`);
    }
  }
}

/** The last segment's map counts too, because its archiver may have stored no mark. */
export async function doubtfulSpansOf(
  timeline: Timeline,
  bases: readonly BaseManifest[],
  last: SegmentHeader,
): Promise<DoubtfulSpan[]> {
  const [map, marked] = [timeline.mapOf(last), await timeline.idsWithDoubts()];
  const spans: DoubtfulSpan[] = [];
  for (const [at, base] of bases.entries()) {
    const doubts = [...doubtsAbout(base, map), ...(marked.includes(base.id) ? await timeline.doubts(base) : [])];
    const reasons = new Set(new Map(doubts.map(({ group, reason }) => [group, reason])).values());
    const toMs = (bases[at + 1]?.fromMs ?? last.state.restorableToMs + 1) - 1;
    if (reasons.size > 0) spans.push({ fromMs: base.fromMs, toMs, reason: [...reasons].join(", and ") });
  }
  return spans;
}
