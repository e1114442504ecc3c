import { DurationHistogram, LEVEL_NEWEST, type NodeId } from "../../base/index.ts";
import { KeyspaceStatistics } from "../../execution/state-machine/index.ts";
import { type ClusterMap, NEW_MARKS } from "../../replication/cluster/index.ts";
import type { StatusModel } from "../status/model.ts";

/** Returns the status model of a healthy node that has no replicas and has done no work. */
export function idleStatusModel(id: NodeId, map: ClusterMap): StatusModel {
  return {
    id,
    name: "fake",
    map,
    mapIsCurrent: true,
    ready: true,
    problems: [],
    levels: { ...NEW_MARKS, newest: LEVEL_NEWEST, inForce: LEVEL_NEWEST },
    shuttingDown: false,
    bootstrapWaitsFor: [],
    peers: [],
    replicas: [],
    leaderlessGroups: [],
    awaitsCoordinator: false,
    disk: { full: false, freeBytes: undefined },
    clock: { offsetMs: 0, isSkewed: false },
    iterations: new DurationHistogram(),
    requests: {
      waiting: 0,
      forwardsInFlight: 0,
      forwardsTotal: 0,
      repliesHeldBytes: 0,
      repliesPostponed: 0,
      repliesDropped: 0,
    },
    coordinator: { requests: 0, batches: 0, batchRequestsMax: 0, rounds: 0, retries: 0 },
    atomicReads: { reads: 0, conflicts: 0 },
    wal: { writes: 0, writtenBytes: 0, entries: 0, segments: 0, rewrites: 0, syncs: new DurationHistogram() },
    walRetainedBytes: 0,
    store: {
      memtableBytes: 0,
      cacheBytes: 0,
      cacheBytesPeak: 0,
      pinnedBytes: 0,
      keyIndexBytes: 0,
      cacheHits: 0,
      cacheMisses: 0,
      flushes: 0,
      flushedRows: 0,
      engineWrites: new DurationHistogram(),
      engineWrittenBytes: 0,
    },
    raftMemoryBytes: 0,
    snapshotSentBytes: 0,
    corruptReplicasRemoved: 0,
    keyspace: new KeyspaceStatistics(),
    keysLed: 0,
    keysByDatabase: () => [],
    averageExpiryMs: () => undefined,
    replicationOffsets: () => ({ applied: 0, followers: new Map() }),
  };
}
