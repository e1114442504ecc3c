import { expect, test } from "vitest";
import { META_GROUP, type NodeId } from "../core/base/index.ts";
import { type ClusterMap, changeMembers, MembershipDraft } from "../core/replication/cluster/index.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { hasPendingMoves } from "./pending-moves.ts";
import { summarize } from "./status-summary.ts";
import { fileWith, statusOf } from "./testing/status-replies.ts";

function changed(map: ClusterMap, change: (draft: MembershipDraft) => void): ClusterMap {
  const draft = new MembershipDraft(map);
  change(draft);
  return changeMembers(map, draft.change as NonNullable<MembershipDraft["change"]>, map.version + 1);
}

const allUp = (): boolean => true;

test("a cluster whose members never changed has no moves, nor has one that only made a token", () => {
  const map = bootstrapPlan(fileWith([1, 2, 3]));
  expect(hasPendingMoves(map, allUp)).toBe(false);
  expect(
    hasPendingMoves(
      changed(map, (draft) => draft.set({})),
      allUp,
    ),
  ).toBe(false);
});

test("moves are pending before the first of them has begun, while every node is ready", () => {
  const plan = bootstrapPlan(fileWith([1, 2, 3, 4]));
  const node = plan.metaReplicas[0]?.node as NodeId;
  const map = changed(plan, (draft) => draft.setLeaving(node, { why: "drained" }));
  const status = summarize(map, new Map([...map.nodes.keys()].map((id) => [id, statusOf(map, id)])));
  expect(status.nodes.map(({ state }) => state)).toEqual(Array(4).fill("ready"));
  expect(status.nodes.find(({ id }) => id === node)?.leaving).toBe("draining");
  expect(status.rebalancing).toBe(true);
});

test("a move is pending while a group has both the old replica and the new one", () => {
  const plan = bootstrapPlan(fileWith([1, 2, 3, 4]));
  const spare = [...plan.nodes.keys()].find((id) => plan.metaReplicas.every(({ node }) => node !== id)) as NodeId;
  expect(
    hasPendingMoves(
      changed(plan, (draft) => draft.assignReplica(META_GROUP, spare)),
      allUp,
    ),
  ).toBe(true);
});

test("a higher number of replicas is reached only when the new ones vote", () => {
  const map = changed(bootstrapPlan(fileWith([1, 2, 3])), (draft) => draft.set({ areCopiesChosen: true }));
  const { group, replicas } = map.shards[0] as ClusterMap["shards"][number];
  const voterSets = [replicas.slice(0, 2).map(({ replica }) => replica)];
  const replyOf = (id: NodeId) => statusOf(map, id, (one) => (one.group === group ? { ...one, voterSets } : one));
  const { rebalancing, replication, survival } = summarize(
    map,
    new Map([...map.nodes.keys()].map((id) => [id, replyOf(id)])),
  );
  expect(replication).toEqual({ replicas: 3, pending: [{ group, wanted: 3, voters: 2, learners: 1 }] });
  expect([rebalancing, survival[0]?.survives]).toEqual([true, false]);
});
