import { expect, test } from "vitest";
import { groupId, index, LEVEL_NEWEST } from "../base/index.ts";
import { testLua } from "../execution/scripting/testing/lua.ts";
import { BOOTSTRAP, EntryKind } from "../raft/index.ts";
import { World } from "../storage/store/testing/world.ts";
import { Replay } from "./replay.ts";
import type { StoreTask } from "./store-task.ts";
import { RecordedCluster } from "./testing/recorded-cluster.ts";

test("a shard that was added and removed again is replayed at the cluster's format level", () => {
  const [world, { map, base }] = [new World(), new RecordedCluster()];
  const drive = <Result>(task: StoreTask<Result>): Result => {
    let step = task.next();
    for (; step.done !== true; step = task.next()) world.done(step.value);
    return step.value;
  };
  const replay = new Replay({ env: world.env, store: world.open(), lua: testLua, map });
  for (const { group, chunks } of base) {
    const loader = drive(replay.load(group));
    for (const chunk of chunks) drive(loader.add(chunk));
    drive(loader.end());
  }
  const group = groupId(9);
  const first = { ...BOOTSTRAP, index: index(BOOTSTRAP.index + 1), kind: EntryKind.normal, data: new Uint8Array(0) };
  drive(replay.apply({ group, entries: [first] }, { includes: () => true }));
  expect(replay.groups.get(group)?.machine.level).toBe(LEVEL_NEWEST);
});
