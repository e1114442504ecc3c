import { Traffic } from "sherd/core/replication/leadership";
import { ReadLease, ReplicaRequests } from "sherd/core/replication/replica";
import type { Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

export const leaseFromReply: Sabotage = patched(ReadLease, (original) => ({
  onRoundConfirmed(context) {
    original.onRoundDropped.call(this, context);
    original.onRoundBegun.call(this, context);
    original.onRoundConfirmed.call(this, context);
  },
}));

export const successorDoesNotWait: Sabotage = patched(ReadLease, () => ({ onElected() {} }));

const forwardedReadAtOnce: Sabotage = patched(ReplicaRequests, (original) => ({
  submitRead(request, args, arrivedMs) {
    const serve = request.confirmation === undefined ? original.submitRead : original.readStale;
    serve.call(this, request, args, arrivedMs);
  },
}));

/** Bugs in the reads that need no ReadIndex round, and in the placement of leaders near their clients. */
export const readBugs: readonly Bug[] = [
  {
    name: "lease-from-reply",
    what: "a read lease is counted from the reply to a round, not from when the round was sent",
    make: () => leaseFromReply,
    profile: "leases",
    startsNew: true,
    breaks: "a read waits until the leadership is confirmed",
  },
  {
    name: "successor-does-not-wait",
    what: "a new leader applies entries while its predecessor may still have a read lease",
    make: () => successorDoesNotWait,
    profile: "leases",
    startsNew: true,
    breaks: "a new leader applies nothing while its predecessor may have a lease",
  },
  {
    name: "forwarded-read-at-once",
    what: "a read that its sender confirms is served at once, before earlier reads and before committed entries are applied",
    make: () => forwardedReadAtOnce,
    profile: "leases",
    startsNew: true,
    breaks: "linearizability",
  },
  {
    name: "forwarded-traffic-local",
    what: "a leader counts forwarded requests as those of its own clients, so it never follows the traffic",
    make: () =>
      patched(Traffic, () => ({
        countForwarded(group, _from, kind) {
          this.countLocal(group, false, kind);
        },
      })),
    profile: "leases",
    commandNames: [],
    startsNew: true,
    breaks: "a leader follows the traffic",
  },
];
