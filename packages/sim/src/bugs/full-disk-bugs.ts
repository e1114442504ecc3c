import { RowContext } from "sherd/core/execution/state-machine";
import { DatabaseSize } from "sherd/core/storage/store";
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
    breaks: "replicas apply entries identically",
  },
  {
    name: "size-not-flushed",
    what: "a write changes the size of the data only in memory, so a restart or a snapshot finds an old size",
    make: () =>
      patched(DatabaseSize, ({ add }) => ({
        add(slot, bytes) {
          const { isDirty } = this;
          add.call(this, slot, bytes);
          this.isDirty = isDirty;
        },
      })),
    profile: "tight",
    startsNew: true,
    breaks: "the size equals a recount",
  },
];
