import { HistoryGuard } from "sherd/core/node";
import { MessageTag } from "sherd/core/replication/messages";
import { LogHistory } from "sherd/core/replication/replica";
import type { Sabotage } from "../node/index.ts";
import { OLD_COPY } from "../old-copy.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

const omittingFrom = (tag: number): Sabotage =>
  patched(HistoryGuard, ({ attach }) => ({
    attach(group, message, skippedTerms) {
      return message[0] === tag ? message : attach.call(this, group, message, skippedTerms);
    },
  }));

/** Bugs that destroy one side of a split history. */
export const historyBugs: readonly Bug[] = [
  {
    name: "split-mixed",
    what: "a replica appends to its log whenever the indexes and terms match",
    make: () => omittingFrom(MessageTag.raft),
    profile: OLD_COPY,
    situation: "an election follows the second leader of a term",
    breaks: "two histories are not mixed",
  },
  {
    name: "split-rebuilt",
    what: "the comparison takes no notice of histories that contradict each other",
    make: () => omittingFrom(MessageTag.comparison),
    profile: OLD_COPY,
    situation: "an old release has mixed two histories",
    breaks: "a split is reported",
  },
  {
    name: "partial-history-trusted",
    what: "the comparison rebuilds a minority although the history is too short to rule out a split",
    make: () => patched(LogHistory, () => ({ checksumBetween: () => 0 })),
    profile: OLD_COPY,
    situation: "a restart has erased the evidence of a split",
    breaks: "both sides of a split are kept",
  },
  {
    name: "split-overwritten",
    what: "a snapshot replaces the rows of another history",
    make: () => omittingFrom(MessageTag.transfer),
    profile: OLD_COPY,
    situation: "the leader offers a snapshot",
    breaks: "a split is reported",
  },
  {
    name: "split-deleted",
    what: "a replica that was replaced while it was down is deleted without a comparison of its history",
    make: () => patched(HistoryGuard, () => ({ requestDeletion: ({ hasDiverged }) => !hasDiverged })),
    profile: OLD_COPY,
    situation: "the intact replica has been replaced",
    breaks: "a split is reported",
  },
  {
    name: "history-not-saved",
    what: "a restart forgets the history of the entries that were flushed",
    make: () => patched(LogHistory, () => ({ save: () => {} })),
    profile: OLD_COPY,
    situation: "the leader offers a snapshot",
    breaks: "a split is reported",
  },
];
