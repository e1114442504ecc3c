import { DropReason } from "sherd/core/raft";
import { BusyNodes } from "sherd/core/replication/leadership";
import { ReplicaRequests } from "sherd/core/replication/replica";
import { FullLinks } from "sherd/core/replication/routing";
import { RESENDS } from "../resends/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

const NO_RESEND = "nothing is resent over a connection that still has it";
const NO_ERROR = "a full link only slows its clients down";

export const resendBugs: readonly Bug[] = withProfile(RESENDS, [
  {
    name: "resend-timer-ignores-queue",
    what: "the timer that resends a request runs while the request waits for a link",
    make: () => patched(FullLinks, () => ({ queuedUntilMs: () => 0 })),
    breaks: NO_RESEND,
  },
  {
    name: "full-link-report-ignored",
    what: "a node allows for its own full links, but not for those of the leader",
    make: () => patched(FullLinks, () => ({ onReport() {} })),
    breaks: [NO_RESEND, NO_ERROR],
  },
  {
    name: "full-link-times-out",
    what: "the wait for a full link counts against a request's timeout",
    make: () => patched(FullLinks, () => ({ delays: () => false })),
    breaks: NO_ERROR,
  },
  {
    name: "late-heartbeat-starts-election",
    what: "a follower's election timer runs while the heartbeats are behind the data in flight",
    make: () => patched(BusyNodes, () => ({ onFullLink() {} })),
    situation: "heartbeats wait",
    breaks: "a full link causes no election",
  },
  {
    name: "transfer-returns-writes",
    what: "a leader returns forwarded writes during a leadership transfer, which then fails",
    make: () =>
      patched(ReplicaRequests, ({ onDropped }) => ({
        onDropped(proposalId, reason) {
          onDropped.call(this, proposalId, reason === DropReason.transferring ? DropReason.full : reason);
        },
      })),
    situation: "a transfer fails",
    breaks: NO_RESEND,
  },
]);
