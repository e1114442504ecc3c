/** Bugs in the rules that save round trips. They need steady loads, so the suite `simulated-leader-placement` finds them. */

import { BatchAttempt } from "sherd/core/replication/coordinator";
import { Traffic } from "sherd/core/replication/leadership";
import { ReadIndexQueue } from "sherd/core/replication/replica";
import type { Sabotage } from "../node/index.ts";
import { patched } from "./cross-shard-bugs.ts";

const demandWithout = (reason: "hasClearMajority" | "keepsAtCoordinator"): Sabotage =>
  patched(Traffic, ({ demandOf }) => ({
    demandOf(...args) {
      return { ...demandOf.apply(this, args), [reason]: false };
    },
  }));

/** The coordinator draws leaders away from the node that has all clients. */
export const gatheringIgnoresClients: Sabotage = demandWithout("hasClearMajority");

/** The coordinator's node returns the leaders that it has drawn to their preferred replicas. */
export const gatheredLeadersReturn: Sabotage = demandWithout("keepsAtCoordinator");

/** Not even a batch that has met another writer locks its keys before it fetches them. */
export const retryWithoutLocks: Sabotage = patched(BatchAttempt, () => ({ locksBeforeFetch: () => false }));

/** The queue forgets who has sent a read that needs a round, so the sender's confirmed reads overtake it. */
export const readOvertakesItsSender: Sabotage = patched(ReadIndexQueue, ({ add }) => ({
  add(request, args, arrivedMs) {
    Object.defineProperty(request, "sender", { value: undefined, configurable: true });
    add.call(this, request, args, arrivedMs);
    Reflect.deleteProperty(request, "sender");
  },
}));
