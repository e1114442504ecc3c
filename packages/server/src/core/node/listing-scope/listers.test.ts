import { expect, test } from "vitest";
import { groupId, type NodeId, nodeId, type Term } from "../../base/index.ts";
import { Listers, SUM_MS_MAX } from "./listers.ts";

const [A, B, C] = ["aa", "bb", "cc"].map((byte) => nodeId(byte.repeat(20))) as [NodeId, NodeId, NodeId];
const NODES = new Set([A, B, C]);
const RETENTION_MS = 1_000_000;

/** The view of node A, which leads and lists shard 1. B does the same for shard 2. */
function setUp(hasRestarted = false) {
  const state = { nowMs: 0, isNew: !hasRestarted, slotsPerShard: 10 };
  const listers = new Listers(
    {
      self: A,
      env: { monotonicMs: () => state.nowMs },
      retentionMs: RETENTION_MS,
      isUp: () => true,
      isListed: () => true,
      slotsOf: (group) => [{ from: group * 100, to: group * 100 + state.slotsPerShard }],
      isNew: () => state.isNew,
    },
    hasRestarted,
  );
  const hear = (group: number, leader: NodeId, lister: NodeId): boolean =>
    listers.onHint({ group: groupId(group), term: 1 as Term, keys: 0 }, leader, lister);
  if (!hasRestarted) hear(1, A, A);
  hear(2, B, B);
  state.isNew = false;
  /** Time passes before and after the connection is opened. */
  const connect = () => ({ connectedMs: (state.nowMs += 20) - 10 });
  return { state, listers, hear, connect };
}

test("the first listers of a new cluster are no change, but a restart is", () => {
  expect([setUp(), setUp(true)].map(({ listers }) => listers.mayStraddleChange({}))).toEqual([false, true]);
});

test("after its share has changed, a node refuses everyone for a while, and each older connection once", () => {
  const { state, listers, connect } = setUp();
  const [older, idle] = [connect(), connect()];
  state.slotsPerShard = 5;
  listers.onMap(NODES, []);
  const newer = connect();
  expect([listers.mayStraddleChange(newer), listers.mayStraddleChange(newer)]).toEqual([true, true]);
  state.nowMs += SUM_MS_MAX;
  expect([newer, older, older].map((asker) => listers.mayStraddleChange(asker))).toEqual([false, true, false]);
  state.nowMs += RETENTION_MS;
  expect(listers.mayStraddleChange(idle)).toBe(false);
});

test("a change that leaves the node's share as it is refuses nobody", () => {
  const { listers, hear, connect } = setUp();
  const asker = connect();
  hear(1, B, A);
  hear(2, C, C);
  listers.onMap(NODES, []);
  expect(listers.mayStraddleChange(asker)).toBe(false);
});

test("a new lister refuses only the connections that may not know it, until they get a topology", () => {
  const { listers, hear, connect } = setUp();
  const older = connect();
  hear(2, C, C);
  expect([listers.mayMissLister(older), listers.mayMissLister(connect())]).toEqual([true, false]);
  listers.onTopology(new Set([A, C]), older);
  expect(listers.mayMissLister(older)).toBe(false);
});

test("the connection that got a topology without a lister is refused too", () => {
  const { listers, connect } = setUp();
  const asker = connect();
  listers.onTopology(new Set([A]), asker);
  expect(listers.mayMissLister(asker)).toBe(true);
});

test("an older topology may lack the first leader of an added shard", () => {
  const { listers, hear, connect } = setUp();
  const asker = connect();
  listers.onMap(NODES, [groupId(3)]);
  hear(3, C, C);
  expect(listers.mayMissLister(asker)).toBe(true);
});
