import { type GroupId, index, META_GROUP, NO_REPLICA, type NodeId, type ReplicaId, term } from "../base/index.ts";
import { type Env, recordEvent } from "../env/index.ts";
import { joiningSystemRows, newShardRows } from "../execution/state-machine/index.ts";
import { BOOTSTRAP, type RaftCore } from "../raft/index.ts";
import {
  allShardsOf,
  type ClusterMap,
  type CurrentMap,
  isRemoved,
  isShardRemoved,
  placementsOf,
  preferredLeader,
  type ShardCreation,
  shardInfoOf,
  waitingMetaRows,
} from "../replication/cluster/index.ts";
import type { RecoveredReplica, Replica } from "../replication/replica/index.ts";
import type { Opening } from "../replication/upgrade/index.ts";
import type { Keyspace, Store } from "../storage/store/index.ts";
import type { Log } from "../storage/wal/index.ts";
import type { BootstrapBarrier } from "./bootstrap-barrier.ts";
import type { HistoryGuard } from "./history-guard.ts";
import type { ReplicaHost } from "./replica-host.ts";

/** A new shard's preferred leader campaigns for at most this many ticks. Then Raft's election timeout takes over. */
const CAMPAIGN_TICKS = 40;

interface ReconcilerDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "log" | "eventLog" | "requestIteration">;
  readonly map: CurrentMap;
  readonly log: Pick<Log, "remove" | "reset">;
  readonly raft: Pick<RaftCore, "campaign">;
  readonly bootstrapBarrier: Pick<BootstrapBarrier, "isOpen">;
  readonly opening: Pick<Opening, "isWaiting">;
  readonly store: Pick<Store, "keyspaces" | "createKeyspace" | "dropKeyspace" | "flushToTables">;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly history: Pick<HistoryGuard, "requestDeletion">;
  readonly host: Pick<ReplicaHost, "open" | "close">;
}

/**
 * Creates the replicas that the current map assigns to this node, and deletes those that it lists as removed. A replica
 * that the map does not mention is left alone, because the map may be older than the replica.
 */
export class ReplicaReconciler {
  readonly #deps: ReconcilerDependencies;
  /** Groups whose replica is being created or deleted. */
  readonly #inProgress: Set<GroupId> = new Set();
  /** The new shards in which this node campaigns, each with the number of ticks that are left. */
  readonly #campaigns: Map<GroupId, number> = new Map();
  #reconciled: ClusterMap | undefined;
  /** The number of corrupt replicas deleted since the process started. */
  corruptReplicasRemoved = 0;

  constructor(deps: ReconcilerDependencies) {
    this.#deps = deps;
  }

  tick(): void {
    this.#reconcile();
    for (const [group, ticksLeft] of this.#campaigns) this.#campaign(group, ticksLeft);
  }

  /** Call this in every iteration, so that a new shard does not wait for a tick. */
  checkMap(): void {
    if (this.#deps.map.current !== this.#reconciled) this.#reconcile();
  }

  /** Starts the creations and deletions that are possible now. The rest follow on later ticks. */
  #reconcile(): void {
    const { self, map, replicas, store } = this.#deps;
    if (this.#deps.opening.isWaiting) return;
    this.#reconciled = map.current;
    for (const local of replicas.values()) {
      if (isShardRemoved(map.current, local.group) && !local.transfers.installing) this.#remove(local);
    }
    // Until the membership changes, the replicas of the bootstrap plan are created by `openNode`.
    const placements =
      map.current.membership === undefined
        ? allShardsOf(map.current).filter(({ creation }) => creation !== undefined)
        : placementsOf(map.current);
    for (const { group, replicas: members } of placements) {
      if (this.#inProgress.has(group)) continue;
      const local = replicas.get(group);
      if (local !== undefined) {
        if (isRemoved(map.current, self, group, local.id) && !local.transfers.installing) this.#remove(local);
        continue;
      }
      const planned = members.find(({ node }) => node === self);
      if (planned === undefined) continue;
      // A replica that has rows but is not running is waiting at the `BootstrapBarrier`.
      const isAtBarrier = store.keyspaces.some((keyspace) => keyspace.group === group);
      if (isAtBarrier) continue;
      const creation = shardInfoOf(map.current, group)?.creation;
      if (creation?.voters.includes(planned.replica) !== true) this.#createJoiningReplica(group, planned.replica);
      // While the barrier is closed, this may be a wiped directory whose replica has voted before.
      else if (this.#deps.bootstrapBarrier.isOpen) this.#createInitialVoter(group, planned.replica, creation);
    }
  }

  /** Creates a replica that joins an existing group. It starts empty, and gets a snapshot from the leader. */
  #createJoiningReplica(group: GroupId, replica: ReplicaId): void {
    const rows = group === META_GROUP ? waitingMetaRows(this.#deps.map.current) : joiningSystemRows();
    this.#create(group, replica, rows, (keyspace) => this.#deps.host.open(keyspace, emptyGroupStart(group, replica)));
  }

  /** Creates one of the first voters of a new shard. */
  #createInitialVoter(group: GroupId, replica: ReplicaId, { voters, level }: ShardCreation): void {
    const { self, map, log, host } = this.#deps;
    this.#create(group, replica, newShardRows(voters, level), (keyspace) => {
      const start = firstGroupStart(group, replica, voters);
      log.reset(group, start.truncated.index, start.truncated.term, start.hardState, () => {});
      host.open(keyspace, start);
      if (preferredLeader(map.current, group)?.node === self) this.#campaign(group, CAMPAIGN_TICKS);
    });
  }

  /**
   * Starts an election, so that a new shard need not wait for its first election timeout. The other nodes drop the
   * pre-vote request until they have created their replicas, so this is repeated on every tick until the term rises.
   */
  #campaign(group: GroupId, ticksLeft: number): void {
    const replica = this.#deps.replicas.get(group);
    if (ticksLeft === 0 || replica?.serves !== true || replica.term !== BOOTSTRAP.term) {
      this.#campaigns.delete(group);
      return;
    }
    this.#campaigns.set(group, ticksLeft - 1);
    this.#deps.raft.campaign(group);
  }

  #create(group: GroupId, replica: ReplicaId, rows: Map<string, Uint8Array>, open: (keyspace: Keyspace) => void): void {
    const { store, env } = this.#deps;
    this.#inProgress.add(group);
    store.createKeyspace(group, replica, rows, (keyspace) =>
      // The WAL records the replica's votes and entries, but not its creation. The new rows must therefore be durable
      // in SSTables before the replica starts.
      store.flushToTables(() => {
        this.#inProgress.delete(group);
        env.log("info", "replica created", { group, replica });
        open(keyspace);
      }),
    );
    env.requestIteration();
  }

  /**
   * Deletes the log before the rows. After a crash, leftover rows are deleted at the next start, whereas a log without
   * rows would be taken for corruption.
   */
  #remove(replica: Replica): void {
    if (!this.#deps.history.requestDeletion(replica)) return;
    const { log, store, env } = this.#deps;
    const { group, keyspace } = replica;
    this.#inProgress.add(group);
    if (replica.corruption !== undefined) {
      // The count raises an alert about the disk, which is not to blame for a failed command.
      if (replica.corruption.code !== "SHERD_REPLICA_DISCARDED") this.corruptReplicasRemoved += 1;
      const text = `a replica that has discarded its rows is rebuilt from the others (${replica.corruption.code})`;
      recordEvent(env, { kind: "replica-rebuilt", group, text });
    }
    this.#deps.host.close(replica);
    log.remove(group, () => store.dropKeyspace(keyspace, () => this.#inProgress.delete(group)));
    env.requestIteration();
  }
}

/** The Raft state of a new replica, which waits for a snapshot from its leader. */
const emptyGroupStart = (group: GroupId, replica: ReplicaId): RecoveredReplica => ({
  group,
  replica,
  hardState: { term: term(0), vote: NO_REPLICA, commit: index(0) },
  confState: { voters: [], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false },
  applied: index(0),
  truncated: { index: index(0), term: term(0) },
  termRuns: [],
  last: index(0),
});

/** The Raft state of one of the first voters of a group. */
const firstGroupStart = (group: GroupId, replica: ReplicaId, voters: readonly ReplicaId[]): RecoveredReplica => ({
  group,
  replica,
  hardState: { term: BOOTSTRAP.term, vote: NO_REPLICA, commit: BOOTSTRAP.index },
  confState: { voters, learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false },
  applied: BOOTSTRAP.index,
  truncated: { index: BOOTSTRAP.index, term: BOOTSTRAP.term },
  termRuns: [],
  last: BOOTSTRAP.index,
});
