import { describe, expect, it } from "vitest";
import { bootCounter, clusterId, groupId, type NodeId, nodeId, replicaId, SLOT_COUNT } from "../../base/index.ts";
import { decodeMap, emptyMap, encodeMap } from "./map.ts";
import { decodeMapEdit, editMap, encodeMapEdit, type MapEdit } from "./map-edit.ts";
import { allShardsOf } from "./membership.ts";
import { planReshard, type ReshardOrder } from "./reshard.ts";
import { slotCountOf } from "./slot-balance.ts";
import type { ClusterMap } from "./types.ts";

const idOf = (at: number): NodeId => nodeId(String(at).padStart(40, "0"));
const allUp = (): boolean => true;
const apply = (map: ClusterMap, edit: MapEdit): ClusterMap =>
  editMap(map, decodeMapEdit(encodeMapEdit(edit)) as MapEdit, map.version + 1);

/** One shard and the coordinator, on the first three nodes. */
function oneShard(nodes = 3): ClusterMap {
  const ids = Array.from({ length: nodes }, (_, at) => idOf(at));
  const addresses = { host: "h", peerPort: 1, respPort: 2, clusterPort: 3, grpcPort: 4, httpPort: 5 };
  const replicas = (first: number) => ids.slice(0, 3).map((node, at) => ({ replica: replicaId(first + at), node }));
  const map: ClusterMap = {
    ...emptyMap(clusterId("c".repeat(40))),
    nodes: new Map(
      ids.map((id) => [id, { id, name: id, addresses, bootCounter: bootCounter(1), directory: undefined }]),
    ),
    metaReplicas: replicas(1),
    shards: [{ group: groupId(1), slots: [{ from: 0, to: SLOT_COUNT - 1 }], replicas: replicas(4), epoch: 1 }],
  };
  return apply(map, { expected: 0, newShard: { nodes: ids.slice(0, 3), isCoordinator: true } });
}

function plan(map: ClusterMap, order: ReshardOrder, bytesPerSecond?: number) {
  const proposal = planReshard(map, order, allUp, bytesPerSecond);
  if (typeof proposal === "string") throw new Error(proposal);
  return proposal;
}

/** Returns the map after the coordinator has carried out the order. */
function carryOut(map: ClusterMap, order: ReshardOrder): ClusterMap {
  const { edit, moves } = plan(map, order);
  if (edit === undefined) return map;
  const moved = moves.map(({ from, to, destination }) => ({ from, to, group: destination, epoch: map.version + 1 }));
  const done = apply(apply(map, edit), { moved });
  return apply(done, { expected: done.version, reshard: null });
}

const shards = (count: number): ReshardOrder => ({ kind: "shards", count });
const sizesOf = (map: ClusterMap): number[] => map.shards.map(({ slots }) => slotCountOf(slots));
const rangeCountOf = (map: ClusterMap): number => map.shards.flatMap(({ slots }) => slots).length;

describe("changing the number of shards", () => {
  it("ends with even shards, and moves only the slots that must move", () => {
    let map = oneShard();
    for (const count of [8, 3, 4, 100, 7, 1]) {
      const kept = sizesOf(map)
        .sort((a, b) => b - a)
        .slice(0, count)
        .map((size, rank) => Math.min(size, Math.floor(SLOT_COUNT / count) + Number(rank < SLOT_COUNT % count)));
      const before = map;
      expect(slotCountOf(plan(map, shards(count)).moves)).toBe(SLOT_COUNT - kept.reduce((a, b) => a + b));
      map = carryOut(map, shards(count));
      expect(map.shards).toHaveLength(count);
      expect(Math.max(...sizesOf(map)) - Math.min(...sizesOf(map))).toBeLessThanOrEqual(1);
      expect(rangeCountOf(map)).toBeLessThan(rangeCountOf(before) + Math.max(count, before.shards.length));
      expect(plan(map, shards(count)).edit).toBeUndefined();
    }
  });

  it("keeps one range per shard when it splits and merges evenly, and reuses shards without slots", () => {
    const eight = carryOut(oneShard(), shards(8));
    const four = carryOut(eight, shards(4));
    expect([rangeCountOf(eight), rangeCountOf(four)]).toEqual([8, 4]);
    expect(allShardsOf(carryOut(four, shards(9)))).toHaveLength(allShardsOf(eight).length + 1);
  });

  it("spreads new shards over the nodes that have joined", () => {
    const map = carryOut(oneShard(9), shards(16));
    const hosts = map.shards.flatMap(({ replicas }) => replicas);
    const counts = [...map.nodes.keys()].map((id) => hosts.filter(({ node }) => node === id).length);
    expect(counts).toEqual([5, 5, 5, 5, 5, 5, 6, 6, 6]);
  });

  it("keeps shards on disjoint nodes when it merges", () => {
    const map = carryOut(carryOut(oneShard(12), shards(16)), shards(4));
    expect(new Set(map.shards.flatMap(({ replicas }) => replicas.map(({ node }) => node))).size).toBe(12);
  });

  it("does not reuse the ids of a removed shard", () => {
    const one = carryOut(carryOut(oneShard(), shards(2)), {
      kind: "range",
      range: { from: 0, to: SLOT_COUNT - 1 },
      to: groupId(1),
    });
    const remove = (group: number): ClusterMap => apply(one, { expected: one.version, removeShard: groupId(group) });
    expect([remove(1), remove(2)]).toEqual([one, one]);
    const added = carryOut(decodeMap(encodeMap(remove(3)), "a test"), shards(2)).shards[1];
    expect([added?.group, added?.creation?.voters]).toEqual([4, [13, 14, 15]]);
  });

  it("changes only the rate if it is repeated, and refuses another order meanwhile", () => {
    const map = apply(oneShard(), plan(oneShard(), shards(4)).edit as MapEdit);
    expect(plan(map, shards(4)).edit).toBeUndefined();
    expect(plan(map, shards(4), 7).edit).toEqual({ expected: 2, reshard: { ...map.reshard, bytesPerSecond: 7 } });
    expect(planReshard(map, shards(5), allUp)).toContain("--cancel");
  });

  it("does not mistake an uneven move for an order with the same number of shards", () => {
    const four = carryOut(oneShard(), shards(4));
    const to = four.shards.find(({ slots }) => slots[0]?.from !== 0)!.group;
    const map = apply(four, plan(four, { kind: "range", range: { from: 0, to: 99 }, to }).edit as MapEdit);
    expect(planReshard(map, shards(4), allUp)).toEqual(expect.stringContaining("--cancel"));
  });

  it("explains what is not possible", () => {
    const map = oneShard();
    const range = (to: number, group: number): ReshardOrder => ({
      kind: "range",
      range: { from: 5, to },
      to: groupId(group),
    });
    expect(planReshard(map, shards(0), allUp)).toContain("between 1 and 16384");
    expect(planReshard(map, shards(5_000), allUp)).toContain("add nodes");
    expect(planReshard(map, shards(2), (node) => node === idOf(0))).toContain("quorum");
    expect(planReshard(map, range(9, 2), allUp)).toContain("no shard 2");
    expect(planReshard(map, range(4, 1), allUp)).toContain("not a range");
  });
});

describe("rebalancing", () => {
  const four = carryOut(oneShard(), shards(4));
  function rebalanced(weightOf: (slot: number) => number) {
    const weights = Float64Array.from({ length: SLOT_COUNT }, (_, slot) => weightOf(slot));
    const map = carryOut(four, { kind: "rebalance", weights });
    const sum = (from: number, to: number): number => weights.subarray(from, to + 1).reduce((a, b) => a + b);
    const sums = map.shards.map(({ slots }) => slots.reduce((total, { from, to }) => total + sum(from, to), 0));
    expect(plan(map, { kind: "rebalance", weights }).moves).toEqual([]);
    return { map, sums: sums.sort((a, b) => b - a) };
  }

  it("leaves nearly even shards alone", () => {
    expect(rebalanced((slot) => (slot < 4_096 ? 1.04 : 1)).map).toBe(four);
  });

  it("spreads a heavy range", () => {
    const { map, sums } = rebalanced((slot) => (slot < 1_000 ? 50 : 1));
    expect(Math.max(...sums) / Math.min(...sums)).toBeLessThan(1.06);
    expect(rangeCountOf(map)).toBeLessThanOrEqual(8);
  });

  it("separates slots that each outweigh a shard", () => {
    const { sums } = rebalanced((slot) => (slot === 10 || slot === 20 ? 100_000 : 1));
    expect(sums[0]).toBeLessThan(100_500);
    expect(sums[2]).toBeLessThan(8_400);
  });
});
