import { ADMISSION_LIMITS } from "sherd/core/execution/admission";
import { INDEX_LIMITS, type IndexLimits } from "sherd/core/execution/indexing";
import type { Sizes } from "../node/index.ts";
import type { Random } from "../world/index.ts";

/** Draws limits at which a few dozen keys fill several blocks, segments and levels of merges. */
const drawIndexLimits = (random: Random): IndexLimits => ({
  ...INDEX_LIMITS,
  directTextBytes: 12,
  blockBytes: random.pick([32, 64, 256]),
  windowDocuments: random.pick([32, 64, 1_024]),
  tailKeys: random.pick([4, 8, 16, 64]),
  tailMs: random.pick([100, 1_000, 10_000]),
  mergeFactor: 2 + random.below(3),
  finalDocuments: random.pick([16, 64, 1_024]),
  dueMarks: random.pick([2, 8, 64]),
  marksBytesMax: random.pick([600, INDEX_LIMITS.marksBytesMax, INDEX_LIMITS.marksBytesMax]),
  scanKeys: random.pick([3, 16, 256]),
  unusedMs: random.pick([100, 2_000]),
  oldRowBytesMax: random.pick([2_000, INDEX_LIMITS.oldRowBytesMax, INDEX_LIMITS.oldRowBytesMax]),
  ...(random.chance(0.3) && { tailBytes: 256, allTailsBytes: 256 }),
  longSearchesMax: random.pick([1, INDEX_LIMITS.longSearchesMax]),
  longMergeHits: random.pick([3, INDEX_LIMITS.longMergeHits]),
  waitingViewsMax: random.pick([0, INDEX_LIMITS.waitingViewsMax]),
  expiredHashesMax: random.pick([1, INDEX_LIMITS.expiredHashesMax]),
});

interface Run {
  readonly search: "alone" | "beside" | undefined;
  readonly moves: boolean;
  readonly sizes: Sizes;
}

/** Without other workloads, most runs move slots, and have time slices in which an index reads only a few keys. */
export function forSearch<Profile extends Run>(random: Random, profile: Profile): Profile {
  const isSliced = profile.search === "alone" && random.chance(0.6);
  const admission = { ...ADMISSION_LIMITS, sliceBytes: random.pick([1, 4, 16]) * 1024 };
  const sizes = { ...(isSliced && { admission }), ...profile.sizes, indexes: drawIndexLimits(random) };
  return { ...profile, sizes, moves: profile.moves || (profile.search === "alone" && random.chance(0.5)) };
}
