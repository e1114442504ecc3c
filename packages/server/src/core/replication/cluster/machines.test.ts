import fc from "fast-check";
import { expect, test } from "vitest";
import { bootCounter, type GroupId, groupId, META_GROUP, type NodeId, rulesAt } from "../../base/index.ts";
import { scaled } from "../../base/testing/scale.ts";
import { machineOf, metaGroupSize } from "./machines.ts";
import { announceNode } from "./map.ts";
import { placeNewShards } from "./map-edit.ts";
import { membersOf, placementsOf } from "./membership.ts";
import { MembershipDraft } from "./membership-draft.ts";
import { admitNode, drainNode, replaceNode } from "./operator-commands.ts";
import { placeGroups } from "./placement.ts";
import { Model, nodeNamed } from "./testing/model.ts";
import type { NodeInfo } from "./types.ts";

const CERTIFIED = { certified: true, tokenHash: undefined, nowMs: 0 };
const id = (number: number): NodeId => nodeNamed(number).id;

/** Each letter is a node's machine. The first placement ignores machines, as that of an older release did. */
class Machines extends Model {
  constructor(letters: string, shards = 6, copies = 3) {
    super(letters.length, shards, copies, letters.length >= 5 ? 5 : undefined);
    for (const [at, machine] of letters.split("").entries()) this.restart(at + 1, { machine });
  }

  restart(number: number, labels: Partial<NodeInfo>): void {
    const known = this.map.nodes.get(id(number))!;
    this.map = announceNode(this.map, { ...known, bootCounter: bootCounter(known.bootCounter + 1), ...labels }, 0);
  }

  lettersOf(nodes: readonly NodeId[]): string {
    return nodes
      .map((node) => machineOf(this.map, node).name)
      .sort()
      .join("");
  }

  votersOf(group: GroupId): string {
    return this.lettersOf(this.groups.get(group)!.voters.map((voter) => this.nodeOf(group, voter)!));
  }

  get layouts(): string[] {
    return [...new Set([...this.groups.keys()].map((group) => this.votersOf(group)))].sort();
  }

  /** Converges, and checks that no step gives a machine a further voter of a group. */
  settle(): this {
    for (let [turns, isBusy] = [0, true]; isBusy; turns += 1) {
      const before = [...this.groups.keys()].map((group) => [group, this.votersOf(group)] as const);
      isBusy = this.turn(() => true);
      for (const [group, voters] of before) {
        const added = this.votersOf(group)
          .match(/(.)\1+/g)
          ?.some((shared) => !voters.includes(shared));
        if (added === true || turns > 2_000) expect.fail(`turn ${turns}: ${voters} became ${this.votersOf(group)}`);
      }
    }
    return this;
  }

  join(number: number, machine: string, name = `n${number}`): string | undefined {
    let refusal: string | undefined;
    this.operator((draft) => {
      refusal = admitNode(draft, { ...nodeNamed(number), name, machine }, CERTIFIED);
    });
    return refusal;
  }

  lose(...numbers: number[]): void {
    for (const number of numbers) {
      this.down.add(id(number));
      this.operator((draft) => replaceNode(draft, `n${number}`, () => false));
    }
  }
}

test("a process adds its machine to its announcement from level 5 on, and a late duplicate does not remove it", () => {
  const { map } = new Model(3, 1, 3);
  const info = { ...nodeNamed(1), machine: "a" };
  expect(announceNode(map, info, 1, rulesAt(4))).toBe(map);
  const declared = announceNode(map, info, 1, rulesAt(5));
  expect(announceNode(declared, nodeNamed(1), 2)).toBe(declared);
  expect([machineOf(map, id(1)), machineOf(declared, id(1)), machineOf(declared, id(2))]).toEqual([
    { name: "h", isAssumed: true },
    { name: "a", isAssumed: false },
    { name: "a", isAssumed: true },
  ]);
});

test.for([
  ["aaa", 3],
  ["aaabbb", 5],
  ["aaabbbccc", 3],
  ["aabbccdd", 3],
  ["aabcde", 5],
] as const)("on the machines %s, the meta group has %i replicas", ([letters, size]) => {
  const model = new Machines(letters, 1);
  model.converge();
  expect([metaGroupSize(model.map), model.map.metaReplicas.length]).toEqual([size, size]);
});

test.for([3, 9, 18])("%i new shards use each machine once, and load all nodes and machines evenly", (shards) => {
  const model = new Machines("aaabbbccc");
  const groups = placeGroups(model.map, new Array<number>(shards).fill(3));
  for (const hosts of groups) expect(model.lettersOf(hosts)).toBe("abc");
  for (const node of model.map.nodes.keys()) {
    expect(groups.filter((hosts) => hosts.includes(node))).toHaveLength(shards / 3);
    expect(groups.filter(([leader]) => leader === node).length).toBeLessThanOrEqual(Math.ceil(shards / 9));
  }
  expect(model.lettersOf(groups.map(([leader]) => leader!))).toBe(
    "abc".replaceAll(/./g, (one) => one.repeat(shards / 3)),
  );
});

test("any placement is repaired once the machines are stable, whatever the zones", () => {
  const extra = fc.array(fc.constantFrom("a", "b", "c", "d", "e"), { maxLength: 7 });
  fc.assert(
    fc.property(extra, fc.integer({ min: 1, max: 7 }), fc.boolean(), (more, shards, hasZones) => {
      const letters = [...more, "a", "b", "c"].sort();
      const model = new Machines(letters.join(""), shards);
      if (hasZones)
        for (const [at, letter] of letters.entries()) model.restart(at + 1, { zone: letter < "b" ? "x" : "y" });
      model.areMachinesStable = false;
      model.settle();
      if (!hasZones) expect(model.made).toBe(0);
      model.areMachinesStable = true;
      model.settle().expectFullyReplicated(3);
      expect(model.layouts.join()).not.toMatch(/(.)\1/);
    }),
    { numRuns: scaled(30) },
  );
});

test("assumed machines guide the placement, but refuse nothing", () => {
  const model = new Machines("aabbcc");
  for (const [at, host] of "aabbcc".split("").entries())
    model.restart(at + 1, { machine: undefined, addresses: { ...nodeNamed(1).addresses, host } });
  model.converge();
  expect(model.layouts).toEqual(["aabbc", "abc"]);
  model.operator((draft) =>
    expect(drainNode(draft, "n5", "removed") ?? drainNode(draft, "n6", "removed")).toBeUndefined(),
  );
  model.converge();
  expect(model.map.nodes.size).toBe(4);
});

test("preferred leaders spread over the machines", () => {
  const model = new Machines("aaabbbccc", 2).settle();
  model.operator((draft) => {
    for (const { group, replicas } of draft.placements)
      draft.preferAsLeader(group, replicas.find(({ node }) => model.lettersOf([node]) === "a")!.replica);
  });
  expect(model.lettersOf(placementsOf(model.settle().map).map(({ replicas }) => replicas[0]!.node))).toBe("abc");
});

test("a dead machine keeps its replicas, and gets those of new shards, until there is another machine", () => {
  const model = new Machines("aaabbbccc").settle();
  model.operator((draft) => draft.set({ replaceAfterMs: 10_000 }));
  model.awayMs = 10_000;
  for (const number of [7, 8, 9]) model.down.add(id(number));
  expect([model.settle().layouts, model.map.membership?.leaving]).toEqual([["abc"], []]);
  expect(placeNewShards(model.map, 2, (node) => !model.down.has(node))?.map((hosts) => model.lettersOf(hosts))).toEqual(
    ["abc", "abc"],
  );
  model.join(10, "d");
  expect(model.settle().layouts).toEqual(["abd"]);
});

test.for(["c", "d"])("a lost machine of three is replaced by the machine %s", (machine) => {
  const model = new Machines("aaabbbccc").settle();
  model.lose(7, 8, 9);
  for (const number of [7, 8, 9]) expect(model.settle().join(number + 10, machine, `n${number}`)).toBeUndefined();
  model.settle().expectFullyReplicated(3);
  expect([model.layouts, model.map.nodes.size]).toEqual([[`ab${machine}`], 9]);
});

test.for([false, true])("a machine can be removed only if three remain (dead: %s)", (isDead) => {
  const model = new Machines("aabbcc").settle();
  if (isDead) model.down.add(id(5)).add(id(6));
  const remove = (draft: MembershipDraft) => drainNode(draft, "n5", "removed") ?? drainNode(draft, "n6", "removed");
  expect(remove(new MembershipDraft(model.map))).toContain("without n6, only 2 machines would remain");
  model.join(7, "d");
  model.operator((draft) => expect(remove(draft)).toBeUndefined());
  expect([model.settle().layouts, model.map.nodes.size]).toEqual([["abd"], 5]);
});

test("a successor cannot take the third machine away", () => {
  const model = new Machines("abc");
  model.lose(3);
  expect(model.join(4, "a", "n3")).toContain("too few machines would remain");
});

test("a third replica comes with the third machine, not with the third node", () => {
  const model = new Machines("ab", 1, 2);
  model.join(3, "a");
  model.converge();
  expect(model.votersOf(groupId(1))).toBe("ab");
  model.join(4, "c");
  expect(model.settle().layouts).toEqual(["abc"]);
});

test("a learner that moves to a voter's machine replaces that voter", () => {
  const model = new Machines("abcde", 1);
  model.lose(3);
  const shard = model.groups.get(groupId(1))!;
  while (shard.learners.length === 0) model.turn(() => true);
  model.restart(Number.parseInt(model.nodeOf(groupId(1), shard.learners[0]!)!, 16), { machine: "a" });
  expect(model.settle().votersOf(groupId(1))).toMatch(/^ab[de]$/);
});

test("a meta group that shrinks while a machine is lost leaves no quorum on one machine", () => {
  const model = new Machines("aabbc", 1, 1);
  model.lose(5);
  expect(model.settle().votersOf(META_GROUP)).toContain("c");
  model.join(6, "d", "n5");
  expect(model.settle().votersOf(META_GROUP)).toBe("abd");
});

test("a corrupt replica is rebuilt on its own machine", () => {
  const model = new Machines("aabbcc").settle();
  model.damaged.add(membersOf(model.map, groupId(1))[1]!.replica);
  model.settle().expectFullyReplicated(3);
  expect(model.layouts).toEqual(["abc"]);
});

test("the first successor on a machine leaves the other nodes' replicas to their successors, for a while", () => {
  const model = new Machines("aaabbbccc", 8).settle();
  const made = model.made;
  model.lose(7, 8, 9);
  for (const [at, number] of [7, 8].entries()) {
    model.join(number + 10, "d", `n${number}`);
    model.newNodes.add(id(number + 10));
    expect(model.settle().made - made).toBe(3 * (at + 1));
  }
  model.newNodes.clear();
  expect(model.settle().layouts).toEqual(["abd"]);
});

test.for(["removed", "replaced"])("a node is %s at any step of the meta group's shrinking", (why) => {
  for (let turns = 0; turns < 6; turns += 1) {
    const model = new Machines("aabbcc", 1, 1);
    for (let turn = 0; turn < turns; turn += 1) model.turn(() => true);
    if (why === "removed") model.operator((draft) => drainNode(draft, "n5", why));
    else {
      model.lose(5);
      model.join(7, "c", "n5");
    }
    model.settle().expectFullyReplicated(1);
    expect([model.votersOf(META_GROUP), model.map.nodes.has(id(5))]).toEqual(["abc", false]);
  }
});
