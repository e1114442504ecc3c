import { expect, test } from "vitest";
import { groupId, SLOT_COUNT, slot } from "../../base/index.ts";
import type { Reply } from "../../execution/commands/index.ts";
import { SEAL, SEAL_CODEC } from "../../execution/state-machine/index.ts";
import { editMap, isRemoved, type MapEdit } from "../../replication/cluster/index.ts";
import { TestCluster } from "../../replication/coordinator/testing/cluster.ts";
import type { Replica, Request } from "../../replication/replica/index.ts";
import { EmptyShardRemover } from "./empty-shard-remover.ts";

const SLOT_OF_A = 15_495;
const KEEP_MS = 10_000;
const [FIRST, SECOND] = [groupId(1), groupId(2)];

/** Two shards, of which the second has given all its slots to the first. Its leader's map edits wait in `edits`. */
function merged() {
  const cluster = new TestCluster(2);
  const shards = cluster.map.shards.map((one) => ({ ...one, replicas: [] }));
  cluster.map = { ...cluster.map, metaReplicas: [], shards };
  cluster.direct("set a 1");
  const shard = cluster.shards[1]!;
  const seal = (mapVersion: number): Reply =>
    shard.apply(SEAL.opcode, slot(0), [SEAL_CODEC.encode({ mapVersion, isSealed: true })]);
  expect(seal(1).type).toBe("error");
  cluster.reshard([{ from: 0, to: SLOT_COUNT - 1, group: FIRST }]);
  cluster.finishMoves();
  const submitWrite = ({ spec, args, complete }: Request): void => complete(shard.apply(spec.opcode, slot(0), args));
  const replica = {
    group: SECOND,
    requests: { canSubmit: true, submitWrite },
    get stateMachine() {
      return shard.machine;
    },
  };
  const edits: MapEdit[] = [];
  const emptyShards = new EmptyShardRemover(
    {
      map: {
        get current() {
          return cluster.map;
        },
      },
      replicas: new Map([[SECOND, replica as unknown as Replica]]),
      mapChanges: {
        proposeEdit(edit, complete) {
          edits.push(edit);
          complete({ type: "nil" });
        },
      },
    },
    KEEP_MS,
  );
  emptyShards.tick(0);
  emptyShards.tick(KEEP_MS - 1_000);
  expect(edits).toEqual([]);
  emptyShards.tick(KEEP_MS);
  return { cluster, shard, emptyShards, removal: edits[0] as MapEdit };
}

test("a shard that stays empty is removed, and its group id is not used again", () => {
  const { cluster, removal } = merged();
  const map = editMap(cluster.map, removal, 1_000);
  const gone = (group: number): boolean => isRemoved(map, "" as never, groupId(group), 1 as never);
  expect([0, 1, 2, map.coordinator as number, 1_000].map(gone)).toEqual([false, false, true, false, false]);
  expect(map.lastRemoval?.lastGroup).toBe(SECOND);
});

test("a sealed shard takes no slots until its leader has seen the order, which also defeats the removal", () => {
  const { cluster, shard, emptyShards, removal } = merged();
  shard.restart();
  cluster.reshard([{ from: SLOT_OF_A, to: SLOT_OF_A, group: SECOND }]);
  cluster.runUntilIdle();
  expect(shard.machine.slotSource.isEmpty).toBe(true);
  expect(editMap(cluster.map, removal, 1_000)).toBe(cluster.map);
  emptyShards.tick(2 * KEEP_MS);
  cluster.finishMoves();
  expect(shard.machine.keyspace.keys).toBe(1);
});
