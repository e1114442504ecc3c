import { expect, test } from "vitest";
import { clusterId, type NodeId, nodeId } from "../base/index.ts";
import { type ClusterMap, emptyMap, membershipOf, type NodeInfo } from "../replication/cluster/index.ts";
import { BootstrapBarrier, GRACE_PERIOD_MS } from "./bootstrap-barrier.ts";

const [A, B, C] = ["a", "b", "c"].map((digit) => nodeId(digit.repeat(40))) as [NodeId, NodeId, NodeId];

/** A fake clock, and a record of the excluded nodes. */
function deps(): {
  env: { monotonicMs(): number; log(): void };
  nowMs: number;
  left: NodeId[];
  leaveOut(nodes: readonly NodeId[]): void;
} {
  const made = {
    nowMs: 0,
    left: [] as NodeId[],
    env: { monotonicMs: (): number => made.nowMs, log: (): void => {} },
    leaveOut: (nodes: readonly NodeId[]): void => void made.left.push(...nodes),
  };
  return made;
}

const mapOf = (...ids: readonly NodeId[]): ClusterMap => ({
  ...emptyMap(clusterId("d".repeat(40))),
  nodes: new Map(ids.map((id) => [id, { id } as NodeInfo])),
});

test("new replicas start after a handshake with all other nodes", () => {
  const started: number[] = [];
  const barrier = new BootstrapBarrier(A, { current: mapOf(A, B, C) }, deps().env, () => {});
  barrier.wait(() => started.push(1));
  barrier.wait(() => started.push(2));
  barrier.whenOpen(() => started.push(3));
  barrier.onHandshake(B);
  barrier.onHandshake(B);
  expect(started).toEqual([]);
  expect(barrier.missingNodes).toEqual([C]);
  barrier.onHandshake(C);
  expect(started).toEqual([1, 2, 3]);
  expect(barrier.missingNodes).toEqual([]);
  barrier.whenOpen(() => started.push(4));
  expect(started).toEqual([1, 2, 3, 4]);
});

test("a single node does not wait", () => {
  const started: number[] = [];
  new BootstrapBarrier(A, { current: mapOf(A) }, deps().env, () => {}).wait(() => started.push(1));
  expect(started).toEqual([1]);
});

test("a node that an operator has declared lost is not waited for", () => {
  const started: number[] = [];
  const map = { current: mapOf(A, B, C) };
  const barrier = new BootstrapBarrier(A, map, deps().env, () => {});
  barrier.wait(() => started.push(1));
  barrier.onHandshake(B);
  const leaving = [{ node: C, why: "replaced" } as const];
  map.current = { ...map.current, membership: { ...membershipOf(map.current), leaving } };
  barrier.check();
  expect(started).toEqual([1]);
});

test("four of five nodes start without the fifth after the grace period", () => {
  const [D, E] = ["d", "e"].map((digit) => nodeId(digit.repeat(40))) as [NodeId, NodeId];
  const started: number[] = [];
  const at = deps();
  const barrier = new BootstrapBarrier(A, { current: mapOf(A, B, C, D, E) }, at.env, at.leaveOut);
  barrier.wait(() => started.push(1));
  for (const node of [B, C]) barrier.onHandshake(node);
  at.nowMs = 10 * GRACE_PERIOD_MS;
  barrier.check();
  expect(started).toEqual([]);
  barrier.onHandshake(D);
  at.nowMs += GRACE_PERIOD_MS - 1;
  barrier.check();
  expect(started).toEqual([]);
  at.nowMs += 1;
  barrier.check();
  expect(started).toEqual([1]);
  expect(barrier.missingNodes).toEqual([]);
  expect(at.left).toEqual([E]);
});

test("three nodes start only together, however long that takes", () => {
  const started: number[] = [];
  const at = deps();
  const barrier = new BootstrapBarrier(A, { current: mapOf(A, B, C) }, at.env, at.leaveOut);
  barrier.wait(() => started.push(1));
  barrier.onHandshake(B);
  at.nowMs = 10 * GRACE_PERIOD_MS;
  barrier.check();
  expect(started).toEqual([]);
});

test("the nodes of one large machine cannot bootstrap without the other machines", () => {
  const infos = "a a a a a a a b c"
    .split(" ")
    .map((machine, at) => ({ id: nodeId(at.toString(16).repeat(40)), machine }) as NodeInfo);
  const current = { ...mapOf(), nodes: new Map(infos.map((info) => [info.id, info])) };
  const made = deps();
  const barrier = new BootstrapBarrier(infos[0]!.id, { current }, made.env, () => {});
  barrier.wait(() => {});
  for (const { id, machine } of infos.slice(1)) if (machine === "a") barrier.onHandshake(id);
  made.nowMs += GRACE_PERIOD_MS;
  barrier.check();
  expect(barrier.isOpen).toBe(false);
});
