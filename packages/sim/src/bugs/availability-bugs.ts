/** Bugs that lose nothing and end by themselves, well within the 30 s that a cluster gets to recover. */

import { ELECTION_TICKS, TICK_MS } from "sherd/core/base";
import { Role } from "sherd/core/raft";
import { Elections } from "sherd/core/replication/leadership";
import { Backoff } from "sherd/core/transport";
import { SERVES } from "../availability/index.ts";
import { type Bug, withProfile } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

const DELAY_MS = 8_000;

export const availabilityBugs: readonly Bug[] = withProfile("availability", [
  {
    name: "late-failover",
    what: "followers wait 8 s longer before they give up a silent leader",
    workloads: ["availability"],
    profileChanges: { faults: ["isolate", "pause"], share: 1, hasLastingFault: true },
    make: () => {
      const heldTicks = new WeakMap<object, number>();
      return patched(Elections, ({ tickReplica }) => ({
        tickReplica(replica, ...rest) {
          const isDue = replica.role === Role.follower && replica.leaderSilentTicks + 2 >= ELECTION_TICKS;
          const held = isDue ? (heldTicks.get(replica) ?? 0) + 1 : 0;
          heldTicks.set(replica, held);
          return (isDue && held * TICK_MS < DELAY_MS) || tickReplica.call(this, replica, ...rest);
        },
      }));
    },
    breaks: SERVES,
  },
  {
    name: "late-redial",
    what: "a node waits 8 s longer before it dials a peer again",
    workloads: ["availability"],
    profileChanges: { faults: ["cut", "partition all"], share: 1 },
    make: () =>
      patched(Backoff, ({ failed }) => ({
        failed(nowMs) {
          failed.call(this, nowMs + DELAY_MS);
        },
      })),
    breaks: SERVES,
  },
]);
