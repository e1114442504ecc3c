import { HistoryGuard } from "sherd/core/node";
import type { LogFinding } from "sherd/core/raft";
import type { Sabotage } from "../node/index.ts";
import { OLD_COPY } from "../old-copy.ts";
import type { Bug } from "./bug.ts";
import { copyBugs } from "./copy-bugs.ts";
import { patched } from "./cross-shard-bugs.ts";
import { historyBugs } from "./history-bugs.ts";

const ignoring = (kind: LogFinding["kind"]): Sabotage =>
  patched(HistoryGuard, ({ onFinding }) => ({
    onFinding(replica, finding) {
      if (finding.kind !== kind) onFinding.call(this, replica, finding);
    },
  }));

/** Bugs in the handling of a node that was restored from an old copy. */
export const oldCopyBugs: readonly Bug[] = [
  ...historyBugs,
  ...copyBugs,
  {
    name: "old-copy-accepted",
    what: "a node goes on although a heartbeat shows that it has lost acknowledged entries",
    make: () => ignoring("forgotten"),
    profile: OLD_COPY,
    situation: "only a heartbeat shows the lost entries",
    breaks: "an old copy is refused",
  },
  {
    name: "split-ignored",
    what: "a replica goes on although its leader lacks committed entries",
    make: () => ignoring("diverged"),
    profile: OLD_COPY,
    situation: "a later term has a shorter log",
    breaks: "a split is reported",
  },
  {
    name: "split-in-one-term-ignored",
    what: "entries with the same index and term are assumed to be equal after a vote was forgotten",
    make: () => ignoring("compare"),
    profile: OLD_COPY,
    situation: "only the entries show the second leader of a term",
    breaks: "a split is reported",
  },
  {
    name: "split-forgotten",
    what: "a diverged replica runs again after a restart",
    make: () => patched(HistoryGuard, () => ({ onOpened: () => {} })),
    profile: OLD_COPY,
    situation: "a later term has a longer log",
    breaks: "a split is reported after a restart",
  },
];
