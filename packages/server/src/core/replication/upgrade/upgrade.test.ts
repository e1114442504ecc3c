import { expect, test } from "vitest";
import {
  type GroupId,
  groupId,
  LEVEL_1,
  LEVEL_3,
  LEVEL_NEWEST,
  LEVEL_SERVED_MIN,
  META_GROUP,
  type NodeId,
  nodeId,
} from "../../base/index.ts";
import { encodeLevel, RAISE_LEVEL } from "../../execution/state-machine/index.ts";
import { type ClusterMap, DirectoryLevels, NEW_DIRECTORY, type RecordedLevels } from "../cluster/index.ts";
import type { Replica, Request } from "../replica/index.ts";
import { Opening } from "./opening.ts";
import { Upgrade } from "./upgrade.ts";

const GROUPS = [META_GROUP, groupId(1)];
const markedAt = (level: number): RecordedLevels => ({ directoryLevel: level, minPeerLevel: level, deadNodes: [] });
const LAST_RELEASE = markedAt(LEVEL_SERVED_MIN);
const idOf = (name: string): NodeId => nodeId(name.repeat(40));

/** One node of a three-node cluster, as `Upgrade` sees it. The first node leads all groups. */
class Side {
  readonly name: string;
  readonly saved: RecordedLevels[] = [];
  readonly up: Set<NodeId> = new Set();
  readonly tooOld: Set<NodeId> = new Set();
  readonly raised: Request[] = [];
  readonly replicas: { group: GroupId; leads: boolean; stateMachine: { level: number } }[];
  readonly upgrade: Upgrade;
  readonly opening: Opening;
  readonly map: { coordinator?: GroupId; nodes: Map<NodeId, { id: NodeId; name: string }> };
  isStarted = false;
  /** The levels in the hints that the opening has sent before the replicas started. */
  readonly announced: number[] = [];
  leaderless = false;
  nowMs = 0;

  constructor(name: string, recorded: RecordedLevels, newest: number = LEVEL_NEWEST) {
    this.name = name;
    this.replicas = GROUPS.map((group) => ({
      group,
      leads: name === "a",
      stateMachine: { level: recorded.minPeerLevel },
    }));
    const submitWrite = (request: Request): number => this.raised.push(request);
    const replicas = new Map(
      this.replicas.map((replica) => [replica.group, { ...replica, requests: { submitWrite } }]),
    );
    const nodes = new Map(["a", "b", "c"].map((each) => [idOf(each), { id: idOf(each), name: each }]));
    const current = { nodes, shards: [{ group: groupId(1) }] } as unknown as ClusterMap;
    this.map = current as unknown as Side["map"];
    const dependencies = {
      env: { random32: () => 7, monotonicMs: () => this.nowMs, log: () => undefined },
      self: idOf(name),
      links: { isUp: (node: NodeId) => this.up.has(node), isTooOld: (node: NodeId) => this.tooOld.has(node) },
      map: { current },
      hints: () => ({ reportedLevelOf: () => LEVEL_1, send: () => undefined }),
      replicas: replicas as unknown as ReadonlyMap<GroupId, Replica>,
    };
    const directory = new DirectoryLevels(recorded, (next) => this.saved.push(next), newest);
    this.upgrade = new Upgrade(dependencies, directory);
    const send = (): void => void (this.isStarted || this.announced.push(directory.minPeerLevel));
    const hints = { leaderOf: () => (this.leaderless ? undefined : {}), send };
    const routing = { retry: () => undefined };
    this.opening = new Opening({ ...dependencies, upgrade: this.upgrade, hints, routing }, directory);
    this.opening.whenMarked(() => {
      this.isStarted = true;
    });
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
  for (const side of sides) side.opening.runIteration();
}

test("a new cluster raises its level once all nodes are known to be new, and then refuses older nodes", () => {
  const [a, b, c] = ["a", "b", "c"].map((name) => new Side(name, NEW_DIRECTORY)) as [Side, Side, Side];
  talk(a, b);
  expect(a.raised).toEqual([]);
  talk(a, b, c);
  expect(a.raised).toHaveLength(GROUPS.length);
  a.upgrade.raiseLevels();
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
  const [a, b, c] = ["a", "b", "c"].map((name) => new Side(name, LAST_RELEASE)) as [Side, Side, Side];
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
  // The other groups follow the first.
  expect(a.raised).toHaveLength(1);
});

test("the upgrade cannot be finished while a node is old or down, or a shard has no leader", () => {
  const a = new Side("a", LAST_RELEASE);
  const b = new Side("b", LAST_RELEASE);
  expect(a.finish()).toBe("b cannot be reached: start it, or, if it will never come back, add --without b");
  a.up.add(idOf("b"));
  expect(a.finish()).toBe("b has only just connected: try again");
  a.upgrade.onReport(idOf("b"), new Side("b", LAST_RELEASE, LEVEL_SERVED_MIN).upgrade.levels);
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
  const [a, b] = ["a", "b"].map((name) => new Side(name, LAST_RELEASE)) as [Side, Side];
  talk(a, b);
  expect(b.finish("c")).toBeUndefined();
  talk(a, b);
  const later = new Side("a", a.saved.at(-1) as RecordedLevels);
  for (const { stateMachine } of later.replicas) stateMachine.level = LEVEL_SERVED_MIN;
  later.upgrade.onReport(idOf("b"), b.upgrade.levels);
  later.upgrade.raiseLevels();
  expect(later.raised).toHaveLength(1);
  // Finishing is idempotent, even if the node that was declared dead has returned.
  later.up.add(idOf("b"));
  expect(later.finish()).toBeUndefined();
});

test("a level in effect in one group is raised in all groups, even if nodes are down", () => {
  const a = new Side("a", markedAt(LEVEL_NEWEST));
  a.replicas[1]!.stateMachine.level = LEVEL_1;
  (a.replicas[0] as Side["replicas"][0]).stateMachine.level = LEVEL_NEWEST;
  a.upgrade.raiseLevels();
  expect(a.raised).toHaveLength(1);
  expect(a.finish()).toBeUndefined();
  a.nowMs = 10_000;
  expect(a.upgrade.obstacleTo(LEVEL_NEWEST)).toBeUndefined();
});

test("a node that went down unmarked may return with an older version", () => {
  const [a, b, c] = ["a", "b", "c"].map((name) => new Side(name, LAST_RELEASE)) as [Side, Side, Side];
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
  const [a, b, c] = ["a", "b", "c"].map((name) => new Side(name, LAST_RELEASE)) as [Side, Side, Side];
  talk(a, b);
  a.up.add(idOf("c"));
  a.upgrade.onReport(idOf("c"), new Side("c", LAST_RELEASE, LEVEL_SERVED_MIN).upgrade.levels);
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

const NEW_OF_LAST_RELEASE: RecordedLevels = { ...NEW_DIRECTORY, directoryLevel: LEVEL_SERVED_MIN };

test("a new cluster with a node of the last release reaches its level by itself, and the newest only when the operator finishes", () => {
  const [a, b] = [new Side("a", NEW_DIRECTORY), new Side("b", NEW_DIRECTORY)];
  talk(a, b, new Side("c", NEW_OF_LAST_RELEASE, LEVEL_SERVED_MIN));
  expect(a.upgrade.obstacleTo(LEVEL_NEWEST)).toMatch(/^c runs an older version/);
  expect(a.upgrade.expectedLevel).toBe(LEVEL_SERVED_MIN);
  expect(a.raised).toHaveLength(GROUPS.length);
  a.apply(LEVEL_SERVED_MIN);
  const c = new Side("c", NEW_OF_LAST_RELEASE);
  talk(a, b, c);
  talk(a, b, c);
  expect(a.raised).toEqual([]);
  expect(a.finish()).toBeUndefined();
  talk(a, b, c);
  talk(a, b, c);
  // Without a coordinator, only the meta group goes on.
  expect(a.raised).toHaveLength(1);
  a.apply();
});

test("a node that an earlier upgrade left out has to be left out again", () => {
  const recorded = { ...LAST_RELEASE, directoryLevel: LEVEL_NEWEST, deadNodes: [idOf("c")] };
  const [a, b] = [new Side("a", recorded), new Side("b", recorded)];
  a.nowMs = 10_000;
  talk(a, b);
  expect(a.raised).toEqual([]);
  expect(a.finish()).toMatch(/^c cannot be reached/);
  expect(a.finish("c")).toBeUndefined();
  talk(a, b);
  expect(a.raised).not.toEqual([]);
});

const OLD_LEVELS = Array.from({ length: LEVEL_SERVED_MIN - 1 }, (_, at) => at + 1);

test.each(OLD_LEVELS)(
  "a directory of level %i is marked, and its replicas start, only when all nodes run this release",
  (level) => {
    const [a, b, c] = ["a", "b", "c"].map((name) => new Side(name, markedAt(level))) as [Side, Side, Side];
    a.nowMs = 60_000;
    talk(a, b);
    expect(a.opening.waitingReason).toContain("stop any older version on c, and start this one");
    talk(a, b, new Side("c", markedAt(level), LEVEL_SERVED_MIN));
    talk(a, b);
    expect([a.saved, b.saved, a.isStarted, a.opening.refusal?.kind]).toEqual([[], [], false, "LOADING"]);
    talk(a, b, c);
    for (const side of [a, b, c]) expect([side.saved, side.isStarted]).toEqual([[markedAt(LEVEL_NEWEST)], true]);
    expect(a.opening.waitingReason).toBeUndefined();
    talk(a, b, c);
    expect(a.raised).not.toEqual([]);
    a.apply();
  },
);

test("a node tells its peers of its mark before its replicas can send them anything", () => {
  const sides = ["a", "b", "c"].map((name) => new Side(name, markedAt(LEVEL_3)));
  talk(...sides);
  for (const { isStarted, announced } of sides) expect([isStarted, announced]).toEqual([true, [LEVEL_NEWEST]]);
});

test("a node that has connected and failed again does not count as present", () => {
  const [a, b, c] = ["a", "b", "c"].map((name) => new Side(name, markedAt(LEVEL_3))) as [Side, Side, Side];
  talk(a, b);
  a.up.delete(idOf("b"));
  talk(a, c);
  expect(a.saved).toEqual([]);
});

test("a node that does not know the members yet marks nothing", () => {
  const a = new Side("a", markedAt(LEVEL_3));
  a.map.nodes.clear();
  talk(a);
  expect(a.saved).toEqual([]);
});

test("an old cluster opens without the nodes that the operator names, although it has no leaders", () => {
  const [a, b] = ["a", "b"].map((name) => new Side(name, markedAt(LEVEL_1))) as [Side, Side];
  b.leaderless = true;
  talk(a, b);
  expect(b.finish("c")).toBeUndefined();
  talk(a, b);
  talk(a, b);
  expect([a.isStarted, b.isStarted, a.raised.length]).toEqual([true, true, GROUPS.length]);
});

test("a node that still runs an old release cannot be left out", () => {
  const [a, b] = ["a", "b"].map((name) => new Side(name, markedAt(LEVEL_3))) as [Side, Side];
  talk(a, b);
  a.tooOld.add(idOf("c"));
  for (const without of [[], ["c"]]) expect(a.finish(...without)).toMatch(/^c runs a release before 0.10.0: stop all/);
  expect(a.saved).toEqual([]);
});

test("an opened cluster refuses clients until it has a coordinator, and every group that has a leader is raised", () => {
  const sides = ["a", "b", "c"].map((name) => new Side(name, markedAt(LEVEL_1)));
  const [a] = sides as [Side];
  const state = (): unknown[] => {
    talk(...sides);
    return [a.opening.isOpen, a.opening.refusal?.kind];
  };
  // The meta group stands in for the coordinator's.
  a.replicas[0]!.stateMachine.level = LEVEL_NEWEST;
  a.leaderless = true;
  expect(state()).toEqual([false, "LOADING"]);
  a.map.coordinator = groupId(1);
  expect(state()).toEqual([false, "LOADING"]);
  a.map.coordinator = META_GROUP;
  a.leaderless = false;
  expect(state()).toEqual([false, "LOADING"]);
  a.leaderless = true;
  expect(state()).toEqual([true, undefined]);
});

test.each([
  ["a new cluster", NEW_DIRECTORY, LEVEL_SERVED_MIN],
  ["an opened cluster", markedAt(LEVEL_NEWEST), LEVEL_NEWEST],
])("%s does not wait long for a node that fails before the level is raised", (_, recorded, level) => {
  const [a, b] = ["a", "b"].map((name) => new Side(name, recorded)) as [Side, Side];
  for (const { stateMachine } of [...a.replicas, ...b.replicas]) stateMachine.level = LEVEL_1;
  talk(a, b);
  expect(a.raised).toEqual([]);
  a.nowMs = 3_000;
  talk(a, b);
  expect(a.raised).toHaveLength(GROUPS.length);
  a.apply(level);
});

test("new directories in an old cluster raise no level while an old node is missing", () => {
  const [a, b] = ["a", "b"].map((name) => new Side(name, { ...NEW_DIRECTORY, minPeerLevel: 2 })) as [Side, Side];
  a.nowMs = 60_000;
  talk(a, b);
  a.upgrade.raiseLevels();
  expect(a.raised).toEqual([]);
});

test("a node that 0.10.0 has added to a cluster of an old level waits like the others, and opens without a lost one", () => {
  const added = { ...markedAt(2), directoryLevel: LEVEL_SERVED_MIN };
  const [a, b] = ["a", "b"].map((name) => new Side(name, added)) as [Side, Side];
  talk(a, b);
  expect([a.isStarted, a.opening.refusal?.kind]).toEqual([false, "LOADING"]);
  expect(a.opening.waitingReason).toMatch(/format level 2, .* on c, and start/);
  expect(a.finish("c")).toBeUndefined();
  talk(a, b);
  talk(a, b);
  expect([a.isStarted, b.isStarted, a.raised.length]).toEqual([true, true, GROUPS.length]);
});

test("a new directory refuses clients once it learns that its cluster has an old level", () => {
  const [a, b] = [new Side("a", NEW_DIRECTORY), new Side("b", markedAt(LEVEL_3))];
  expect(a.opening.refusal).toBeUndefined();
  talk(a, b);
  expect(a.opening.refusal?.kind).toBe("LOADING");
});
