/** The hazards of the rules that save round trips. Each scenario also runs with a deliberate bug, which it must find. */

import type { ExecutionLoad } from "sherd/core/replication/leadership";
import { ReplicaRequests } from "sherd/core/replication/replica";
import { describe, expect, onTestFinished, test } from "vitest";
import { patched } from "../../packages/sim/src/bugs/cross-shard-bugs.ts";
import {
  gatheredLeadersReturn,
  gatheringIgnoresClients,
  readOvertakesItsSender,
  retryWithoutLocks,
} from "../../packages/sim/src/bugs/waiting-bugs.ts";
import type { Sabotage } from "../../packages/sim/src/node/index.ts";
import { type Command, type Steps, ZONE_TIMING, ZoneScenario } from "../../packages/sim/src/testing/zone-scenario.ts";

const install = (hooks: Sabotage): void => onTestFinished(hooks.patch!());

/** The keys a, b and c are in three shards. */
function threeShards(): ZoneScenario {
  install(ZONE_TIMING);
  return new ZoneScenario(3);
}

const MGET: Command = ["mget", "a", "b", "c"];

/** Returns the function that ends the load. */
function repeat(scenario: ZoneScenario, zone: number, command: Command, pauseMs: number): () => void {
  const load = { isRunning: true };
  function* steps(): Steps {
    while (load.isRunning) {
      yield [command];
      yield pauseMs;
    }
  }
  scenario.start(scenario.connect(zone), steps());
  return () => {
    load.isRunning = false;
  };
}

/** The period includes a check for preferred replicas. */
function movesOfLeaders(scenario: ZoneScenario): number {
  const before = scenario.elections;
  scenario.runFor(2_500);
  return scenario.elections - before;
}

const awaitLeadersIn = (scenario: ZoneScenario, zone: number): void =>
  scenario.waitUntil(`all leaders in zone ${zone}`, () => scenario.leaderZones.every((at) => at === zone), {
    msMax: 3_000,
  });

describe("leaders of shards with cross-shard requests", () => {
  test("gather at the coordinator if two other nodes share the clients, and stay until the load ends", () => {
    const scenario = threeShards();
    const { coordinatorZone: home, leaderZones: spread } = scenario;
    const stops = [1, 2].map((offset) => repeat(scenario, home + offset, MGET, 10));
    awaitLeadersIn(scenario, home);
    scenario.runFor(100);
    expect(movesOfLeaders(scenario)).toBe(0);
    const restore = gatheredLeadersReturn.patch!();
    onTestFinished(restore);
    expect(movesOfLeaders(scenario)).toBeGreaterThan(0);
    restore();
    awaitLeadersIn(scenario, home);
    for (const stop of stops) stop();
    scenario.runFor(3_000);
    expect(scenario.leaderZones).toEqual(spread);
  });

  test("stay at the node that has all clients", () => {
    const scenario = threeShards();
    const zone = (scenario.coordinatorZone + 1) % 3;
    repeat(scenario, zone, MGET, 10);
    awaitLeadersIn(scenario, zone);
    scenario.runFor(100);
    expect(movesOfLeaders(scenario)).toBe(0);
    install(gatheringIgnoresClients);
    expect(movesOfLeaders(scenario)).toBeGreaterThan(6);
  });

  test("leave an overloaded coordinator", () => {
    const scenario = threeShards();
    const { coordinatorZone: home, leaderZones: spread } = scenario;
    for (const offset of [1, 2]) repeat(scenario, home + offset, MGET, 20);
    awaitLeadersIn(scenario, home);
    const executionLoad = Reflect.get(scenario.cluster.hosts[home]!.node!.components, "executionLoad") as ExecutionLoad;
    for (let count = 0; count < 14; count += 1) {
      executionLoad.add(1_000);
      scenario.runFor(500);
    }
    expect(scenario.leaderZones).toEqual(spread);
    expect(movesOfLeaders(scenario)).toBe(0);
  });
});

test("steady writers do not starve a transaction on shards that the coordinator's node leads", () => {
  const scenario = threeShards();
  const home = scenario.coordinatorZone;
  repeat(scenario, home, MGET, 10);
  awaitLeadersIn(scenario, home);
  for (const pauseMs of [0, 0.1, 0.3, 0.7]) repeat(scenario, home, ["incr", "a"], pauseMs);
  const commitsInTime = (): boolean => {
    let isCommitted = false;
    scenario.runFor(60);
    scenario.connect(home)([["multi"], ["incr", "a"], ["incr", "b"], ["exec"]], () => {
      isCommitted = true;
    });
    scenario.runFor(30);
    return isCommitted;
  };
  expect(Array.from({ length: 4 }, commitsInTime)).not.toContain(false);
  install(retryWithoutLocks);
  expect(Array.from({ length: 4 }, commitsInTime)).toContain(false);
});

test("a read that its sender confirms does not overtake that sender's read that needs a round", () => {
  install(ZONE_TIMING);
  const scenario = new ZoneScenario(1);
  const home = scenario.leaderZones[0]!;
  // The first read of each pipeline arrives as if its sender had not known the leader's term yet.
  let reads = 0;
  install(
    patched(ReplicaRequests, ({ submitRead }) => ({
      submitRead(request, args, arrivedMs) {
        reads += 1;
        if (reads === 1) Object.assign(request, { confirmation: undefined });
        submitRead.call(this, request, args, arrivedMs);
      },
    })),
  );
  for (const pauseMs of [0, 0.3]) repeat(scenario, home, ["append", "a", "x"], pauseMs);
  const send = scenario.connect(home + 1);
  const goesBackInTime = (): boolean => {
    const lengths: number[] = [];
    reads = 0;
    for (let count = 0; count < 2; count += 1) send([["strlen", "a"]], (reply) => lengths.push(Number(reply)));
    scenario.runFor(5.3);
    expect(lengths).toHaveLength(2);
    return lengths[1]! < lengths[0]!;
  };
  expect(Array.from({ length: 20 }, goesBackInTime)).not.toContain(true);
  install(readOvertakesItsSender);
  expect(Array.from({ length: 20 }, goesBackInTime)).toContain(true);
});
