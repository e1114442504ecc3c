import { RowContext } from "sherd/core/execution/state-machine";
import { FullDiskHandover } from "sherd/core/replication/leadership";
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
    name: "misconf-during-handover",
    what: "a leader with a nearly full disk refuses writes while it hands over to a node with space",
    make: () => patched(FullDiskHandover, () => ({ holdsWrites: () => false })),
    profile: "disk",
    profileChanges: { faults: ["disk full"], share: 1, everyMs: [4_000, 9_000], faultsMsMin: 40_000 },
    startsNew: true,
    breaks: "an error has a cause",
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
