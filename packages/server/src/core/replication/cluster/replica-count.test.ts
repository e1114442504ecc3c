import { expect, test } from "vitest";
import { groupId, META_GROUP, term } from "../../base/index.ts";
import { nextSteps } from "./controller.ts";
import { membersOf } from "./membership.ts";
import { MembershipDraft } from "./membership-draft.ts";
import { admitNode, drainNode, replaceAfter, setReplicaCount } from "./operator-commands.ts";
import { Model, nodeNamed } from "./testing/model.ts";
import { change, modelOn, turns } from "./testing/replica-counts.ts";

const SHARD = groupId(1);
const hostsOf = ({ map }: Model) => membersOf(map, SHARD).map(({ node }) => node);

test("the meta group is never the weakest group", () => {
  const model = new Model(7, 1, 1);
  for (const [count, meta] of [
    [7, 7],
    [1, 5],
  ] as const) {
    change(model, count);
    model.converge();
    model.expectFullyReplicated(count);
    expect(model.map.metaReplicas).toHaveLength(meta);
  }
});

test.each(["machine", "zone"] as const)("a lower number keeps a replica in each %s without copying", (kind) => {
  const model = modelOn(kind, "aabbc", 5);
  const before = membersOf(model.map, SHARD);
  change(model, 3);
  turns(model, 2);
  const kept = membersOf(model.map, SHARD).filter(({ leaves }) => leaves === undefined);
  expect(before).toEqual(expect.arrayContaining(kept));
  expect(kept.map(({ node }) => model.map.nodes.get(node)?.[kind]).join("")).toBe("abc");
});

test.each(["down", "lagging", "corrupt"] as const)("replicas that are %s leave first", (fault) => {
  const model = new Model(5, 1, 5, 5);
  const healthy = hostsOf(model).slice(0, 3);
  for (const { node, replica } of membersOf(model.map, SHARD).slice(3)) {
    if (fault === "corrupt") model.damaged.add(replica);
    else model[fault].add(node);
  }
  change(model, 3);
  model.converge();
  expect([hostsOf(model), model.made]).toEqual([healthy, 0]);
});

test.each([
  ["down", 1],
  ["lagging", 3],
] as const)("a group does not shrink to a replica that is %s since it was chosen", (fault, size) => {
  const model = new Model(3, 1, 3);
  change(model, 1);
  turns(model, 2);
  for (const { node, leaves } of membersOf(model.map, SHARD)) if (leaves === undefined) model[fault].add(node);
  model.converge();
  expect(hostsOf(model).filter((node) => !model.down.has(node))).toHaveLength(size);
});

test("three voters do not become four while the fifth is copied, and the old number abandons the copies", () => {
  const model = new Model(5, 1, 3, 5);
  const before = hostsOf(model);
  model.lagging.add(nodeNamed(5).id);
  change(model, 5);
  model.converge();
  expect(model.groups.get(SHARD)).toMatchObject({ voters: { length: 3 }, learners: { length: 2 } });
  change(model, 3);
  model.converge();
  expect(new Set(hostsOf(model))).toEqual(new Set(before));
});

test("a joining node does not raise a chosen number", () => {
  const model = new Model(1, 1, 1);
  change(model, 1);
  model.operator((draft) => admitNode(draft, nodeNamed(2), { certified: true, tokenHash: undefined, nowMs: 0 }));
  expect([model.map.nodes.size, model.map.membership?.copies]).toEqual([2, 1]);
});

test("a number without room is refused", () => {
  const refusalOf = ({ map }: Model, count: number) => setReplicaCount(new MembershipDraft(map), count);
  const model = new Model(5, 1, 3);
  for (const count of [0, 8, Number.NaN]) expect(refusalOf(model, count)).toContain("between 1 and 7");
  model.operator((draft) => drainNode(draft, "n5", "drained"));
  expect(refusalOf(model, 5)).toContain("5 nodes, but only 4");
  expect(refusalOf(modelOn("machine", "aabbc", 3), 5)).toContain("5 machines, but only 3");
  expect(refusalOf(new Model(3, 4_096, 1), 3)).toContain("more than 4096 replicas");
});

test("nodes that declare no machine do not count as machines", () => {
  const model = modelOn("machine", "aabbc", 3);
  for (const number of [6, 7]) model.operator((draft) => draft.putNode(nodeNamed(number)));
  expect(setReplicaCount(new MembershipDraft(model.map), 5)).toMatch(/5 machines, but only 3.*--machine/);
});

/** The shard has voters on nodes 1 to 3, and two learners whose copies do not end. */
function duringRaise(nodes: number): Model {
  const model = new Model(nodes, 1, 3, 5);
  model.operator((draft) => replaceAfter(draft, 60_000));
  change(model, 5);
  turns(model, 4);
  expect(model.groups.get(SHARD)?.learners).toHaveLength(2);
  for (let number = 4; number <= nodes; number += 1) model.lagging.add(nodeNamed(number).id);
  model.converge();
  return model;
}

function loseThirdNode(model: Model): void {
  model.down.add(nodeNamed(3).id);
  model.awayMs = 60_000;
}

test("a raise does not delay the rebuild of another group's corrupt replica", () => {
  const model = duringRaise(5);
  model.damage(META_GROUP, 4);
  model.converge();
  expect(model.gone).toEqual(model.damaged);
});

test("a raise does not delay the replacement of a dead node", () => {
  const model = duringRaise(6);
  loseThirdNode(model);
  model.converge();
  expect(model.map.membership?.leaving).toMatchObject([{ node: nodeNamed(3).id, why: "replaced" }]);
});

test("groups of three are still rebuilt one at a time after a number was chosen", () => {
  const model = new Model(3, 2, 3);
  change(model, 3);
  model.lagging.add(nodeNamed(3).id);
  model.damage(SHARD, 2);
  model.damage(groupId(2), 1);
  model.converge();
  expect(model.gone.size).toBe(1);
});

test.each([
  ["corrupt", 0],
  ["corrupt", 1],
  ["overdue", 0],
  ["overdue", 1],
] as const)("if a voter is %s, learner %i does not wait for the other", (fault, at) => {
  const model = duringRaise(5);
  const learner = model.groups.get(SHARD)!.learners[at]!;
  model.lagging.delete(model.nodeOf(SHARD, learner)!);
  if (fault === "corrupt") model.damage(SHARD, 2);
  else loseThirdNode(model);
  model.converge();
  expect(model.groups.get(SHARD)?.voters).toContain(learner);
});

test.each([
  [60_000, 60_000],
  [undefined, 600_000],
])("with replacement after %s ms, a fourth voter waits %i ms for the node of the fifth", (afterMs, waitMs) => {
  const model = new Model(5, 1, 3, 5);
  model.operator((draft) => replaceAfter(draft, afterMs));
  model.down.add(nodeNamed(5).id);
  change(model, 5);
  const sizes = [waitMs - 1, waitMs].map((awayMs) => {
    model.awayMs = awayMs;
    model.converge();
    return model.groups.get(SHARD)?.voters.length;
  });
  expect(sizes).toEqual([3, 4]);
});

test("a group shrinks to the machine with two voters if the other is lost", () => {
  const model = modelOn("machine", "aab", 3);
  loseThirdNode(model);
  change(model, 1);
  model.converge();
  model.expectFullyReplicated(1);
});

test("the last replica with rows stays while a corrupt one still leads", () => {
  const model = new Model(2, 1, 2);
  change(model, 1);
  model.operator((draft) => drainNode(draft, "n2", "drained"));
  const state = model.groups.get(SHARD)!;
  const report = { ...state, group: SHARD, term: term(1), joint: false, active: state.voters, caughtUp: state.voters };
  const observed = { reports: new Map([[SHARD, report]]), isUp: () => true, unreachableMs: () => 0 };
  expect(nextSteps(model.map, { ...observed, corrupt: new Set() }).groups).toHaveLength(1);
  expect(nextSteps(model.map, { ...observed, corrupt: new Set([state.leader]) }).groups).toEqual([]);
});
