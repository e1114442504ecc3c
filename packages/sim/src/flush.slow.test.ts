import { type Slot, slot } from "sherd/core/base";
import { CLEAR_KEYS } from "sherd/core/execution/state-machine";
import { expect, test } from "vitest";
import { seedsFrom } from "../../server/src/core/base/testing/scale.ts";
import type { SimHost } from "./node/index.ts";
import { Scenario } from "./testing/scenario.ts";

const KEYS = Array.from({ length: 30 }, (_, at) => `k${at}`);
const ROUNDS = 20;

/** The number of keys in each node's own replica, which must be up to date. */
const keysOf = (scenario: Scenario): (number | undefined)[] =>
  scenario.cluster.hosts.map(({ node }) => node?.replicaOf(scenario.group)?.stateMachine.keyspace.keys);

/** After each crash, the checkers compare the stored rows with the result of replaying the log. */
test.each(seedsFrom(11n, 1))(
  "a shard is cleared repeatedly while its nodes lose power, and they never mix rows from before and after a clear (seed %d)",
  (seed) => {
    const scenario = new Scenario(seed);
    const random = scenario.world.random.stream("story");
    const some = (): SimHost => scenario.cluster.hosts[random.below(3)] as SimHost;
    let flushes = 0;
    const flush = (host: SimHost): void =>
      host.process?.run(() => {
        const complete = (): void => void (flushes += 1);
        host.node?.execute({
          spec: CLEAR_KEYS,
          args: [],
          slot: slot(0) as Slot,
          redirect: false,
          allowStale: false,
          complete,
        });
      });
    for (let round = 0; round < ROUNDS; round += 1) {
      for (const key of KEYS) scenario.send(some(), random.chance(0.2) ? "del" : "set", key);
      scenario.runFor(random.below(300));
      flush(some());
      if (random.chance(0.5)) scenario.send(some(), "set", `kept${round}`);
      scenario.runFor(random.below(60));
      if (!random.chance(0.3)) continue;
      const victim = some();
      victim.process?.crash("power");
      scenario.runFor(random.below(500));
      victim.start();
    }
    scenario.waitUntil("all have the same", () => {
      const leader = scenario.leaders()[0]?.node?.replicaOf(scenario.group);
      return (
        leader !== undefined &&
        scenario.cluster.hosts.every(({ node }) => node?.replicaOf(scenario.group)?.applied === leader.applied)
      );
    });
    expect(flushes).toBeGreaterThan(ROUNDS / 3);
    expect(new Set(keysOf(scenario)).size).toBe(1);
    for (const host of scenario.cluster.hosts) host.process?.crash("power");
    scenario.cluster.start();
    scenario.waitUntil("a leader", () => scenario.leaders().length === 1);
  },
);
