import { expect, test } from "vitest";
import { bootCounter, clusterId, type GroupId, groupId, nodeId, REQUEST_MS_MAX, slot } from "../base/index.ts";
import { integer, NEEDS_COORDINATOR, type Reply } from "../execution/commands/index.ts";
import { SLOT_KEYS } from "../execution/state-machine/index.ts";
import { emptyMap, type NodeInfo } from "../replication/cluster/index.ts";
import type { Replica } from "../replication/replica/index.ts";
import { LocalMap } from "./cluster-map/local-map.ts";
import { MovedSlotRouter } from "./moved-slot-router.ts";

const [FIRST, SECOND] = [groupId(1), groupId(2)];
const MOVED = { from: 100, to: 199, epoch: 2 };

/** A node whose map gives all slots to the first shard, although that has handed MOVED to the second. */
function nodeWithOldMap() {
  const shards = [{ group: FIRST, slots: [{ from: 0, to: 16_383 }], replicas: [], epoch: 1 }];
  const first = {
    ...emptyMap(clusterId("ab".repeat(20))),
    shards,
    reshard: { target: [], bytesPerSecond: 1, slots: 0 },
  };
  const self = { id: nodeId("a".repeat(40)), bootCounter: bootCounter(1) } as NodeInfo;
  const map = new LocalMap(self, first, { send: () => {} }, { monotonicMs: () => 0 });
  const replicas = new Map<GroupId, Replica>();
  const clock = { ms: 0 };
  const follower = new MovedSlotRouter({
    env: { monotonicMs: () => clock.ms },
    map,
    replicas,
    routing: { route: (group, { complete }) => complete(group === SECOND ? integer(7) : NEEDS_COORDINATOR) },
  });
  const replies: Reply[] = [];
  const complete = (reply: Reply): void => void replies.push(reply);
  follower.routeToOwner({ spec: SLOT_KEYS, args: [], slot: slot(150), redirect: false, allowStale: false, complete });
  return { map, replicas, clock, follower, replies };
}

test("a node learns of a handover from its replica, keeps that over an older map, and repeats refused reads", () => {
  const { map, replicas, follower, replies } = nodeWithOldMap();
  follower.tick();
  expect([replies, map.ownerChanges]).toEqual([[], 0]);
  const ownership = { hasTakenPartInMove: true, report: { owned: [MOVED] } };
  replicas.set(SECOND, { group: SECOND, stateMachine: { slotSource: { ownership } } } as unknown as Replica);
  follower.learnAcquiredSlots();
  map.update({ ...map.current, version: map.current.version + 1 });
  expect([99, 100, 199, 200].map((at) => map.shardOf(slot(at)))).toEqual([FIRST, SECOND, SECOND, FIRST]);
  follower.tick();
  expect([replies, map.ownerChanges]).toEqual([[integer(7)], 1]);
});

test("a refused read fails if the node does not learn the new owner in time", () => {
  const { clock, follower, replies } = nodeWithOldMap();
  clock.ms = REQUEST_MS_MAX;
  follower.tick();
  expect(replies).toMatchObject([{ type: "error", kind: "CLUSTERDOWN" }]);
});
