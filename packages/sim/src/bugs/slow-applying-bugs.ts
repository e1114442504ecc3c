import { BacklogLimit } from "sherd/core/node";
import { LeaderHints } from "sherd/core/replication/leadership";
import { Replica } from "sherd/core/replication/replica";
import { replaceMethods } from "../node/index.ts";
import { INVARIANTS, SLOW_APPLYING } from "../slow-applying/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

export const slowApplyingBugs: readonly Bug[] = withProfile(SLOW_APPLYING, [
  {
    name: "storing-waits-for-applying",
    what: "a follower takes no appends while its queue in memory is full",
    make: () => patched(BacklogLimit, () => ({ isReachedBy: ({ hasBacklog }) => hasBacklog })),
    situation: "the quorum needs a follower that lags",
    breaks: INVARIANTS.serves,
  },
  {
    name: "backlog-stays-in-memory",
    what: "the Raft core keeps the entries that a follower reads back from its WAL",
    make: () => ({ raft: (core) => replaceMethods(core, { release() {} }) }),
    situation: "the quorum needs a follower that lags",
    breaks: INVARIANTS.memory,
  },
  {
    name: "backlog-without-limit",
    what: "a follower takes appends although its WAL has no room for them",
    make: () => patched(BacklogLimit, () => ({ isReachedBy: () => false })),
    situation: "the backlog fills the WAL",
    breaks: INVARIANTS.room,
  },
  {
    name: "laggard-is-given-leadership",
    what: "a leader ignores the lags that its followers report",
    make: () => patched(LeaderHints, () => ({ applyLagMsOf: () => 0 })),
    situation: "the preferred leader restarts with a backlog",
    breaks: [INVARIANTS.rests, INVARIANTS.serves],
  },
  {
    name: "laggard-keeps-leadership",
    what: "a replica that wins an election with a backlog does not hand the leadership over",
    make: () =>
      patched(Replica, ({ opened }) => ({
        opened() {
          opened.call(this);
          Object.defineProperty(this, "leadsWithOldEntries", { value: false });
        },
      })),
    situation: "the leader is killed, and the follower that lags has the longer log",
    breaks: INVARIANTS.serves,
  },
]);
