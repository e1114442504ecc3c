import { Mirror, MirrorChanges, RoundChanges, RoundFeed } from "sherd/core/archive";
import { EQUALS_MIRROR, EQUALS_SOURCE, FEED_CONVERGES, FEED_TIMES } from "../archive/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

const LOSES_CHANGES = [EQUALS_MIRROR, EQUALS_SOURCE, "a rebuilt mirror equals the target"] as const;

export const standbyBugs: readonly Bug[] = withProfile("standby", [
  {
    name: "round-splits-batch",
    what: "a mirror applies each shard's part of a batch at its own time, and may end a round between them",
    make: () => patched(Mirror, () => ({ appliesBatch: () => false, unfinishedBatchOf: () => undefined })),
    breaks: "a restore has whole transactions",
  },
  {
    name: "standby-time-early",
    what: "a mirror reports the restorable time of a segment before it has applied that segment",
    make: () =>
      patched(Mirror, ({ add }) => ({
        add(segment) {
          add.call(this, segment);
          this.noteTime(segment.state.restorableToMs);
        },
      })),
    breaks: "a restore has every earlier write",
  },
  {
    name: "round-lacks-pages",
    what: "a round names the changed keys, but not their changed pages",
    make: () =>
      patched(MirrorChanges, ({ change }) => ({
        change(slot, name, isPage) {
          if (!isPage) change.call(this, slot, name, isPage);
        },
      })),
    breaks: LOSES_CHANGES,
  },
  {
    name: "round-lacks-swap",
    what: "a mirror does not notice SWAPDB, which changes no row",
    make: () => patched(MirrorChanges, () => ({ swap() {} })),
    breaks: LOSES_CHANGES,
  },
  {
    name: "round-lacks-shard-flush",
    what: "a round omits the keys that a single shard has flushed or swapped",
    make: () => patched(RoundChanges, () => ({ replacedIn: () => [] })),
    // In such a round, the ledger's swaps are sent as keys too.
    breaks: [...LOSES_CHANGES, "a restore has every earlier write"],
  },
  {
    name: "feed-lacks-kept-keys",
    what: "a feed empties a database for a swap or a single shard's flush, and omits the keys that it still has",
    make: () => patched(RoundFeed, () => ({ *kept() {} })),
    breaks: FEED_CONVERGES,
  },
  {
    name: "feed-time-of-finish",
    what: "a feed dates a batch from its `finish`, although its clients had their replies before",
    make: () =>
      patched(MirrorChanges, ({ setTimes }) => ({
        setTimes(_afterMs, lastMs) {
          setTimes.call(this, lastMs - 1, lastMs);
        },
      })),
    breaks: FEED_TIMES,
  },
]);
