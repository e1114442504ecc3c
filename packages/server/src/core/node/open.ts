import { type GroupId, META_GROUP, NO_REPLICA, type ReplicaId, SherdError } from "../base/index.ts";
import { AppliedState, initialSystemRows, putVoteOnlyRows, walKeptAfter } from "../execution/state-machine/index.ts";
import { BOOTSTRAP } from "../raft/index.ts";
import { allShardsOf, type ClusterMap, isRemoved, membersOf, metaSystemRows } from "../replication/cluster/index.ts";
import { positionWithoutRows, type RecoveredReplica, recoverGroup } from "../replication/replica/index.ts";
import type { Keyspace } from "../storage/store/index.ts";
import type { RecoveredGroup } from "../storage/wal/index.ts";
import { mayDeleteAtStart } from "./history-guard.ts";
import { startRecovery, withForcedTerm } from "./lost-quorum/recovery-start.ts";
import { Node } from "./node.ts";
import type { NodeOptions } from "./options.ts";

export interface OpenNodeOptions extends NodeOptions {
  /**
   * True if the data directory has passed the `BootstrapBarrier` at an earlier start. If one of its initial replicas is
   * missing, that replica has been lost and must not be created again.
   */
  readonly bootstrapped: boolean;
}

/** What the WAL has found on disk for each group. */
type Logs = ReadonlyMap<GroupId, RecoveredGroup>;

interface PlannedReplica {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  readonly rows: () => Map<string, Uint8Array>;
}

/**
 * Starts a node from its write-ahead log (WAL) and its store, in these steps:
 *
 * 1. Delete the replicas that the map lists as removed. They could not be started, because their logs may be gone.
 * 2. Carry out this node's part of a recovery from a lost quorum, if one is running.
 * 3. Create the initial replicas that do not exist yet, each durably before the next. This happens on the first start,
 *    and again if that start was interrupted. `ReplicaReconciler` creates the replicas that are added later.
 * 4. Start every replica, and call `ready`.
 *
 * The replicas of a new data directory still wait at the `BootstrapBarrier` then. The caller must record durably when
 * the barrier opens (`BootstrapBarrier.whenOpen`). Those of a directory with an old format level wait for `Opening`.
 *
 * An error before the first asynchronous step is thrown. A later one is passed to `failed`.
 */
export function openNode(
  options: OpenNodeOptions,
  ready: (node: Node) => void,
  failed: (error: unknown) => void,
): void {
  const { map, self, store } = options;
  const removed = store.keyspaces
    .filter(({ group, replica }) => isRemoved(map, self.id, group, replica))
    .filter((keyspace) => mayDeleteAtStart(options, keyspace));
  const open = (logs: Logs): void => {
    const missing = replicasToCreate(options, new Set(removed.map(({ group }) => group)));
    const start = (): void => {
      try {
        startReplicas(new Node(options), options, logs, ready);
      } catch (error) {
        failed(error);
      }
    };
    if (missing.length === 0) return start();
    // The write-ahead log does not record the creation of a replica, so the store must be flushed to SSTables first.
    createMissing(options, missing, () => store.flushToTables(start));
  };
  deleteRemovedReplicas(options, removed, () => startRecovery(options, open));
}

/**
 * Deletes each replica's log and then its rows, as `ReplicaReconciler` does. Calls `done` immediately if there are
 * none.
 */
function deleteRemovedReplicas({ log, store }: OpenNodeOptions, removed: readonly Keyspace[], done: () => void): void {
  let left = removed.length;
  if (left === 0) return done();
  for (const keyspace of removed) {
    log.remove(keyspace.group, () =>
      store.dropKeyspace(keyspace, () => {
        left -= 1;
        if (left === 0) done();
      }),
    );
  }
  log.startWrite();
}

/** Returns the replicas that must be created before the node starts. Throws if a replica has been lost. */
function replicasToCreate(options: OpenNodeOptions, removedGroups: ReadonlySet<GroupId>): PlannedReplica[] {
  const { map, self, store, log, bootstrapped } = options;
  const present = new Set(store.keyspaces.map(({ group }) => group));
  const missing = initialReplicasOfNode(options).filter(({ group }) => !present.has(group));
  // After a membership change, `ReplicaReconciler` creates the replicas. They are not initial members of their groups.
  const hasMembershipChanged = map.membership !== undefined;
  const hadLog = (group: GroupId): boolean => log.recovered.has(group) && !removedGroups.has(group);
  const added = allShardsOf(map).filter(
    ({ group, creation, replicas }) =>
      creation !== undefined && !present.has(group) && replicas.some(({ node }) => node === self.id),
  );
  const lost =
    missing.find(({ group }) => bootstrapped && (!hasMembershipChanged || hadLog(group))) ??
    added.find(({ group }) => hadLog(group));
  if (lost !== undefined) {
    throw new SherdError("SHERD_STORE_DAMAGED", `Group ${lost.group} is missing from the store of node ${self.name}.`);
  }
  return hasMembershipChanged ? [] : missing;
}

function initialReplicasOfNode(options: OpenNodeOptions): PlannedReplica[] {
  const { map, self } = options;
  const planned: PlannedReplica[] = [];
  for (const member of map.metaReplicas) {
    if (member.node === self.id) {
      planned.push({ group: META_GROUP, replica: member.replica, rows: () => metaSystemRows(map) });
    }
  }
  for (const shard of allShardsOf(map)) {
    if (shard.creation !== undefined) continue;
    for (const member of shard.replicas) {
      if (member.node !== self.id) continue;
      const voters = shard.replicas.map((other) => other.replica);
      planned.push({ group: shard.group, replica: member.replica, rows: () => initialSystemRows(voters) });
    }
  }
  return planned;
}

function createMissing(options: OpenNodeOptions, missing: readonly PlannedReplica[], done: () => void): void {
  const [next, ...rest] = missing;
  if (next === undefined) return done();
  options.store.createKeyspace(next.group, next.replica, next.rows(), () => createMissing(options, rest, done));
}

function startReplicas(node: Node, options: OpenNodeOptions, logs: Logs, ready: (node: Node) => void): void {
  const { log, store } = options;
  const { bootstrapBarrier, opening, recovery, host } = node.components;
  let resetsInFlight = 0;
  let started = false;
  const finish = (): void => {
    if (started && resetsInFlight === 0) ready(node);
  };
  for (const keyspace of store.keyspaces) {
    const recovered = logs.get(keyspace.group);
    const applied = openApplied(keyspace, recovered, options.map);
    const plan = recoverGroup(keyspace.group, recovered, applied);
    if (plan.reset) {
      resetsInFlight += 1;
      log.reset(keyspace.group, plan.truncated.index, plan.truncated.term, plan.hardState, () => {
        resetsInFlight -= 1;
        finish();
      });
    }
    const start = withForcedTerm(keyspace, groupStart(keyspace, applied, plan));
    const open = (): void => {
      host.open(keyspace, start);
      // A vote-only replica must keep its log after this index. If the WAL has dropped those entries, it cannot vote.
      const kept = walKeptAfter(keyspace);
      if (kept !== undefined && plan.truncated.index > kept) node.replicaOf(keyspace.group)?.stopVoting();
    };
    // The replicas of a halted node do not run, and the recovery has to inspect them.
    const openWhenMarked = (): void => (recovery.isHalted ? open() : opening.whenMarked(open));
    if (!options.bootstrapped && hasInitialRaftState(start)) bootstrapBarrier.wait(openWhenMarked);
    else openWhenMarked();
  }
  const { missingNodes } = bootstrapBarrier;
  if (missingNodes.length > 0) {
    const nodes = missingNodes.map((id) => options.map.nodes.get(id)?.name ?? id);
    options.env.log("info", "new replicas are waiting for a first connection to these nodes", { nodes });
  }
  log.startWrite();
  started = true;
  if (resetsInFlight === 0) ready(node);
}

/**
 * Returns the replica's applied state, which is stored in its rows.
 *
 * The rows are unusable if they are corrupt, or if the log has dropped entries that they do not include yet. The rows
 * are then discarded, and the replica continues as a vote-only replica from the position in its log. If the replica is
 * the only voter of its group, the error is thrown instead.
 */
function openApplied(keyspace: Keyspace, log: RecoveredGroup | undefined, map: ClusterMap): AppliedState {
  const read = (): AppliedState => AppliedState.read((name) => keyspace.system(name));
  // A replica that became vote-only at an earlier start is corrupt too, but has stored its applied state again.
  const isStateLost = keyspace.corruption !== undefined && walKeptAfter(keyspace) === undefined;
  if (log === undefined) {
    // Without a log, there is no record of how the replica voted.
    if (isStateLost) throw keyspace.corruption;
    return read();
  }
  const known = isStateLost ? undefined : read();
  if (known !== undefined && log.truncated.index <= known.index) return known;
  const voters = membersOf(map, keyspace.group).map(({ replica }) => replica);
  const error = known === undefined ? keyspace.corruption : logGapError(keyspace, known, log);
  // Keep the only copy, because some of it may still be readable.
  if ((known?.confState.voters ?? voters).length === 1) throw error;
  keyspace.discardRows(error as SherdError);
  const position = positionWithoutRows(log);
  const confState = known?.confState ?? {
    voters,
    learners: [],
    votersOutgoing: [],
    learnersNext: [],
    autoLeave: false,
  };
  putVoteOnlyRows(keyspace, position, confState, known?.logTimeMs ?? 0, log.truncated.index);
  keyspace.setAppliedIndex(position.index);
  return read();
}

function logGapError({ group }: Keyspace, known: AppliedState, log: RecoveredGroup): SherdError {
  const detail = `Group ${group}: the store is at index ${known.index}, but the log is truncated through index ${log.truncated.index}.`;
  return new SherdError("SHERD_LOG_GAP", detail);
}

/** Returns true if the replica has neither voted nor appended an entry. It is then new, or its disk was wiped. */
function hasInitialRaftState({ hardState, applied, last }: RecoveredReplica): boolean {
  const { index: first, term } = BOOTSTRAP;
  return last === first && applied === first && hardState.term === term && hardState.vote === NO_REPLICA;
}

function groupStart(
  keyspace: Keyspace,
  applied: AppliedState,
  plan: ReturnType<typeof recoverGroup>,
): RecoveredReplica {
  return {
    group: keyspace.group,
    replica: keyspace.replica,
    hardState: plan.hardState,
    confState: applied.confState,
    applied: applied.index,
    truncated: plan.truncated,
    termRuns: plan.termRuns,
    last: plan.last,
  };
}
