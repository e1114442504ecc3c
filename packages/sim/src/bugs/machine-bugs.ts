import { Balancer, Spread, Surplus } from "sherd/core/replication/cluster";
import { ClockVotes } from "sherd/core/replication/leadership";
import { GROWTH, MACHINES, REPLICA_COUNT } from "../machines/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

const sharedMachineBugs: readonly Bug[] = withProfile(MACHINES, [
  {
    name: "clock-vote-per-node",
    what: "every node votes on the time, so one large machine is a majority",
    make: () => patched(ClockVotes, () => ({ areByMachine: () => false })),
    breaks: "one machine cannot set the time",
  },
  {
    name: "dead-machine-replaced-by-live-ones",
    what: "the replicas of a dead machine move to machines that have a voter already",
    make: () => patched(Spread, () => ({ conflicts: () => false })),
    breaks: "no machine gets a second voter",
  },
  {
    name: "new-shard-avoids-dead-machine",
    what: "a new shard gets two voters on one machine while another is down",
    make: () => patched(Spread, () => ({ allows: () => true })),
    breaks: "no machine gets a second voter",
  },
]);

export const machineBugs: readonly Bug[] = [
  ...sharedMachineBugs,
  ...withProfile(REPLICA_COUNT, [
    {
      name: "shrinking-keeps-failed-replicas",
      what: "a group with too many replicas chooses those that leave without regard to their health",
      make: () => patched(Surplus, () => ({ hasFailed: () => false, isBehind: () => false })),
      breaks: "a shrinking group gives up its failed replicas",
    },
  ]),
  ...withProfile(GROWTH, [
    {
      name: "moves-without-limit",
      what: "balancing starts all moves to a new node at once",
      make: () => patched(Balancer, () => ({ hasRoom: () => true })),
      breaks: "no node exceeds its limit of moves",
    },
  ]),
];
