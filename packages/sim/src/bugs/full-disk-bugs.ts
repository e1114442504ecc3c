import { RowContext } from "sherd/core/execution/state-machine";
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
];
