import { type GroupId, index, META_GROUP, NO_REPLICA, type NodeId, type ReplicaId, term } from "../base/index.ts";
import type { Env } from "../env/index.ts";
import { waitingSystemRows } from "../execution/state-machine/index.ts";
import type { GroupStart } from "../raft/index.ts";
import { type CurrentMap, isRemoved, placementsOf, waitingMetaRows } from "../replication/cluster/index.ts";
import type { Replica } from "../replication/replica/index.ts";
import type { Store } from "../storage/store/index.ts";
import type { Log } from "../storage/wal/index.ts";
import type { ReplicaHost } from "./replica-host.ts";

interface ReconcilerDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "log" | "requestIteration">;
  readonly map: CurrentMap;
  readonly log: Pick<Log, "remove">;
  readonly store: Pick<Store, "keyspaces" | "createKeyspace" | "dropKeyspace" | "flushToTables">;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly host: Pick<ReplicaHost, "open" | "close">;
}

/**
 * Creates the replicas that the current map assigns to this node, and deletes those that it lists as removed. A replica
 * that the map does not mention is left alone, because the map may be older than the replica.
 */
export class ReplicaReconciler {
  readonly #deps: ReconcilerDependencies;
  /** Groups whose replica is being created or deleted. */
  readonly #busy: Set<GroupId> = new Set();
  /** The number of corrupt replicas deleted since the process started. */
  corruptReplicasRemoved = 0;

  constructor(deps: ReconcilerDependencies) {
    this.#deps = deps;
  }

  /**
   * Starts the creations and deletions that are possible now. This is called on every tick, so the rest follow later.
   */
  reconcile(): void {
    const { self, map, replicas, store } = this.#deps;
    // Until the membership changes, all replicas are created by `openNode`.
    if (map.current.membership === undefined) return;
    for (const { group, replicas: members } of placementsOf(map.current)) {
      if (this.#busy.has(group)) continue;
      const here = replicas.get(group);
      if (here !== undefined) {
        if (isRemoved(map.current, self, group, here.id) && !here.transfers.installing) this.#remove(here);
        continue;
      }
      const planned = members.find(({ node }) => node === self);
      if (planned === undefined) continue;
      // A replica that has rows but is not running is waiting at the `BootstrapBarrier`.
      const isAtBarrier = store.keyspaces.some((keyspace) => keyspace.group === group);
      if (!isAtBarrier) this.#create(group, planned.replica);
    }
  }

  #create(group: GroupId, replica: ReplicaId): void {
    const { store, map, env } = this.#deps;
    this.#busy.add(group);
    const rows = group === META_GROUP ? waitingMetaRows(map.current) : waitingSystemRows();
    store.createKeyspace(group, replica, rows, (keyspace) =>
      // The replica's votes and entries go to the write-ahead log, but its creation does not and could not be replayed.
      // So the store must be flushed to SSTables before the replica starts.
      store.flushToTables(() => {
        this.#busy.delete(group);
        env.log("info", "replica created", { group, replica });
        this.#deps.host.open(keyspace, emptyGroupStart(group, replica));
      }),
    );
    env.requestIteration();
  }

  /**
   * Deletes the log before the rows. After a crash, leftover rows are deleted at the next start, whereas a log without
   * rows would be taken for corruption.
   */
  #remove(replica: Replica): void {
    const { log, store, env } = this.#deps;
    const { group, keyspace } = replica;
    this.#busy.add(group);
    if (replica.corruption !== undefined) this.corruptReplicasRemoved += 1;
    this.#deps.host.close(replica);
    log.remove(group, () => store.dropKeyspace(keyspace, () => this.#busy.delete(group)));
    env.requestIteration();
  }
}

/** The Raft state of a new replica, which waits for a snapshot from its leader. */
const emptyGroupStart = (group: GroupId, replica: ReplicaId): GroupStart => ({
  group,
  replica,
  hardState: { term: term(0), vote: NO_REPLICA, commit: index(0) },
  confState: { voters: [], learners: [], votersOutgoing: [], learnersNext: [], autoLeave: false },
  applied: index(0),
  truncated: { index: index(0), term: term(0) },
  termRuns: [],
  last: index(0),
  entries: [],
});
