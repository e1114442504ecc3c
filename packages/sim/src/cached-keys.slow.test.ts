import { slot } from "sherd/core/base";
import { FEED_SILENCE_MS } from "sherd/core/node";
import { MessageTag } from "sherd/core/replication/messages";
import { expect, test } from "vitest";
import { ScriptedClient } from "./cut-off/client.ts";
import { CUT_OFF, SITUATIONS } from "./cut-off/index.ts";
import { beginLongCommand } from "./faults/index.ts";
import { replaceMethods, type SimHost } from "./node/index.ts";
import { runSeed } from "./run.ts";
import { Scenario } from "./testing/scenario.ts";

/** Returns a function that tells, for each host, whether its client has got an invalidation. */
function cacheOn(scenario: Scenario, hosts: readonly SimHost[]): () => boolean[] {
  const clients = hosts.map((host) => {
    const client = new ScriptedClient(scenario.world, host).send("hello 3", "client tracking on", "get key");
    scenario.runFor(170);
    expect(client.replies.slice(1)).toEqual(["simple", "nil"]);
    return client;
  });
  return () => clients.map(({ replies }) => replies.includes("push"));
}

test("a deposed leader that substitutes its follower's heartbeat responses does not vouch for cached keys", () => {
  const seed = BigInt(SITUATIONS.indexOf("a follower is busy while clients cache") + 1);
  expect(runSeed({ seed, steps: 0, nodes: 3, shards: 1, profile: CUT_OFF }).violation).toBeUndefined();
});

test("an idle shard stays quiescent while clients cache, and a busy follower empties no cache", () => {
  let raftMessages = 0;
  const scenario = new Scenario(1n, {
    sabotage: {
      links: (links) =>
        replaceMethods(links, {
          send(to, message, ...options) {
            if (message[0] === MessageTag.raft) raftMessages += 1;
            links.send(to, message, ...options);
          },
        }),
    },
  });
  const leader = scenario.leader();
  const told = cacheOn(scenario, [leader, ...scenario.others(leader)]);
  scenario.runFor(8_000);
  raftMessages = 0;
  scenario.runFor(10_000);
  // There are at most five rounds a second, each with one follower.
  expect(raftMessages).toBeLessThanOrEqual(100);
  expect(told()).toEqual([false, false, false]);
  for (const follower of scenario.others(leader)) {
    beginLongCommand(follower);
    const { backgroundRounds } = leader.node!.replicaOf(scenario.group)!;
    const { lastBegunMs } = backgroundRounds;
    scenario.waitUntil("the other follower confirms", () => backgroundRounds.currentAsOfMs > lastBegunMs, {
      msMax: 1_000,
    });
    scenario.runFor(2 * FEED_SILENCE_MS);
    follower.process?.resume();
    scenario.runFor(8_000);
  }
  expect(told()[0]).toBe(false);
});

test("a leader that cannot apply a committed write stops vouching for that shard only", () => {
  const scenario = new Scenario(1n, { shards: 4 });
  const leader = scenario.leader();
  const node = leader.node!;
  const shards = node.map.shards.filter(({ group }) => node.replicaOf(group)?.leads);
  const coverage = (): boolean[] => shards.map(({ slots }) => node.keyChanges.covers(slot(slots[0]!.from)));
  const told = cacheOn(scenario, [leader]);
  const { lease } = node.replicaOf(scenario.group)!;
  Object.defineProperty(lease, "delaysApplying", { value: true, configurable: true });
  // This key is in the first shard.
  scenario.send(leader, "set", "b");
  scenario.runFor(FEED_SILENCE_MS + 1_000);
  expect([told(), coverage()]).toEqual([[true], [false, true]]);
  Reflect.deleteProperty(lease, "delaysApplying");
  scenario.runFor(1_000);
  expect(coverage()).toEqual([true, true]);
});
