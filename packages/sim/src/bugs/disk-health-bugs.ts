import { DiskMonitor, ElectionGuard, LeadershipBackoff, OperationAges } from "sherd/core/node";
import { FAULTY_DISKS } from "../faulty-disks/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

export const diskHealthBugs: readonly Bug[] = withProfile(FAULTY_DISKS, [
  {
    name: "only-wal-watched",
    what: "the operations of the storage engine have no age",
    make: () =>
      patched(OperationAges, ({ tick }) => ({
        tick(nowMs, operations) {
          tick.call(
            this,
            nowMs,
            operations.filter(({ kind }) => kind.startsWith("WAL")),
          );
        },
      })),
    breaks: "a shard with a healthy quorum serves in bounded time",
  },
  {
    name: "stuck-node-campaigns",
    what: "a node with a stuck disk accepts a leadership",
    make: () => patched(ElectionGuard, () => ({ bar() {} })),
    breaks: "a node with a faulty disk does not lead",
  },
  {
    name: "sync-latency-not-sent",
    what: "healthy nodes do not report their sync latency, so a slow node keeps leading",
    make: () => patched(DiskMonitor, () => ({ sendReport() {} })),
    breaks: "a shard with a healthy quorum serves in bounded time",
  },
  {
    name: "slow-without-comparison",
    what: "a node takes its disk for slow although all others are as slow",
    make: () => patched(DiskMonitor, () => ({ arePeersFaster: () => true })),
    breaks: "leaders settle on slow disks",
  },
  {
    name: "leaders-return-at-once",
    what: "a node takes its leaderships back as soon as its disk seems healthy",
    make: () =>
      patched(LeadershipBackoff, () => ({
        tick(_nowMs, isFaulty) {
          this.remainingMs = Number(isFaulty);
        },
      })),
    breaks: "leaders settle on slow disks",
  },
]);
