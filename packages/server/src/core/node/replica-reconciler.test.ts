import { expect, test } from "vitest";
import { type GroupId, groupId, LEVEL_NEWEST, nodeId, replicaId } from "../base/index.ts";
import { ReplicaReconciler } from "./replica-reconciler.ts";

test("a node creates the replicas that its map lists only after its old directory is marked", () => {
  const [self, group, replica] = [nodeId("a".repeat(40)), groupId(4), replicaId(9)];
  const shard = { group, replicas: [{ node: self, replica }], creation: { voters: [replica], level: LEVEL_NEWEST } };
  const created: GroupId[] = [];
  const opening = { isWaiting: true };
  const reconciler = new ReplicaReconciler({
    self,
    opening,
    env: { requestIteration: () => undefined },
    map: { current: { shards: [shard] } },
    bootstrapBarrier: { isOpen: true },
    store: { keyspaces: [], createKeyspace: (one: GroupId) => created.push(one) },
    replicas: new Map(),
  } as never);
  reconciler.checkMap();
  reconciler.tick();
  expect(created).toEqual([]);
  opening.isWaiting = false;
  reconciler.checkMap();
  expect(created).toEqual([group]);
});
