import fc from "fast-check";
import { expect, test } from "vitest";
import { bootCounter, groupId, type NodeId, SeededRandom } from "../../base/index.ts";
import { announceNode } from "./map.ts";
import { placeNewShards } from "./map-edit.ts";
import { placementsOf } from "./membership.ts";
import { MembershipDraft } from "./membership-draft.ts";
import { admitNode } from "./operator-commands.ts";
import { Model, nodeNamed } from "./testing/model.ts";
import type { NodeInfo } from "./types.ts";

const id = (number: number): NodeId => nodeNamed(number).id;

/** Lets the successor of a replaced node join. */
function succeed(model: Model, lost: NodeId, number: number): void {
  model.operator((draft) => {
    draft.putNode(nodeNamed(number));
    draft.setLeaving(lost, { why: "replaced", successor: id(number) });
  });
}

test("a replaced node's replicas are rebuilt on its successor, and nothing else moves", () => {
  const model = new Model(3, 5, 3);
  model.down.add(id(2));
  model.operator((draft) => draft.setLeaving(id(2), { why: "replaced" }));
  model.converge();
  expect(model.made).toBe(0);
  succeed(model, id(2), 4);
  model.converge();
  model.expectFullyReplicated(3);
  expect(model.made).toBe(6);
  expect([...model.map.nodes.keys()]).toEqual([id(1), id(3), id(4)]);
  expect(model.map.membership?.former).toEqual([id(2)]);
});

test("a working node keeps its replicas when another is lost, even if an operator had declared it lost", () => {
  const model = new Model(3, 5, 3);
  model.operator((draft) => draft.setLeaving(id(2), { why: "replaced" }));
  model.down.add(id(3));
  model.operator((draft) => draft.setLeaving(id(3), { why: "replaced" }));
  succeed(model, id(3), 4);
  model.converge();
  expect([...model.map.nodes.keys()]).toEqual([id(1), id(2), id(4)]);
  model.expectFullyReplicated(3);
});

test("a node that restarts with its data is no longer lost, unless a successor has replaced it", () => {
  const model = new Model(3, 1, 3);
  model.operator((draft) => [2, 3].forEach((number) => draft.setLeaving(id(number), { why: "replaced" })));
  succeed(model, id(3), 4);
  const again = (number: number): NodeInfo => ({ ...nodeNamed(number), bootCounter: bootCounter(2) });
  const found = announceNode(announceNode(model.map, again(2), 10), again(3), 11);
  expect(found.membership).toEqual({
    ...model.map.membership,
    version: 10,
    leaving: [{ node: id(3), why: "replaced", successor: id(4) }],
  });
});

const loadOf = (model: Model, number: number): number =>
  placementsOf(model.map).filter(({ replicas }) => replicas.some(({ node }) => node === id(number))).length;

test("a node that is down for too long is replaced automatically, and gets replicas again when it returns", () => {
  const model = new Model(4, 5, 3);
  model.operator((draft) => draft.set({ replaceAfterMs: 60_000 }));
  model.converge();
  model.down.add(id(2));
  model.awayMs = 59_000;
  const before = loadOf(model, 2);
  model.converge();
  expect(loadOf(model, 2)).toBe(before);
  model.awayMs = 60_000;
  model.converge();
  expect(loadOf(model, 2)).toBe(0);
  model.expectFullyReplicated(3);
  model.down.clear();
  model.converge();
  model.expectFullyReplicated(3);
  expect(model.map.membership?.leaving).toEqual([]);
  expect(loadOf(model, 2)).toBeGreaterThanOrEqual(before - 1);
});

test("if no other node can host its replicas, a dead node keeps them until a node joins", () => {
  const model = new Model(3, 5, 3);
  model.operator((draft) => draft.set({ replaceAfterMs: 60_000 }));
  model.down.add(id(2));
  model.awayMs = 1e9;
  model.converge();
  expect([loadOf(model, 2), model.made]).toEqual([6, 0]);
  model.operator((draft) => draft.putNode(nodeNamed(4)));
  model.converge();
  expect(loadOf(model, 2)).toBe(0);
  model.expectFullyReplicated(3);
  // A new directory may join under the node's name, as if an operator had declared the old one lost.
  const problem = (draft: MembershipDraft): string | undefined =>
    admitNode(draft, { ...nodeNamed(5), name: "n2" }, { certified: false, tokenHash: undefined, nowMs: 0 });
  model.operator((draft) => expect(problem(draft)).toBeUndefined());
  model.converge();
  model.expectFullyReplicated(3);
  expect([...model.map.nodes.values()].map(({ name }) => name)).toEqual(["n1", "n3", "n4", "n2"]);
});

test("several dead nodes are replaced one at a time", () => {
  const model = new Model(7, 7, 3);
  model.operator((draft) => draft.set({ replaceAfterMs: 60_000 }));
  model.converge();
  model.down.add(id(1));
  model.down.add(id(4));
  model.awayMs = 60_000;
  let most = 0;
  for (let turns = 0; model.turn(() => true); turns += 1) {
    expect(turns).toBeLessThan(2_000);
    const moving = [1, 4].filter((number) => {
      const leaves = model.map.membership?.leaving.some(({ node }) => node === id(number));
      return leaves === true && loadOf(model, number) > 0;
    });
    most = Math.max(most, moving.length);
  }
  expect(most).toBe(1);
  expect([loadOf(model, 1), loadOf(model, 4)]).toEqual([0, 0]);
  model.expectFullyReplicated(3);
});

test("three nodes become five, and three others remain", () => {
  const model = new Model(3, 5, 3);
  model.operator((draft) => [4, 5].forEach((number) => draft.putNode(nodeNamed(number))));
  model.converge();
  model.expectFullyReplicated(3);
  const loads = [1, 2, 3, 4, 5].map(
    (number) =>
      placementsOf(model.map).filter(({ replicas }) => replicas.some(({ node }) => node === id(number))).length,
  );
  expect(Math.max(...loads) - Math.min(...loads)).toBeLessThan(2);
  model.operator((draft) => [1, 2].forEach((number) => draft.setLeaving(id(number), { why: "removed" })));
  model.converge();
  model.expectFullyReplicated(3);
  expect([...model.map.nodes.keys()]).toEqual([id(3), id(4), id(5)]);
});

test("the only replica leads until another can", () => {
  const model = new Model(1, 2, 1);
  model.operator((draft) => {
    draft.putNode(nodeNamed(2));
    draft.setLeaving(id(1), { why: "removed" });
  });
  model.converge();
  model.expectFullyReplicated(1);
  expect([...model.map.nodes.keys()]).toEqual([id(2)]);
});

test("corrupt replicas are rebuilt on their nodes under new ids, one at a time, even if the membership never changed", () => {
  const model = new Model(3, 5, 3);
  const before = placementsOf(model.map);
  for (const { group } of before) model.damage(group, 1);
  let most = 0;
  for (let turns = 0; model.turn(() => true); turns += 1) {
    expect(turns).toBeLessThan(200);
    most = Math.max(most, [...model.groups.values()].filter(({ voters }) => voters.length < 3).length);
  }
  model.expectFullyReplicated(3);
  expect([model.made, most]).toEqual([6, 1]);
  const nodes = (placements: typeof before) =>
    placements.map(({ replicas }) => replicas.map(({ node }) => node).sort());
  expect(nodes(placementsOf(model.map))).toEqual(nodes(before));
});

test("if another node can host it, a corrupt replica votes until its replacement is ready", () => {
  const model = new Model(4, 1, 3);
  const group = groupId(1);
  model.damage(group, 1);
  while (model.turn(() => true)) expect(model.groups.get(group)?.voters).toHaveLength(3);
  model.expectFullyReplicated(3);
  expect(model.made).toBe(1);
});

test("a corrupt replica keeps its vote while another is down; then one intact replica suffices to rebuild two", () => {
  const model = new Model(3, 1, 3);
  const group = groupId(1);
  model.damage(group, 1);
  model.down.add(id(3));
  model.converge();
  expect(model.groups.get(group)?.voters).toHaveLength(3);
  model.down.clear();
  model.damage(group, 2);
  model.converge();
  model.expectFullyReplicated(3);
  expect(model.made).toBe(2);
});

test("with any joins, removals, failures and lost steps, no group loses its quorum and the controller converges", () => {
  const event = fc.record({
    kind: fc.constantFrom("join", "remove", "lose", "drain", "damage"),
    node: fc.nat(9),
    lost: fc.nat(60),
  });
  fc.assert(
    fc.property(
      fc.integer({ min: 3, max: 5 }),
      fc.integer({ min: 1, max: 6 }),
      fc.array(event, { maxLength: 6 }),
      (nodes, shards, events) => {
        const model = new Model(nodes, shards, 3);
        let last = nodes;
        const random = new SeededRandom(1);
        for (const { kind, node, lost } of events) {
          const taken = (): boolean => random.below(100) >= lost;
          const gone = new Set(model.map.membership?.leaving.map((leaving) => leaving.node));
          const staying = [...model.map.nodes.keys()].filter((one) => !gone.has(one));
          const chosen = staying[node % staying.length] as NodeId;
          last += 1;
          if (kind === "damage") model.damage(groupId(node % (shards + 1)), lost);
          else if (kind === "join") model.operator((draft) => draft.putNode(nodeNamed(last)));
          else if (staying.length > 3)
            model.operator((draft) => draft.setLeaving(chosen, { why: kind === "drain" ? "drained" : "removed" }));
          else if (kind === "lose" && model.down.size === 0 && model.canLose(chosen)) {
            model.down.add(chosen);
            model.operator((draft) => draft.setLeaving(chosen, { why: "replaced" }));
            model.turn(taken);
            succeed(model, chosen, last);
            model.converge(taken);
            model.down.clear();
          }
          for (let turns = 0; turns < lost % 7; turns += 1) model.turn(taken);
        }
        model.converge();
        model.expectFullyReplicated(3);
      },
    ),
    { numRuns: 150 },
  );
});

/** The number of pairs of the nodes that share a zone. */
const pairsIn = (zones: readonly (string | undefined)[]): number =>
  zones.flatMap((zone, at) => zones.slice(0, at).filter((other) => zone !== undefined && other === zone)).length;

/** The fewest such pairs among any `count` of the nodes, by trying all choices. */
function fewestPairs(zones: readonly (string | undefined)[], count: number): number {
  const choices = Array.from({ length: 2 ** zones.length }, (_, bits) => zones.filter((_zone, at) => (bits >> at) & 1));
  return Math.min(...choices.filter(({ length }) => length === count).map(pairsIn));
}

test("every group is spread over the zones as evenly as possible, and so are new shards", () => {
  const zonesOfNodes = fc.array(fc.constantFrom("a", "b", "c", undefined), { minLength: 4, maxLength: 8 });
  fc.assert(
    fc.property(zonesOfNodes, fc.integer({ min: 1, max: 7 }), fc.nat(50), (zones, shards, lost) => {
      const model = new Model(zones.length, shards, 3);
      for (const [at, zone] of zones.entries()) {
        model.map = announceNode(model.map, { ...nodeNamed(at + 1), bootCounter: bootCounter(2), zone }, 0);
      }
      const expectSpread = (hosts: readonly NodeId[], among: typeof zones): void =>
        expect(pairsIn(hosts.map((node) => model.map.nodes.get(node)?.zone))).toBe(fewestPairs(among, hosts.length));
      const expectAllSpread = (among: typeof zones): void => {
        let steps = 0;
        model.converge(() => (37 * steps++) % 100 >= lost);
        model.expectFullyReplicated(3);
        for (const { replicas } of placementsOf(model.map))
          expectSpread(
            replicas.map(({ node }) => node),
            among,
          );
        for (const hosts of placeNewShards(model.map, 4, () => true) as NodeId[][]) expectSpread(hosts, among);
      };
      expectAllSpread(zones);
      model.operator((draft) => draft.setLeaving(id(1), { why: "removed" }));
      expectAllSpread(zones.slice(1));
    }),
    { numRuns: 60 },
  );
});

test("the nodes of one zone share its replicas evenly", () => {
  const model = new Model(3, 8, 3);
  for (const [at, zone] of ["a", "b", "c"].entries()) {
    model.map = announceNode(model.map, { ...nodeNamed(at + 1), bootCounter: bootCounter(2), zone }, 0);
  }
  model.operator((draft) => draft.putNode({ ...nodeNamed(4), zone: "a" }));
  model.converge();
  expect([1, 2, 3, 4].map((number) => loadOf(model, number))).toEqual([5, 9, 9, 4]);
});

test("the work of one round grows linearly with the number of shards", () => {
  /** Counts how often a round reads the node of a replica. */
  const workOf = (shards: number, isDraining: boolean): number => {
    const model = new Model(4, shards, 3);
    model.operator((draft) => (isDraining ? draft.setLeaving(nodeNamed(4).id, { why: "drained" }) : draft.set({})));
    let reads = 0;
    for (const member of placementsOf(model.map).flatMap(({ replicas }) => replicas)) {
      const { node } = member;
      const get = (): NodeId => {
        reads += 1;
        return node;
      };
      Object.defineProperty(member, "node", { get });
    }
    model.turn(() => false);
    return reads;
  };
  for (const isDraining of [true, false]) expect(workOf(400, isDraining)).toBeLessThan(4.5 * workOf(100, isDraining));
});

test("a node that dies while it receives a replica does not stop automatic replacement", () => {
  const model = new Model(4, 5, 3);
  model.operator((draft) => draft.set({ replaceAfterMs: 60_000 }));
  model.converge();
  model.operator((draft) => [5, 6].forEach((number) => draft.putNode(nodeNamed(number))));
  const learnsOn = (): NodeId | undefined =>
    [...model.groups].flatMap(([group, { learners }]) => learners.map((one) => model.nodeOf(group, one)))[0];
  while (learnsOn() === undefined) expect(model.turn(() => true)).toBe(true);
  const dead = learnsOn() as NodeId;
  model.down.add(dead);
  model.awayMs = 59_000;
  model.converge();
  expect(learnsOn()).toBe(dead);
  model.awayMs = 60_000;
  model.converge();
  expect(learnsOn()).toBeUndefined();
  model.down.add(id(1));
  model.converge();
  const hosts = model.map.shards.flatMap(({ replicas }) => replicas.map(({ node }) => node));
  expect(hosts.filter((node) => model.down.has(node))).toEqual([]);
  model.expectFullyReplicated(3);
});

test("a dead node is replaced automatically although the meta group has no node for its fifth replica", () => {
  const model = new Model(4, 5, 3);
  model.operator((draft) => draft.set({ replaceAfterMs: 60_000 }));
  model.converge();
  model.operator((draft) => draft.putNode(nodeNamed(5)));
  model.down.add(id(5));
  model.down.add(id(4));
  model.awayMs = 60_000;
  model.converge();
  expect(loadOf(model, 4)).toBe(0);
  model.expectFullyReplicated(3);
});

test("a node that was declared lost and has no successor does not stop automatic replacement", () => {
  const model = new Model(5, 5, 3);
  model.operator((draft) => draft.set({ replaceAfterMs: 60_000 }));
  model.converge();
  model.down.add(id(5));
  model.operator((draft) => draft.setLeaving(id(5), { why: "replaced" }));
  model.converge();
  model.down.add(id(4));
  model.awayMs = 60_000;
  model.converge();
  expect([loadOf(model, 4), loadOf(model, 5)]).toEqual([0, 0]);
  model.expectFullyReplicated(3);
});
