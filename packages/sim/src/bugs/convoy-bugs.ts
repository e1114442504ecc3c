import { LockConflicts } from "sherd/core/node";
import { CONVOYS } from "../convoys.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

export const convoyBugs: readonly Bug[] = withProfile(CONVOYS, [
  {
    name: "conflict-never-retried",
    what: "a write that meets a lock goes to the coordinator at once, where it locks its key again",
    make: () => patched(LockConflicts, () => ({ mayRetry: () => false })),
    breaks: "the coordinator falls idle when nothing needs it",
  },
  {
    name: "fallback-never-ends",
    what: "a node sends conflicts to the coordinator for as long as batches follow each other, also its own",
    make: () => patched(LockConflicts, () => ({ isSamePeriod: () => true })),
    breaks: "the coordinator falls idle when nothing needs it",
  },
  {
    name: "conflict-retried-for-ever",
    what: "a write keeps returning to its shard, although each batch locks its key as the previous one finishes",
    make: () => patched(LockConflicts, () => ({ mayRetry: () => true })),
    breaks: "cross-shard requests and writes to their keys do not starve each other",
  },
]);
