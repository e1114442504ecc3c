import { type GroupId, index, META_GROUP, NO_REPLICA, type NodeId, type ReplicaId, term } from "../base/index.ts";
import { type CurrentMap, isRemoved, placementsOf, waitingMetaRows } from "../cluster/index.ts";
import type { Env } from "../env/index.ts";
import type { Log } from "../log/index.ts";
import { waitingSystemRows } from "../machine/index.ts";
import type { GroupStart } from "../raft/index.ts";
import type { Replica } from "../replica/index.ts";
import type { Store } from "../store/index.ts";
import type { ReplicaHost } from "./replica-host.ts";

/** The node whose replicas come and go. */
interface ReconcilerDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "log" | "requestPass">;
  readonly map: CurrentMap;
  readonly log: Pick<Log, "remove">;
  readonly store: Pick<Store, "spaces" | "createSpace" | "dropSpace" | "settle">;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly host: Pick<ReplicaHost, "open" | "close">;
}

/**
 * Makes the replicas that the map of now gives this node, and clears those that it names as gone. A map that does not speak of a
 * replica says nothing about it: it may be older than the replica.
 */
export class ReplicaReconciler {
  readonly #deps: ReconcilerDependencies;
  /** Groups whose rows are being made or cleared. */
  readonly #busy: Set<GroupId> = new Set();
  /** Damaged replicas that were cleared, since the start of the process. */
  corruptReplicasRemoved = 0;

  constructor(deps: ReconcilerDependencies) {
    this.#deps = deps;
  }

  /** There may be something to do. Called again and again: what cannot be done now is done later. */
  reconcile(): void {
    const { self, map, replicas, store } = this.#deps;
    // Until members change, every replica is there from the first start on.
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
      // One that has rows and does not run waits for others (`BootstrapBarrier`).
      const isAtBarrier = store.spaces.some((space) => space.group === group);
      if (!isAtBarrier) this.#create(group, planned.replica);
    }
  }

  #create(group: GroupId, replica: ReplicaId): void {
    const { store, map, env } = this.#deps;
    this.#busy.add(group);
    const rows = group === META_GROUP ? waitingMetaRows(map.current) : waitingSystemRows();
    store.createSpace(group, replica, rows, (space) =>
      // What the replica promises is in the node's log, which could not write again that there is one.
      store.settle(() => {
        this.#busy.delete(group);
        env.log("info", "replica made", { group, replica });
        this.#deps.host.open(space, emptyGroupStart(group, replica));
      }),
    );
    env.requestPass();
  }

  /** First the log's record, then the rows: rows without a log are cleared at the next start, a log without rows is damage. */
  #remove(replica: Replica): void {
    const { log, store, env } = this.#deps;
    const { group, space } = replica;
    this.#busy.add(group);
    if (replica.damage !== undefined) this.corruptReplicasRemoved += 1;
    this.#deps.host.close(replica);
    log.remove(group, () => store.dropSpace(space, () => this.#busy.delete(group)));
    env.requestPass();
  }
}

/** A replica that waits for its snapshot. */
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
