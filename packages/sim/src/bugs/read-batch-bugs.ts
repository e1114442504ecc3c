import { BatchRows } from "sherd/core/execution/cross-shard";
import { ShardKeyHistory, VALIDATE, ValidationRun } from "sherd/core/execution/state-machine";
import { ReadValidator } from "sherd/core/replication/coordinator";
import { ReplicaRequests } from "sherd/core/replication/replica";
import { ShardOrder } from "sherd/core/service/connection";
import type { Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";
import { patched } from "./cross-shard-bugs.ts";

// These are bugs in the cross-shard batches that write no log entry. `read-batches.slow.test.ts` has a scenario for each.

export const versionsUnchecked: Sabotage = patched(ValidationRun, () => ({ isUnchanged: () => true }));
export const absenceUnchecked: Sabotage = patched(ValidationRun, () => ({ absentSince: () => 0 }));
export const expiredRemovalUnseen: Sabotage = patched(ShardKeyHistory, ({ lastChangeOf }) => ({
  lastRemovalOf: lastChangeOf,
}));
export const expiryUnchecked: Sabotage = patched(ValidationRun, () => ({ hasExpired: () => false }));
export const fieldExpiryUnchecked: Sabotage = patched(BatchRows, () => ({
  nextFieldExpiryAfter: () => Number.MAX_SAFE_INTEGER,
}));
export const logTimeKept: Sabotage = patched(ReadValidator, () => ({ needsLogTime: () => false }));
export const locksIgnored: Sabotage = patched(ValidationRun, () => ({ hasLocks: () => false }));
export const successorIgnored: Sabotage = patched(ValidationRun, () => ({ isSuperseded: () => false }));
export const numberedRequestUnlogged: Sabotage = patched(ReadValidator, () => ({ accepts: () => true }));

export const validatedWithoutQuorum: Sabotage = patched(ReplicaRequests, ({ submitRead, readStale }) => ({
  submitRead(request, args, arrivedMs) {
    (request.spec === VALIDATE ? readStale : submitRead).call(this, request, args, arrivedMs);
  },
}));

export const readOvertakesWrite: Sabotage = patched(ShardOrder, ({ mayStart }) => ({
  mayStart(request, isOrdered) {
    return !request.isWrite || mayStart.call(this, request, isOrdered);
  },
}));

export const readBatchBugs: readonly Bug[] = [
  {
    name: "read-batch-unvalidated",
    what: "a shard confirms the rows of a cross-shard batch of reads although they have changed",
    make: () => versionsUnchecked,
    profile: "transactions",
    workloads: ["transactions"],
    commandNames: ["set"],
    startsNew: true,
    breaks: ["strict serializability", "the bank's total never changes"],
  },
];
