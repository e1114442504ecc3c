import { SLOT_COUNT } from "sherd/core/base";
import { allShardsOf, type ClusterMap, type ShardInfo } from "sherd/core/replication/cluster";
import { Violation } from "../world/index.ts";

/**
 * Checks every cluster map that a node holds: each slot belongs to one shard, and each replica id occurs once. Maps
 * with the same version must be identical on all nodes, except for the node addresses.
 */
export class SlotOwnership {
  readonly #owners: Map<number, { readonly node: string; readonly shards: string }> = new Map();

  check(node: string, map: ClusterMap): void {
    const { version, metaReplicas, coordinator, settings } = map;
    const shards = allShardsOf(map);
    // A joining node has an empty map until it has contacted the cluster.
    if (shards.length === 0) return;
    checkSlots(node, shards);
    const replicas = new Set<number>(metaReplicas.map(({ replica }) => replica));
    let members = metaReplicas.length;
    for (const shard of shards) {
      members += shard.replicas.length;
      for (const { replica } of shard.replicas) replicas.add(replica);
      if (new Set(shard.replicas.map((member) => member.node)).size < shard.replicas.length) {
        throw wrong(`${node}: shard ${shard.group} has two replicas on one node`);
      }
    }
    if (replicas.size < members) throw wrong(`${node}: a replica id is used twice`);
    this.#compare(node, version, JSON.stringify([shards, metaReplicas, coordinator, settings]));
  }

  #compare(node: string, version: number, shards: string): void {
    const other = this.#owners.get(version);
    if (other === undefined) this.#owners.set(version, { node, shards });
    else if (other.shards !== shards)
      throw wrong(`the maps ${version} of ${other.node} and ${node} differ in their shards`);
  }
}

function checkSlots(node: string, shards: readonly ShardInfo[]): void {
  const ranges = shards.flatMap(({ group, slots }) => slots.map(({ from, to }) => ({ from, to, group })));
  let previous = { to: -1, group: 0 };
  for (const range of ranges.sort((one, other) => one.from - other.from)) {
    const { from, group } = range;
    if (from <= previous.to) throw wrong(`${node}: slot ${from} belongs to shards ${previous.group} and ${group}`);
    if (from > previous.to + 1) break;
    previous = range;
  }
  if (previous.to < SLOT_COUNT - 1) throw wrong(`${node}: slot ${previous.to + 1} belongs to no shard`);
}

const wrong = (detail: string): Violation => new Violation("every slot has exactly one owner", detail);
