import { readQueuedTwice, slicedReadNotRestarted } from "./admission-bugs.ts";
import { applyingBugs } from "./applying-bugs.ts";
import { archiveBugs } from "./archive-bugs.ts";
import { availabilityBugs } from "./availability-bugs.ts";
import { blobBugs } from "./blob-bugs.ts";
import { blockingReadBugs } from "./blocking-read-bugs.ts";
import type { Bug } from "./bug.ts";
import { clockBugs } from "./clock-bugs.ts";
import { convoyBugs } from "./convoy-bugs.ts";
import { crossShardBugs } from "./cross-shard-bugs.ts";
import { cutOffBugs } from "./cut-off-bugs.ts";
import { allDatabasesFlushed, slotOfFirstKey, swapsForgotten } from "./database-bugs.ts";
import { diskHealthBugs } from "./disk-health-bugs.ts";
import { evictionBugs } from "./eviction-bugs.ts";
import { expiryByLocalClock, getexByLocalClock } from "./expiry-bugs.ts";
import { failedCommandBugs } from "./failed-command-bugs.ts";
import { fenceBugs } from "./fence-bugs.ts";
import { fullDiskBugs } from "./full-disk-bugs.ts";
import { growthBugs } from "./growth-bugs.ts";
import { idleWorkerBugs } from "./idle-worker-bugs.ts";
import { ingestionBugs } from "./ingestion-bugs.ts";
import { keyIndexBugs } from "./key-index-bugs.ts";
import {
  expiryIndexLost,
  keysMomentUnchecked,
  scanForgetsFormerSlots,
  scanSkips,
  ttlCountStale,
} from "./keyspace-bugs.ts";
import { laggingReplicaBugs } from "./lagging-replica-bugs.ts";
import { largeWriteSeenEarly } from "./large-command-bugs.ts";
import { largeReplyBugs } from "./large-reply-bugs.ts";
import { leaderReturnBugs } from "./leader-return-bugs.ts";
import { level3Bugs } from "./level-3-bugs.ts";
import { levelBugs } from "./level-bugs.ts";
import { limitBugs } from "./limit-bugs.ts";
import { linkBugs } from "./link-bugs.ts";
import { listerBugs } from "./lister-bugs.ts";
import {
  diskAcknowledgesEarly,
  logPersistsEarly,
  truncatedBeforeFlush,
  truncatedBeforeSstable,
  voteForgotten,
} from "./log-bugs.ts";
import { machineBugs } from "./machine-bugs.ts";
import { memberBugs } from "./member-bugs.ts";
import { modelBugs } from "./model-bugs.ts";
import { moveBugs } from "./move-bugs.ts";
import { networkHealthBugs } from "./network-health-bugs.ts";
import { overlapBugs } from "./overlap-bugs.ts";
import { pipelineBugs } from "./pipeline-bugs.ts";
import { presetBugs } from "./preset-bugs.ts";
import {
  entriesReused,
  followerReads,
  membershipForgotten,
  messagesBeforePersist,
  readsJoined,
  readWithoutRound,
  refusedAfterPropose,
  someAppendedEarly,
} from "./raft-bugs.ts";
import { rangeBugs } from "./range-bugs.ts";
import { readBatchBugs } from "./read-batch-bugs.ts";
import { readBugs } from "./read-bugs.ts";
import { resendBugs } from "./resend-bugs.ts";
import { retryBugs } from "./retry-bugs.ts";
import { keysInMemory, scanRepeatsSlot, scriptsByLocalClock, scriptsNotReplicated } from "./script-bugs.ts";
import { scriptTimeBugs } from "./script-time-bugs.ts";
import { searchBugs } from "./search-bugs.ts";
import { sessionBugs } from "./session-bugs.ts";
import { slotOrderBugs } from "./slot-order-bugs.ts";
import { slowApplyingBugs } from "./slow-applying-bugs.ts";
import { spuriousErrorBugs } from "./spurious-error-bugs.ts";
import { standbyBugs } from "./standby-bugs.ts";
import {
  batchIsTorn,
  deletionsLost,
  indexFalseNegative,
  olderBatchLost,
  replicaReused,
  repliesOverwritten,
  snapshotInPlace,
  snapshotsMixed,
  staleDuringSnapshot,
  staleFetch,
  tableNotAwaited,
  unreadKeysAbsent,
} from "./store-bugs.ts";
import { subscriberCountBugs } from "./subscriber-count-bugs.ts";
import { throwingRequestBugs } from "./throwing-request-bugs.ts";
import {
  costlyReads,
  transactionHalfDone,
  transactionLimitsReset,
  transactionSeenEarly,
  versionKept,
  watchIgnored,
} from "./transaction-bugs.ts";
import { valueBugs } from "./values.ts";
import { walBugs } from "./wal-bugs.ts";

/** All deliberate bugs. The simulator must detect each of them. */
export const bugs: readonly Bug[] = [
  {
    name: "disk-early",
    what: "the disk acknowledges a write before it is durable",
    make: () => diskAcknowledgesEarly,
    profile: "crashes",
    breaks: "durable WAL writes survive a restart",
  },
  {
    name: "slot-of-first-key",
    what: "some processes look up all keys of a command in the slot of the first key",
    make: () => slotOfFirstKey,
    profile: "crashes",
    breaks: "replicas apply entries identically",
  },
  {
    name: "flushdb-all",
    what: "FLUSHDB deletes the keys of all databases",
    make: () => allDatabasesFlushed,
    profile: "crashes",
    breaks: ["the applied index is atomic with its data", "replicas apply entries identically"],
  },
  {
    name: "swaps-forgotten",
    what: "the effect of SWAPDB is lost at a restart",
    make: () => swapsForgotten,
    profile: "crashes",
    breaks: "replicas apply entries identically",
  },
  {
    name: "log-early",
    what: "the WAL reports entries as durable before they are",
    make: () => logPersistsEarly,
    profile: "crashes",
    breaks: "durable WAL writes survive a restart",
  },
  ...levelBugs,
  {
    name: "vote-forgotten",
    what: "a restart loses the current term and vote",
    make: () => voteForgotten,
    profile: "crashes",
    breaks: "durable WAL writes survive a restart",
  },
  {
    name: "read-without-round",
    what: "a leader serves reads without confirming its leadership",
    make: () => readWithoutRound,
    profile: "leases",
    // A lease would make the new leader wait, which shortens the time in which both serve.
    profileChanges: { leases: 0, faults: ["deposed unawares"], share: 1, everyMs: [100, 500], network: "good" },
    commandNames: [],
    breaks: "linearizability",
  },
  {
    name: "torn-batch",
    what: "the applied index is durable without its rows",
    make: () => batchIsTorn,
    profile: "crashes",
    breaks: "the applied index is atomic with its data",
  },
  {
    name: "false-refusal",
    what: "a command that took effect gets a definite error",
    make: () => refusedAfterPropose,
    profile: "network",
    breaks: "linearizability",
  },
  {
    name: "truncated-before-flush",
    what: "the WAL drops entries that the store has not flushed",
    make: () => truncatedBeforeFlush,
    profile: "crashes",
    breaks: { assertion: "only applied entries are truncated" },
  },
  {
    name: "truncated-before-sstable",
    what: "the WAL drops entries whose rows are only in the engine's own log",
    make: () => truncatedBeforeSstable,
    profile: "crashes",
    breaks: { error: "SHERD_STORE_DAMAGED" },
  },
  {
    name: "read-twice",
    what: "a read that admission control queued is executed twice",
    make: () => readQueuedTwice,
    profile: "fault-free",
    breaks: { assertion: "a request is completed once each time that it is sent" },
  },
  {
    name: "sliced-read-not-restarted",
    what: "a time-sliced read transaction does not restart when a key that it has read changes",
    make: () => slicedReadNotRestarted,
    profile: "tight",
    workloads: ["atomic-reads"],
    commandNames: ["get", "mset"],
    breaks: "a transaction reads one consistent state",
  },
  {
    name: "messages-early",
    what: "votes and acknowledgements are sent before they are durable",
    make: () => messagesBeforePersist,
    profile: "crashes",
    breaks: "acknowledgements and votes are durable before they are sent",
  },
  {
    name: "membership-forgotten",
    what: "a restarted replica forgets the other members of its group",
    make: () => membershipForgotten,
    profile: "crashes",
    breaks: "at most one leader per term",
  },
  {
    name: "replica-reused",
    what: "a node with a wiped disk rejoins under its old replica ids",
    make: replicaReused,
    profile: "crashes",
    breaks: "durable WAL writes survive a restart",
  },
  {
    name: "snapshot-in-place",
    what: "a crash during a snapshot install leaves neither the old rows nor the new ones",
    make: () => snapshotInPlace,
    profile: "crashes",
    breaks: { error: "SHERD_STORE_DAMAGED" },
  },
  {
    name: "snapshots-mixed",
    what: "a resumed snapshot transfer sends rows from a different point in time",
    make: snapshotsMixed,
    profile: "tight",
    breaks: "replicas catch up",
  },
  {
    name: "older-batch-lost",
    what: "the engine loses an older write batch while newer ones survive",
    make: () => olderBatchLost,
    profile: "crashes",
    breaks: { error: "SHERD_STORE_DAMAGED" },
  },
  {
    name: "replies-overwritten",
    what: "memory that a reply references is overwritten before the reply is sent",
    make: () => repliesOverwritten,
    profile: "tight",
    breaks: "linearizability",
  },
  {
    name: "table-not-awaited",
    what: "a write batch that bypassed the engine's log counts as durable before its SSTable is written",
    make: () => tableNotAwaited,
    profile: "crashes",
    engine: "leveldb",
    breaks: { error: "SHERD_STORE_DAMAGED" },
  },
  {
    name: "deletions-lost",
    what: "deleted rows reappear",
    make: () => deletionsLost,
    profile: "crashes",
    breaks: "the applied index is atomic with its data",
  },
  {
    name: "unread-keys-absent",
    what: "keys that a size-limited engine read did not reach are treated as nonexistent",
    make: () => unreadKeysAbsent,
    profile: "tight",
    breaks: "replicas apply entries identically",
  },
  {
    name: "stale-fetch",
    what: "the engine returns an older version of a row than the flushed one",
    make: () => staleFetch,
    profile: "default",
    breaks: "replicas apply entries identically",
  },
  {
    name: "stale-during-snapshot",
    what: "the engine returns an older version of a row than the flushed one while a snapshot is open",
    make: () => staleDuringSnapshot,
    profile: "default",
    breaks: "replicas apply entries identically",
  },
  {
    name: "index-false-negative",
    what: "the key index reports flushed rows as nonexistent",
    make: () => indexFalseNegative,
    profile: "default",
    breaks: "replicas apply entries identically",
  },
  {
    name: "follower-reads",
    what: "a follower serves reads on connections that never sent READONLY",
    make: () => followerReads,
    profile: "fault-free",
    breaks: "a read waits until the leadership is confirmed",
  },
  {
    name: "expiry-by-local-clock",
    what: "keys expire by the local clock of the replica's host",
    make: () => expiryByLocalClock,
    profile: "clocks",
    commandNames: ["psetex", "pexpire", "append", "incr"],
    startsNew: true,
    breaks: "replicas apply entries identically",
  },
  {
    name: "watch-ignored",
    what: "EXEC does not check whether a watched key has changed",
    make: () => watchIgnored,
    profile: "fault-free",
    breaks: "linearizability",
  },
  {
    name: "scripts-by-local-clock",
    what: "a script sees the local time of the host that applies it",
    make: () => scriptsByLocalClock,
    profile: "clocks",
    breaks: "replicas apply entries identically",
  },
  {
    name: "scripts-not-replicated",
    what: "the script cache belongs to the process instead of the shard",
    make: () => scriptsNotReplicated,
    profile: "crashes",
    breaks: "replicas apply entries identically",
  },
  {
    name: "keys-in-memory",
    what: "KEYS in a script returns only the keys that the replica has in memory",
    make: () => keysInMemory,
    profile: "crashes",
    breaks: "replicas apply entries identically",
  },
  {
    name: "scan-repeats-slot",
    what: "a page of SCAN in a script repeats the last slot of the previous page",
    make: scanRepeatsSlot,
    profile: "transactions",
    workloads: ["transactions", "pipelines", "order-modes"],
    commandNames: ["set"],
    startsNew: true,
    breaks: "the bank's total never changes",
  },
  ...valueBugs,
  ...level3Bugs,
  ...largeReplyBugs,
  {
    name: "transaction-half-done",
    what: "a transaction is applied only in part",
    make: () => transactionHalfDone,
    profile: "fault-free",
    workloads: ["transactions"],
    commandNames: ["set"],
    startsNew: true,
    breaks: "the bank's total never changes",
  },
  {
    name: "transaction-seen-early",
    what: "requests between the time slices of a transaction see its uncommitted writes",
    make: () => transactionSeenEarly,
    profile: "tight",
    profileChanges: { faults: ["cut"], network: "good", store: { flushBytes: 1, flushAgeMs: 1 } },
    startsNew: true,
    breaks: { assertion: "a flush begins between commands" },
  },
  {
    name: "large-write-seen-early",
    what: "a large write stores a part of its elements when it pauses between two time slices",
    make: () => largeWriteSeenEarly,
    profile: "tight",
    commandNames: ["sadd", "lpush", "rpush", "lrange", "smembers"],
    breaks: { assertion: "a flush begins between commands" },
  },
  {
    name: "transaction-limits-reset",
    what: "some processes reset a transaction's used-up limits between its time slices",
    make: () => transactionLimitsReset,
    timing: () => costlyReads,
    profile: "tight",
    commandNames: ["getset"],
    breaks: "replicas apply entries identically",
  },
  {
    name: "scan-skips",
    what: "SCAN omits a key that exists throughout the scan",
    make: () => scanSkips,
    profile: "fault-free",
    breaks: "SCAN and DBSIZE match the existing keys",
  },
  {
    name: "scan-forgets-former-slots",
    what: "SCAN on the cluster port omits a shard whose leader has moved since the client asked for the topology",
    make: () => scanForgetsFormerSlots,
    profile: "crashes",
    breaks: "SCAN and DBSIZE match the existing keys",
  },
  keysMomentUnchecked,
  {
    name: "expiry-index-lost",
    what: "keys with a TTL are missing from the key expiry index",
    make: () => expiryIndexLost,
    profile: "fault-free",
    breaks: "the applied index is atomic with its data",
  },
  {
    name: "appended-early",
    what: "one acknowledgement in fifty is sent before its entries are durable",
    make: () => someAppendedEarly,
    profile: "fault-free",
    breaks: "acknowledgements and votes are durable before they are sent",
  },
  {
    name: "entries-reused",
    what: "a leader reuses an applied entry's buffer, so a slow follower receives wrong bytes",
    make: () => entriesReused,
    profile: "network",
    breaks: "committed entries match",
  },
  {
    name: "reads-joined",
    what: "a read shares the reply of an earlier in-flight read of the same key",
    make: () => readsJoined,
    profile: "fault-free",
    breaks: "a read waits until the leadership is confirmed",
  },
  {
    name: "ttl-count-stale",
    what: "the count of keys with a TTL is not written atomically with those keys",
    make: () => ttlCountStale,
    profile: "fault-free",
    breaks: ["the applied index is atomic with its data", "the comparison finds equal replicas"],
  },
  {
    name: "version-kept",
    what: "setting or removing a TTL keeps the key's version, so WATCH misses the change",
    make: () => versionKept,
    profile: "fault-free",
    breaks: "every change of a row changes its version",
  },
  {
    name: "getex-by-local-clock",
    what: "GETEX computes the expiry time from the local clock of the replica's host",
    make: () => getexByLocalClock,
    profile: "fault-free",
    breaks: "replicas apply entries identically",
  },
  ...limitBugs,
  ...sessionBugs,
  ...blockingReadBugs,
  ...ingestionBugs,
  ...keyIndexBugs,
  ...rangeBugs,
  ...crossShardBugs,
  ...overlapBugs,
  ...readBatchBugs,
  ...fullDiskBugs,
  ...spuriousErrorBugs,
  ...readBugs,
  ...pipelineBugs,
  ...slotOrderBugs,
  ...moveBugs,
  ...clockBugs,
  ...scriptTimeBugs,
  ...machineBugs,
  ...diskHealthBugs,
  ...networkHealthBugs,
  ...resendBugs,
  ...laggingReplicaBugs,
  ...slowApplyingBugs,
  ...growthBugs,
  ...leaderReturnBugs,
  ...linkBugs,
  ...availabilityBugs,
  ...throwingRequestBugs,
  ...failedCommandBugs,
  ...cutOffBugs,
  ...walBugs,
  ...presetBugs,
  ...listerBugs,
  ...subscriberCountBugs,
  ...convoyBugs,
  ...fenceBugs,
  ...applyingBugs,
  ...idleWorkerBugs,
  ...memberBugs,
  ...modelBugs,
  ...retryBugs,
  ...archiveBugs,
  ...standbyBugs,
  ...blobBugs,
  ...evictionBugs,
  ...searchBugs,
];

export const bugByName = (name: string): Bug | undefined => bugs.find((bug) => bug.name === name);
