import { liveCountOf, type SegmentState } from "../../segments/index.ts";
import type { IndexLimits } from "./limits.ts";

/** A document counts once for each of these bytes that it has, and at least once. */
const WEIGHT_BYTES = 512;

export function weightOf(state: SegmentState): number {
  const { documents, bytes } = state.segment.header;
  return liveCountOf(state) * Math.max(1, bytes / documents / WEIGHT_BYTES);
}

/**
 * Returns the segments that are due for a merge, the smallest first, or none. Segments are grouped by their sizes, in
 * steps of `mergeFactor`. All below `weightMin` form one group. A segment that is half dead is rewritten by itself.
 */
export function chooseMerge<State extends SegmentState>(
  states: readonly State[],
  { mergeFactor, finalDocuments }: IndexLimits,
  weightMin: number,
): State[] {
  const groups: State[][] = [];
  for (const state of states) {
    const weight = weightOf(state);
    if (weight >= finalDocuments) continue;
    let level = 0;
    for (let bound = finalDocuments / mergeFactor; weight < bound && bound >= weightMin; bound /= mergeFactor)
      level += 1;
    groups[level] = [...(groups[level] ?? []), state];
  }
  const full = groups.findLast((group: State[] | undefined) => (group?.length ?? 0) >= mergeFactor);
  if (full !== undefined) return full.slice(0, mergeFactor);
  return states.filter(({ segment, dead }) => 2 * dead.size >= segment.header.documents).slice(0, 1);
}
