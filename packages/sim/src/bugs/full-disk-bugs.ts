import { RowContext } from "sherd/core/execution/state-machine";
import { ReplacedRows } from "sherd/core/storage/store";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

export const fullDiskBugs: readonly Bug[] = [
  {
    name: "full-disk-not-replicated",
    what: "only the leader knows that its disk was nearly full, so the followers run a script that it has refused",
    make: () =>
      patched(RowContext, ({ requireDiskSpace }) => ({
        requireDiskSpace() {
          return !this.notifier.isProposer || requireDiskSpace.call(this);
        },
      })),
    profile: "full-disks",
    startsNew: true,
    foundBySeed: 3n,
  },
  {
    name: "size-keeps-unread-pages",
    what: "a page that is deleted without having been read since the start still counts toward the size of the data",
    make: () => patched(ReplacedRows, () => ({ add() {} })),
    profile: "tight",
    startsNew: true,
    foundBySeed: 100n,
  },
];
