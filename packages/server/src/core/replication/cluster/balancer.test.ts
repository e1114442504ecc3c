import { expect, test } from "vitest";
import { bootCounter, type NodeId } from "../../base/index.ts";
import { MOVES_PER_NODE_MAX } from "./balancer.ts";
import { planCopysets } from "./copysets.ts";
import { copysetKeyOf, plannedNodesOf } from "./loads.ts";
import { announceNode } from "./map.ts";
import { editMap, placeCoordinator, placeNewShards } from "./map-edit.ts";
import { membersOf, placementsOf } from "./membership.ts";
import { leaderChanges, placeGroups } from "./placement.ts";
import { Model, nodeNamed } from "./testing/model.ts";

const always = (): boolean => true;
const hostsOf = (model: Model): NodeId[][] => model.map.shards.map(plannedNodesOf);
const copysetsOf = (sets: NodeId[][]): number => new Set(sets.map(copysetKeyOf)).size;
const countsOf = (model: Model, nodes: NodeId[]): number[] =>
  [...model.map.nodes.keys()].map((node) => nodes.filter((one) => one === node).length);

/** A balanced cluster in three zones, with each shard on consecutive nodes. */
function ring(nodes: number, shards: number): Model {
  const model = new Model(nodes, shards, 3);
  for (let at = 1; at <= nodes; at += 1)
    model.map = announceNode(model.map, { ...nodeNamed(at), bootCounter: bootCounter(2), zone: `z${at % 3}` }, 0);
  model.operator((draft) => draft.set({}));
  model.converge();
  model.made = 0;
  return model;
}

function grow(model: Model, nodes: number): void {
  model.operator((draft) => {
    for (let at = model.map.nodes.size + 1; at <= nodes; at += 1)
      draft.putNode({ ...nodeNamed(at), zone: `z${at % 3}` });
  });
}

test.for([4, 8, 24])("%i new shards on twelve nodes form four copysets, with even leaders", (shards) => {
  for (const model of [new Model(12, 1, 3), ring(12, 1)]) {
    const sets = placeGroups(model.map, new Array<number>(shards).fill(3));
    expect(copysetsOf(sets)).toBe(4);
    expect(
      Math.max(
        ...countsOf(
          model,
          sets.map(([leader]) => leader!),
        ),
      ),
    ).toBe(Math.ceil(shards / 12));
    const resharded = [...hostsOf(model), ...placeNewShards(model.map, shards - 1, always)!];
    expect([copysetsOf(resharded), new Set(resharded.flat()).size]).toEqual([4, 12]);
  }
});

test("the coordinator prefers a node that leads no shard, even if that leads the meta group", () => {
  const { map: plain } = new Model(4, 3, 3);
  const free = nodeNamed(4).id;
  const map = { ...plain, metaReplicas: plain.metaReplicas.with(0, { ...plain.metaReplicas[0]!, node: free }) };
  const nodes = placeCoordinator(map, always)!;
  expect(nodes[0]).toBe(free);
  const bad = editMap(map, { expected: 0, newShard: { nodes: nodes.toReversed(), isCoordinator: true } }, 1);
  const changes = leaderChanges(bad, placementsOf(bad), 3);
  const leaders = [...bad.shards.map(({ group }) => group), bad.coordinator!].map((group) => {
    const members = membersOf(bad, group);
    return (members.find(({ replica }) => replica === changes.get(group)) ?? members[0]!).node;
  });
  expect(new Set(leaders).size).toBe(4);
});

test("new nodes fill up together, within the limit per node, and no replica moves twice", () => {
  const model = ring(9, 72);
  grow(model, 12);
  let [turns, most] = [0, 0];
  for (; model.turn(always); turns += 1) {
    const moving = model.map.shards.flatMap(({ replicas }) => replicas.filter(({ leaves }, at) => leaves || at === 3));
    most = Math.max(
      most,
      ...countsOf(
        model,
        moving.map(({ node }) => node),
      ),
    );
    expect(turns).toBeLessThan(25);
  }
  model.expectFullyReplicated(3);
  expect([most, model.made]).toEqual([MOVES_PER_NODE_MAX, 3 * 18]);
});

test("all preferred leaders change in one round", () => {
  const model = ring(3, 299);
  model.operator((draft) => {
    for (const { group, replicas } of draft.placements)
      draft.preferAsLeader(group, replicas.find(({ node }) => node === nodeNamed(1).id)!.replica);
  });
  model.turn(always);
  expect(
    countsOf(
      model,
      placementsOf(model.map).map(({ replicas }) => replicas[0]!.node),
    ),
  ).toEqual([100, 100, 100]);
});

test("four shards end up on disjoint nodes when three nodes become twelve", () => {
  const model = ring(3, 4);
  grow(model, 12);
  model.converge();
  expect(new Set(hostsOf(model).flat()).size).toBe(12);
});

test("replicas move into copysets only on request, stay in three zones meanwhile, and then rest", () => {
  const model = ring(12, 24);
  const { targets, ...plan } = planCopysets(model.map);
  expect(plan).toEqual({ copysetsBefore: 12, copysetsAfter: 4, moves: 16 });
  model.operator((draft) => draft.set({ targets }));
  for (let turns = 0; model.turn(always); turns += 1) {
    const zones = hostsOf(model).map((hosts) => new Set(hosts.map((node) => model.map.nodes.get(node)?.zone)).size);
    expect([Math.min(...zones), turns < 25]).toEqual([3, true]);
  }
  expect([copysetsOf(hostsOf(model)), model.made, model.map.membership?.targets]).toEqual([4, 16, undefined]);
  expect(planCopysets(model.map).moves).toBe(0);
});

test.for([0, 1, 2, 3])("a rebalance ends although a node is lost after %i rounds", (rounds) => {
  const model = ring(6, 12);
  model.operator((draft) => draft.set({ targets: planCopysets(model.map).targets }));
  for (let round = 0; round < rounds; round += 1) model.turn(always);
  model.down.add(nodeNamed(2).id);
  model.operator((draft) => draft.setLeaving(nodeNamed(2).id, { why: "removed" }));
  model.converge();
  model.expectFullyReplicated(3);
  expect([model.map.nodes.size, model.map.membership?.targets]).toEqual([5, undefined]);
});
