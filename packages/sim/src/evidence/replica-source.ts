import { NO_REPLICA } from "sherd/core/base";
import type { Replica } from "sherd/core/replication/replica";
import type { SimHost } from "../node/index.ts";
import type { World } from "../world/index.ts";
import type { Report, Source } from "./observer.ts";

/** A replica lags if it has not applied what it knew to be committed this long ago. */
const LAG_MS = 1_000;
/** A replica that applies nothing for this long is stuck, which is no excuse. */
const STUCK_MS = 2_000;

interface Progress {
  /** The commit index at `committedMs`. */
  committed: number;
  committedMs: number;
  applied: number;
  appliedMs: number;
}

/** The time for which a leader's indexes have held back its writes. */
interface IndexBacklog {
  readonly sinceMs: number;
  progress: string;
  progressMs: number;
}

/** Returns a text that changes whenever one of the replica's indexes scans keys, commits documents or ends a merge. */
export const indexProgressOf = ({ indexes }: Replica): string =>
  (indexes?.statuses ?? []).map((index) => `${index.indexedShare} ${index.documents} ${index.segments}`).join();

/**
 * A laggard must not campaign before it has applied a committed membership change. It votes for no replica with a shorter
 * log either, so those cannot be elected by a quorum that needs it.
 */
function reportOutvoted(laggard: Replica, committed: number, hosts: readonly SimHost[], report: Report): void {
  const { group, applied, leader, lastIndex, failures } = laggard;
  if (leader !== NO_REPLICA || failures.lastConfChange <= applied || failures.lastConfChange > committed) return;
  for (const { name: host, node } of hosts)
    if ((node?.replicaOf(group)?.lastIndex ?? lastIndex) < lastIndex) report("outvoted by a laggard", { host, group });
}

/** The state of the replicas. It uses their log positions, and not the node's own estimates, which are under test. */
export function replicaSource(world: World, hosts: readonly SimHost[]): Source {
  const progresses = new WeakMap<Replica, Progress>();
  const lags = (replica: Replica, committed: number): boolean => {
    const [{ nowMs }, { applied }] = [world, replica];
    const progress = progresses.get(replica) ?? { committed, committedMs: nowMs, applied, appliedMs: nowMs };
    progresses.set(replica, progress);
    if (applied !== progress.applied) Object.assign(progress, { applied, appliedMs: nowMs });
    if (applied >= progress.committed) Object.assign(progress, { committed, committedMs: nowMs });
    return nowMs - progress.committedMs > LAG_MS && nowMs - progress.appliedMs < STUCK_MS;
  };
  const backlogs = new WeakMap<Replica, IndexBacklog>();
  // An index may wait for a long merge, also of another shard's index, so the node's reads of blocks count as progress.
  const awaitsIndexes = (replica: Replica, store: SimHost["store"]): boolean => {
    if (!replica.leads || replica.indexes?.slowsWrites !== true) {
      backlogs.delete(replica);
      return false;
    }
    const [{ nowMs }, progress] = [world, `${store?.stats.indexBlockReads} ${indexProgressOf(replica)}`];
    const backlog = backlogs.get(replica) ?? { sinceMs: nowMs, progress, progressMs: Number.NEGATIVE_INFINITY };
    backlogs.set(replica, backlog);
    if (progress !== backlog.progress) Object.assign(backlog, { progress, progressMs: nowMs });
    return nowMs - backlog.sinceMs > LAG_MS && nowMs - backlog.progressMs < STUCK_MS;
  };
  const needsSnapshot = ({ group, lastIndex }: Replica): boolean =>
    hosts.some(({ node }) => node?.replicaOf(group)?.leads === true && node.log.first(group) > lastIndex + 1);
  const cacheMisses = new WeakMap<object, number>();
  const readsSlowly = (simHost: SimHost): boolean => {
    const { store, hasSlowEngine } = simHost;
    if (store === undefined || !hasSlowEngine) return false;
    const [before, now] = [cacheMisses.get(store) ?? 0, store.stats.cacheMisses];
    cacheMisses.set(store, now);
    return now !== before;
  };
  return (report) => {
    for (const simHost of hosts) {
      const { name: host, node, store, process, slowApplying } = simHost;
      const hasSlowReads = readsSlowly(simHost);
      for (const replica of node?.replicas() ?? []) {
        const { group, stopped, serves, transfers } = replica;
        if (!serves) report(stopped === undefined ? "replica vote-only" : "replica stopped", { host, group });
        const isReceiving = transfers.isReceiving || transfers.installing;
        if (!serves || isReceiving) report("state given up", { host, group });
        if (stopped !== undefined) continue;
        if (isReceiving) report("receiving a snapshot", { host, group });
        else if (needsSnapshot(replica)) report("needs a snapshot", { host, group });
        // `replica.committed` is 0 after a start, until the commit index changes.
        const committed = node?.components.host.commitIndexOf(group) ?? 0;
        const isLagging = lags(replica, committed);
        if (isLagging) reportOutvoted(replica, committed, hosts, report);
        const isSlow = isLagging || slowApplying.entryMs > 0;
        if (isLagging) report("lags in applying", { host, group });
        if (awaitsIndexes(replica, store)) report("leader overloaded", { host, group });
        if (!replica.leads) {
          if (isSlow && replica.requests.hasWritesInDoubt) report("former leader lags", { host, group });
          continue;
        }
        if (isSlow && replica.stateMachine.applied.term === replica.term) report("leader overloaded", { host, group });
        report("leading", { host, group });
        const hasLocks = replica.stateMachine.lockingBatch !== undefined;
        if (hasLocks) report("keys locked", { host, group });
        if (hasLocks && hasSlowReads) report("slow reads under locks", { host, group });
        if (process?.isBusy === true) report("leader busy", { group });
      }
    }
  };
}
