import { expect, test } from "vitest";
import { clusterId, groupId, index, META_GROUP, nodeId, replicaId, TICK_MS } from "../../base/index.ts";
import { type ClusterMap, emptyMap } from "../cluster/index.ts";
import { HINT_TIMEOUT_MS, Quiescence, type QuiescenceState } from "./quiescence.ts";

const [self, other, third] = ["a", "b", "c"].map((digit) => nodeId(digit.repeat(40))) as [
  ReturnType<typeof nodeId>,
  ReturnType<typeof nodeId>,
  ReturnType<typeof nodeId>,
];

const replicas = [self, other, third].map((node, at) => ({ node, replica: replicaId(at + 1) }));
const map: ClusterMap = {
  ...emptyMap(clusterId("d".repeat(40))),
  metaReplicas: replicas,
  shards: [{ group: groupId(1), slots: [], epoch: 1, replicas: replicas.slice(0, 2) }],
};

const leader: QuiescenceState = {
  group: META_GROUP,
  leads: true,
  leaderHeardMs: Number.NEGATIVE_INFINITY,
  minMatchIndex: index(5),
  lastIndex: index(5),
  transfers: { running: false },
};

/** Ticks until `toMs`, while the given nodes keep sending hints. */
function run(quiescence: Quiescence, fromMs: number, toMs: number, heard = [other, third]): void {
  for (let nowMs = fromMs; nowMs <= toMs; nowMs += TICK_MS) {
    for (const node of heard) quiescence.heard(node, nowMs);
    quiescence.tick(map, self, nowMs);
  }
}

const rests = (quiescence: Quiescence, replica: QuiescenceState, nowMs: number): boolean =>
  Number.isFinite(quiescence.quiesceAfterTicks(replica, nowMs));

test("a leader becomes quiescent once all nodes have sent hints for a while and all followers are caught up", () => {
  const quiescence = new Quiescence();
  run(quiescence, 0, 1_000);
  expect(rests(quiescence, leader, 1_000)).toBe(false);
  run(quiescence, 1_000, 10_000);
  expect(rests(quiescence, leader, 10_000)).toBe(true);
  expect(rests(quiescence, { ...leader, lastIndex: index(6) }, 10_000)).toBe(false);
  expect(rests(quiescence, { ...leader, transfers: { running: true } }, 10_000)).toBe(false);
  run(quiescence, 10_000, 12_000, [other]);
  expect(rests(quiescence, leader, 12_000)).toBe(false);
});

test("a follower is quiescent while its leader sends hints, and before the leader is", () => {
  const quiescence = new Quiescence();
  run(quiescence, 0, 10_000);
  const follower = { ...leader, leads: false, leaderHeardMs: 10_000 };
  expect(quiescence.quiesceAfterTicks(follower, 10_000)).toBeLessThan(quiescence.quiesceAfterTicks(leader, 10_000));
  expect(rests(quiescence, follower, 10_001 + HINT_TIMEOUT_MS)).toBe(false);
});

test("a broken link wakes only the groups with a member on that node", () => {
  const quiescence = new Quiescence();
  run(quiescence, 0, 10_000);
  quiescence.forget(third);
  expect(rests(quiescence, leader, 10_000)).toBe(false);
  expect(rests(quiescence, { ...leader, group: groupId(1) }, 10_000)).toBe(true);
});
