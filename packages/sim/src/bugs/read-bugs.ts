import { META_GROUP } from "sherd/core/base";
import { Traffic } from "sherd/core/replication/leadership";
import { ReadLease, Replica, ReplicaRequests } from "sherd/core/replication/replica";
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

const TICKS_PER_APPLY = 8;

/** A shard's followers and new leaders apply entries only now and then, so a new leader lacks acknowledged writes. */
function laggingSuccessors(): Sabotage {
  const ticks = new WeakMap<Replica, number>();
  return patched(Replica, (original) => ({
    tick(...args) {
      ticks.set(this, (ticks.get(this) ?? 0) + 1);
      original.tick.apply(this, args);
    },
    applyAndServe() {
      const isCurrentLeader = this.leads && this.stateMachine.applied.term === this.term;
      const isDue = (ticks.get(this) ?? 0) % TICKS_PER_APPLY === 0;
      return (this.group === META_GROUP || isCurrentLeader || isDue) && original.applyAndServe.call(this);
    },
  }));
}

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
    timing: laggingSuccessors,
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
