import type { Node } from "./node.ts";
import { problemsOf, type Watches } from "./problems.ts";
import type { GroupStatus, NodeStatus } from "./types.ts";

export interface StatusParts {
  readonly name: string;
  readonly numbers: Readonly<Record<string, number>>;
  readonly watches: Watches;
}

/**
 * What `sherd status` and /readyz report. Ready: every group here runs, has a leader and has caught up with it, and clients
 * are let in. So whoever restarts nodes one by one may go on to the next.
 */
export function nodeStatus(node: Node, { name, numbers, watches }: StatusParts): NodeStatus {
  const groups: GroupStatus[] = [];
  for (const replica of node.replicas()) {
    const leader = replica.leader === 0 ? undefined : node.nodeOf(replica.group, replica.leader);
    groups.push({
      group: replica.group,
      replica: replica.id,
      role: replica.role,
      term: replica.term,
      level: replica.machine.level,
      leader,
      applied: replica.applied,
      commit: node.hardState(replica.group).commit,
      lastIndex: node.log.last(replica.group),
      keys: replica.machine.keyspace.keys,
      behind: watches.catchUp.entriesBehind(replica),
      stopped: replica.stopped?.message,
      damaged: replica.damage?.message,
    });
  }
  const peers = [...node.map.nodes.keys()]
    .filter((peer) => peer !== node.id)
    .map((peer) => ({ node: peer, up: node.isUp(peer) }));
  const problems = [...problemsOf(node, watches), ...node.daemonProblems];
  return {
    id: node.id,
    name,
    ready: !problems.some(({ unready }) => unready),
    mapVersion: node.map.version,
    levels: node.levels,
    groups,
    peers,
    numbers: {
      ...numbers,
      raft_memory_bytes: node.raft.memoryBytes,
      log_retained_bytes: node.log.retainedBytes,
      store_memtable_bytes: node.store.stats.memtableBytes,
      store_cache_bytes: node.store.stats.cacheBytes,
      store_cache_bytes_peak: node.store.stats.cacheBytesPeak,
      store_pinned_bytes: node.store.stats.pinnedBytes,
      store_filters_bytes: node.store.stats.filtersBytes,
      store_cache_hits: node.store.stats.cacheHits,
      store_cache_misses: node.store.stats.cacheMisses,
      store_flushes: node.store.stats.flushes,
      store_flushed_rows: node.store.stats.flushedRows,
      clock_offset_ms: Math.round(watches.clock.offsetMs),
      ...(node.diskFreeBytes !== undefined && { disk_free_bytes: node.diskFreeBytes }),
    },
    problems,
  };
}
