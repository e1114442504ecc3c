import { expect, test } from "vitest";
import { ServingMonitor } from "./serving-monitor.ts";

/** A node with one replica, which has been healthy for a while. */
function start(shards = [{ group: 1 }], voters = [7], learners: number[] = []) {
  const confState = { voters, learners, votersOutgoing: [] };
  const state = { hasLeader: true, isCaughtUp: voters.includes(7), stoppedShards: new Map<number, string>() };
  const monitor = new ServingMonitor({
    map: { current: { shards } },
    replicas: new Map([[1, { group: 1, id: 7, stateMachine: { applied: { confState } } }]]),
    hints: { hasActiveLeader: () => state.hasLeader },
    catchUp: { isCaughtUp: () => state.isCaughtUp },
    stoppedShards: state.stoppedShards,
  } as unknown as ConstructorParameters<typeof ServingMonitor>[0]);
  let nowMs = 0;
  const run = (ms: number, stepMs = 50): void => {
    for (const endMs = nowMs + ms; nowMs < endMs; monitor.tick(nowMs)) nowMs += stepMs;
  };
  run(4_000);
  return { state, monitor, run };
}

test("a stall of the process does not count as time without a leader", () => {
  const { state, monitor, run } = start();
  state.hasLeader = false;
  run(60_000, 60_000);
  run(2_000);
  expect(monitor.isCutOff).toBe(false);
  run(1_000);
  expect(monitor.isCutOff).toBe(true);
});

test("a shard that has stopped at a command cuts no node off", () => {
  const { state, monitor, run } = start();
  state.hasLeader = false;
  state.stoppedShards.set(1, "stopped");
  run(10_000);
  expect(monitor.isCutOff).toBe(false);
});

test("a stopped shard does not hide that a node is cut off from the others", () => {
  const { state, monitor, run } = start([{ group: 1 }, { group: 2 }]);
  state.hasLeader = false;
  state.stoppedShards.set(1, "stopped");
  run(4_000);
  expect(monitor.isCutOff).toBe(true);
});

test("catching up is forgiven briefly, and a shutdown never", () => {
  const { state, monitor, run } = start();
  const problems = (["catching-up", "stopping"] as const).map((kind) => ({ kind, unready: true, text: "" }));
  state.isCaughtUp = false;
  run(2_000);
  expect(monitor.reasonsAmong(problems)).toEqual(["stopping"]);
  run(1_500);
  expect(monitor.reasonsAmong(problems)).toEqual(["catching-up", "stopping"]);
});

test.each<[string, number[], number[]]>([
  ["is a learner", [1], [7]],
  ["has no configuration yet", [], []],
])("a node serves while its replica %s", (_name, voters, learners) => {
  const { monitor } = start(undefined, voters, learners);
  expect(monitor.reasonsAmong([{ kind: "catching-up", unready: true, text: "" }])).toEqual([]);
});
