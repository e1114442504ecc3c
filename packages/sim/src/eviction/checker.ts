import { databaseOf, latin1, type Slot } from "sherd/core/base";
import { type EvictionCondition, EvictionFeature } from "sherd/core/execution/state-machine";
import type { Node } from "sherd/core/node";
import { type ClusterMap, clusterSettingsOf } from "sherd/core/replication/cluster";
import { NEVER_MS, type RowMetadata } from "sherd/core/storage/store";
import type { Cluster } from "../cluster.ts";
import { nextLsnOf } from "../node/index.ts";
import { Violation, type World } from "../world/index.ts";

/** No run writes this much. */
export const HIGH_CEILING: number = 2 ** 30;

function mayEvict(map: ClusterMap): boolean {
  const { maxDataSize, maxmemoryPolicy } = clusterSettingsOf(map);
  return maxDataSize > 0 && maxDataSize < HIGH_CEILING && maxmemoryPolicy !== "noeviction";
}

/** Checks the evictions that leaders propose and replicas apply, and tells the cluster's other checkers of them. */
export class EvictionChecker {
  readonly #world: World;
  readonly #cluster: Cluster;
  readonly #isVolatile: boolean;
  readonly #positions: Set<string> = new Set();
  readonly #counts: Map<string, number> = new Map();
  #newestMap: ClusterMap;

  constructor(world: World, cluster: Cluster, isVolatile: boolean) {
    this.#world = world;
    this.#cluster = cluster;
    this.#isVolatile = isVolatile;
    this.#newestMap = cluster.plan;
  }

  evictionsOf(database: number, key: string): number {
    return this.#counts.get(`${database} ${key}`) ?? 0;
  }

  /** Observes all state machines, also those of restores, until the returned function is called. */
  observeApplying(): () => void {
    const { prototype } = EvictionFeature;
    const original = Object.getOwnPropertyDescriptors(prototype);
    const { agreement } = this.#cluster;
    const onDeleted = this.#onDeleted.bind(this);
    prototype.evict = function (slot, key, condition) {
      const { keyspace, applied } = this.state;
      const row = keyspace.metadata(slot, key);
      const reply = (original.evict.value as EvictionFeature["evict"]).call(this, slot, key, condition);
      agreement.effects(
        keyspace.group,
        nextLsnOf(applied),
        `eviction ${JSON.stringify(reply)}`,
        `replica ${keyspace.replica}`,
      );
      if (reply.type === "integer" && reply.value === 1) onDeleted(this, { slot, key, ...condition }, row);
      return reply;
    };
    return () => Object.defineProperties(prototype, original);
  }

  /** `row` is undefined if the replica has got it with a blocking read. */
  #onDeleted(
    { state }: EvictionFeature,
    { slot, key, version }: EvictionCondition & { readonly slot: Slot; readonly key: Uint8Array },
    row: RowMetadata | null | undefined,
  ): void {
    const [{ group }, lsn, name] = [state.keyspace, nextLsnOf(state.applied), latin1(key)];
    const where = `shard ${group} evicts ${name} at position ${lsn}`;
    if (row && row.version !== version) throw new Violation("a key that was written since its choice stays", where);
    if (row && this.#isVolatile && [0, NEVER_MS].includes(row.expiresAtMs))
      throw new Violation("a volatile policy keeps keys without a TTL", where);
    if (state.participant.lockingBatch?.lockOf(slot, key) !== undefined)
      throw new Violation("a locked key is not evicted", where);
    if (this.#positions.has(where)) return;
    this.#positions.add(where);
    this.#world.trace.event(where);
    this.#world.coverage.count("eviction: applied");
    this.#counts.set(`${databaseOf(slot)} ${name}`, this.evictionsOf(databaseOf(slot), name) + 1);
    const changes = [{ slot, key: name, row: undefined }];
    this.#cluster.handovers.written(group, lsn, changes);
    this.#cluster.agreement.rows.record(group, lsn, changes);
  }

  /** Once any node has a map that ends eviction, only the batches that were ready before may still be proposed. */
  observeProposing(node: Node): void {
    const { eviction, map, replicas } = node.components;
    map.onChange((newer) => {
      if (newer.version > this.#newestMap.version) this.#newestMap = newer;
    });
    const queued = (): number =>
      [...replicas.values()].reduce((sum, { requests }) => sum + requests.proposals.commands, 0);
    const confirmSettings = eviction.confirmSettings.bind(eviction);
    eviction.confirmSettings = (done) => {
      const committed = this.#newestMap;
      confirmSettings((areCurrent) => {
        const before = queued();
        done(areCurrent);
        if (queued() === before) return;
        this.#world.coverage.count("eviction: batch proposed");
        if (mayEvict(node.map.version > committed.version ? node.map : committed)) return;
        const detail = `a leader with map ${node.map.version} evicts after map ${committed.version} was committed`;
        throw new Violation("nothing is evicted unless the settings ask for it", detail);
      });
    };
  }
}
