import { WriteLimiter } from "sherd/core/node";
import { SnapshotTransfers, WalPins } from "sherd/core/replication/replica";
import { INVARIANTS, LAGGING_REPLICA } from "../lagging-replica/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

export const laggingReplicaBugs: readonly Bug[] = withProfile(LAGGING_REPLICA, [
  {
    name: "wal-ignores-data-size",
    what: "the WAL keeps no more than its usual limit for an absent replica",
    make: () => ({
      node(node) {
        Object.defineProperty(node.log.room, "dataBytes", { get: () => 0, set() {} });
        return node;
      },
    }),
    breaks: INVARIANTS.copies,
  },
  {
    name: "pin-ends-at-installation",
    what: "the entries after a snapshot are unpinned before the replica has them",
    make: () => patched(WalPins, ({ drop }) => ({ installed: drop })),
    breaks: INVARIANTS.copies,
  },
  {
    name: "returning-replica-unpinned",
    what: "a replica that catches up without a snapshot gets no pin",
    make: () => patched(WalPins, () => ({ search() {} })),
    breaks: [INVARIANTS.copies, INVARIANTS.current],
  },
  {
    name: "clients-never-give-way",
    what: "the nodes ignore the limit that a leader asks for",
    make: () => patched(WriteLimiter, () => ({ limit() {} })),
    breaks: [INVARIANTS.copies, INVARIANTS.current],
  },
  {
    name: "hopeless-copy-repeats",
    what: "a copy that had no room begins again at once",
    make: () =>
      patched(SnapshotTransfers, ({ send }) => ({
        send(peer) {
          this.postponed.clear();
          send.call(this, peer);
        },
      })),
    breaks: INVARIANTS.copies,
  },
]);
