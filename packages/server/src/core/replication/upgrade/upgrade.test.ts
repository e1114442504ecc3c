import { expect, test } from "vitest";
import {
  type GroupId,
  groupId,
  LEVEL_1,
  LEVEL_2,
  LEVEL_3,
  LEVEL_NEWEST,
  META_GROUP,
  type NodeId,
  nodeId,
} from "../../base/index.ts";
import { encodeLevel, RAISE_LEVEL } from "../../execution/state-machine/index.ts";
import {
  type ClusterMap,
  DirectoryLevels,
  LEVEL_1_DIRECTORY,
  NEW_DIRECTORY,
  type RecordedLevels,
} from "../cluster/index.ts";
import type { Replica, Request } from "../replica/index.ts";
import { Upgrade } from "./upgrade.ts";

const GROUPS = [META_GROUP, groupId(1)];
const idOf = (name: string): NodeId => nodeId(name.repeat(40));

/** One node of a three-node cluster, as `Upgrade` sees it. The first node leads all groups. */
class Side {
  readonly name: string;
  readonly saved: RecordedLevels[] = [];
  readonly up: Set<NodeId> = new Set();
  readonly raised: Request[] = [];
  readonly replicas: { group: GroupId; leads: boolean; stateMachine: { level: number } }[];
  readonly upgrade: Upgrade;
  leaderless = false;
  nowMs = 0;

  constructor(name: string, recorded: RecordedLevels, newest: number = LEVEL_NEWEST) {
    this.name = name;
    this.replicas = GROUPS.map((group) => ({
      group,
      leads: name === "a",
      stateMachine: { level: LEVEL_1 },
    }));
    const submitWrite = (request: Request): number => this.raised.push(request);
    const replicas = new Map(
      this.replicas.map((replica) => [replica.group, { ...replica, requests: { submitWrite } }]),
    );
    const nodes = new Map(["a", "b", "c"].map((each) => [idOf(each), { id: idOf(each), name: each }]));
    const current = { nodes, shards: [{ group: groupId(1) }] } as unknown as ClusterMap;
    const dependencies = {
      env: { random32: () => 7, monotonicMs: () => this.nowMs },
      self: idOf(name),
      links: { isUp: (node: NodeId) => this.up.has(node) },
      map: { current },
      hints: () => ({ reportedLevelOf: () => LEVEL_1, send: () => undefined }),
      replicas: replicas as unknown as ReadonlyMap<GroupId, Replica>,
    };
    this.upgrade = new Upgrade(dependencies, new DirectoryLevels(recorded, (next) => this.saved.push(next), newest));
  }

  finish(...without: string[]): string | undefined {
    return this.upgrade.finish(without, { leaderOf: () => (this.leaderless ? undefined : {}) });
  }

  /** Applies the pending proposals. */
  apply(level: number = LEVEL_NEWEST): void {
    for (const request of this.raised.splice(0)) {
      expect([request.spec, request.args]).toEqual([
        RAISE_LEVEL,
        [encodeLevel(level), new Uint8Array([7, 0, 0, 0, 7, 0, 0, 0])],
      ]);
      for (const { stateMachine } of this.replicas) stateMachine.level = level;
      request.complete({ type: "simple", text: "OK" });
    }
  }
}

/** All nodes exchange their levels, and then tick. */
function talk(...sides: Side[]): void {
  for (const from of sides) {
    for (const to of sides) {
      if (from === to) continue;
      to.up.add(idOf(from.name));
      to.upgrade.onReport(idOf(from.name), from.upgrade.levels);
    }
  }
  for (const side of sides) side.upgrade.tick();
}

test("a new cluster raises its level once all nodes are known to be new, and then refuses older nodes", () => {
  const [a, b, c] = ["a", "b", "c"].map((name) => new Side(name, NEW_DIRECTORY)) as [Side, Side, Side];
  talk(a, b);
  expect(a.raised).toEqual([]);
  talk(a, b, c);
  expect(a.raised).toHaveLength(GROUPS.length);
  a.upgrade.tick();
  expect(a.raised).toHaveLength(GROUPS.length);
  expect([b.raised, a.saved]).toEqual([[], []]);
  a.apply();
  talk(a, b, c);
  talk(a, b, c);
  expect(a.raised).toEqual([]);
  for (const { saved } of [a, b, c]) expect(saved).toEqual([{ ...NEW_DIRECTORY, minPeerLevel: LEVEL_NEWEST }]);
});

test("a shard that could have a coordinator keeps its level until it has one, but the meta group does not", () => {
  const sides = ["a", "b", "c"].map((name) => new Side(name, NEW_DIRECTORY));
  const [leader] = sides as [Side];
  for (const { stateMachine } of leader.replicas) stateMachine.level = LEVEL_3;
  talk(...sides);
  expect(leader.raised).toHaveLength(1);
  leader.raised.pop()?.complete({ type: "simple", text: "OK" });
  leader.replicas[0]!.stateMachine.level = LEVEL_NEWEST;
  talk(...sides);
  expect(leader.raised).toEqual([]);
});

test.each([
  [4, 2, false],
  [4, 4, true],
  [4, 8, false],
  [8, 4, true],
])("with the meta group at level %d and a shard at level %d, a coordinator may be added: %s", (meta, shard, may) => {
  const { replicas, upgrade } = new Side("a", NEW_DIRECTORY);
  replicas[1]!.stateMachine.level = shard;
  expect(upgrade.mayAddCoordinator(meta)).toBe(may);
});

test("a new cluster does not wait for a node that has missed the bootstrap", () => {
  const [a, b] = ["a", "b"].map((name) => new Side(name, { ...NEW_DIRECTORY, deadNodes: [idOf("c")] })) as [Side, Side];
  a.nowMs = 10_000;
  talk(a, b);
  expect(a.upgrade.obstacleTo(LEVEL_NEWEST)).toBeUndefined();
  expect(a.raised).toHaveLength(GROUPS.length);
  a.apply();
});

test("existing directories are marked on the operator's command, all before any level is raised", () => {
  const [a, b, c] = ["a", "b", "c"].map((name) => new Side(name, LEVEL_1_DIRECTORY)) as [Side, Side, Side];
  talk(a, b, c);
  talk(a, b, c);
  expect(a.raised).toEqual([]);
  expect(b.finish()).toBeUndefined();
  talk(a, b);
  talk(a, b);
  expect([a.saved.length, b.saved.length, c.saved.length]).toEqual([1, 1, 0]);
  expect(a.raised).toEqual([]);
  talk(a, b, c);
  talk(a, b, c);
  expect(a.raised).toHaveLength(GROUPS.length);
});

test("the upgrade cannot be finished while a node is old or down, or a shard has no leader", () => {
  const a = new Side("a", LEVEL_1_DIRECTORY);
  const b = new Side("b", LEVEL_1_DIRECTORY);
  expect(a.finish()).toBe("b cannot be reached: start it, or, if it will never come back, add --without b");
  a.up.add(idOf("b"));
  expect(a.finish()).toBe("b has only just connected: try again");
  a.upgrade.onReport(idOf("b"), undefined);
  expect(a.finish("c")).toBe("b runs an older version of sherd: restart it with this version");
  talk(a, b);
  expect(a.finish("d")).toBe("no node of the cluster is called d");
  expect(a.finish("b", "c")).toBe("b runs, so it is not dead: leave out --without b");
  expect(a.finish("a", "c")).toMatch(/^a runs/);
  a.leaderless = true;
  expect(a.finish("c")).toBe("group 0 has no leader: `sherd status` says more");
  expect(a.saved).toEqual([]);
});

test("the upgrade waits neither for a node declared dead nor for the node that received the command", () => {
  const [a, b] = ["a", "b"].map((name) => new Side(name, LEVEL_1_DIRECTORY)) as [Side, Side];
  talk(a, b);
  expect(b.finish("c")).toBeUndefined();
  talk(a, b);
  const later = new Side("a", a.saved.at(-1) as RecordedLevels);
  later.upgrade.onReport(idOf("b"), b.upgrade.levels);
  later.upgrade.tick();
  expect(later.raised).toHaveLength(GROUPS.length);
  // Finishing is idempotent, even if the node that was declared dead has returned.
  later.up.add(idOf("b"));
  expect(later.finish()).toBeUndefined();
});

test("a level in effect in one group is raised in all groups, even if nodes are down", () => {
  const a = new Side("a", { ...LEVEL_1_DIRECTORY, directoryLevel: LEVEL_NEWEST, minPeerLevel: LEVEL_NEWEST });
  (a.replicas[0] as Side["replicas"][0]).stateMachine.level = LEVEL_NEWEST;
  a.upgrade.tick();
  expect(a.raised).toHaveLength(1);
  expect(a.finish()).toBeUndefined();
  a.nowMs = 10_000;
  expect(a.upgrade.obstacleTo(LEVEL_NEWEST)).toBeUndefined();
});

test("a node that went down unmarked may return with an older version", () => {
  const [a, b, c] = ["a", "b", "c"].map((name) => new Side(name, LEVEL_1_DIRECTORY)) as [Side, Side, Side];
  talk(a, b, c);
  a.upgrade.linkDown(idOf("b"));
  expect(a.finish()).toMatch(/only just connected/);
});

test("the newest level has no obstacle in a new cluster; otherwise it waits for old or down nodes, or the operator", () => {
  const [a, b, c] = ["a", "b", "c"].map((name) => new Side(name, NEW_DIRECTORY)) as [Side, Side, Side];
  expect(a.upgrade.obstacleTo(LEVEL_NEWEST)).toBeUndefined();
  talk(a, b);
  a.nowMs = 10_000;
  expect(a.upgrade.obstacleTo(LEVEL_NEWEST)).toMatch(
    /^c has not been seen .* `sherd cluster upgrade --finish --without c`$/,
  );
  talk(a, b, c);
  expect(a.upgrade.obstacleTo(LEVEL_NEWEST)).toBeUndefined();
  // Its directory is marked: an older version can not open it.
  a.up.delete(idOf("c"));
  a.upgrade.linkDown(idOf("c"));
  a.nowMs = 20_000;
  expect(a.upgrade.obstacleTo(LEVEL_NEWEST)).toBeUndefined();
});

test("during an upgrade, each obstacle is reported in order", () => {
  const [a, b, c] = ["a", "b", "c"].map((name) => new Side(name, LEVEL_1_DIRECTORY)) as [Side, Side, Side];
  talk(a, b);
  a.up.add(idOf("c"));
  a.upgrade.onReport(idOf("c"), undefined);
  expect(a.upgrade.obstacleTo(LEVEL_NEWEST)).toMatch(/^c runs an older version/);
  a.up.delete(idOf("c"));
  a.upgrade.linkDown(idOf("c"));
  a.nowMs = 10_000;
  expect(a.upgrade.obstacleTo(LEVEL_NEWEST)).toMatch(/^c has not been seen/);
  talk(a, b, c);
  expect(a.upgrade.obstacleTo(LEVEL_NEWEST)).toMatch(/^the cluster's upgrade is not finished/);
  expect(a.finish()).toBeUndefined();
  expect(a.upgrade.obstacleTo(LEVEL_NEWEST)).toBeUndefined();
  talk(a, b, c);
  talk(a, b, c);
  expect(a.upgrade.obstacleTo(LEVEL_NEWEST)).toBeUndefined();
});

const LEVEL_2_DIRECTORY: RecordedLevels = { ...LEVEL_1_DIRECTORY, directoryLevel: LEVEL_2 };

test("a new cluster with a node of 0.2.0 reaches level 2 by itself, and the newest level only when the operator finishes", () => {
  const [a, b] = [new Side("a", NEW_DIRECTORY), new Side("b", NEW_DIRECTORY)];
  talk(a, b, new Side("c", LEVEL_2_DIRECTORY, LEVEL_2));
  expect(a.upgrade.obstacleTo(LEVEL_2)).toBeUndefined();
  expect(a.upgrade.obstacleTo(LEVEL_3)).toMatch(/^c runs an older version/);
  expect(a.raised).toHaveLength(GROUPS.length);
  a.apply(LEVEL_2);
  const c = new Side("c", LEVEL_2_DIRECTORY);
  talk(a, b, c);
  talk(a, b, c);
  expect(a.raised).toEqual([]);
  expect(a.finish()).toBeUndefined();
  talk(a, b, c);
  talk(a, b, c);
  expect(a.raised).toHaveLength(GROUPS.length);
  a.apply();
});

test("a node that an earlier upgrade left out has to be left out again", () => {
  const recorded = { directoryLevel: LEVEL_3, minPeerLevel: LEVEL_2, deadNodes: [idOf("c")] };
  const [a, b] = [new Side("a", recorded), new Side("b", recorded)];
  for (const { stateMachine } of a.replicas) stateMachine.level = LEVEL_2;
  talk(a, b);
  expect(a.raised).toEqual([]);
  expect(a.finish()).toMatch(/^c cannot be reached/);
  expect(a.finish("c")).toBeUndefined();
  talk(a, b);
  expect(a.raised).toHaveLength(GROUPS.length);
});

test("level 2 in effect on another node is raised here too, even if nodes are down", () => {
  const [a, b] = [new Side("a", LEVEL_2_DIRECTORY), new Side("b", LEVEL_2_DIRECTORY)];
  for (const { stateMachine } of b.replicas) stateMachine.level = LEVEL_2;
  talk(a, b);
  expect(a.raised).toHaveLength(GROUPS.length);
  a.apply(LEVEL_2);
});
