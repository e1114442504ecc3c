import { META_GROUP } from "sherd/core/base";
import { FINISH_DELAY_MS_MAX } from "sherd/core/replication/routing";
import { expect, test } from "vitest";
import { SteadyScenario } from "./testing/steady-scenario.ts";

const BATCH = "mset a 1 b 1 c 1";

test.each(["one node", "several nodes"])(
  "a finish is deferred only while nobody waits, with leaders on %s",
  (where) => {
    const scenario = new SteadyScenario();
    scenario.stopTicks();
    if (where === "one node") scenario.gatherLeaders();
    const nodes = scenario.cluster.hosts.map(({ node }) => node!);
    const replicas = nodes.flatMap((node) => [...node.replicas()]);
    const countDeferred = (): number => replicas.filter(({ requests }) => !requests.proposals.empty).length;
    const deferredAfterBatches = (next?: string): number => {
      scenario.settle();
      const client = scenario.connect(0);
      for (let count = 0; count < 4; count += 1) client.ask(BATCH);
      if (next !== undefined) client.send(next);
      scenario.runFor(FINISH_DELAY_MS_MAX - 2);
      return countDeferred();
    };

    expect(deferredAfterBatches()).toBe(3);
    scenario.runFor(FINISH_DELAY_MS_MAX);
    expect(countDeferred(), "after the delay").toBe(0);
    expect(deferredAfterBatches("mget a b c"), "a read").toBe(0);

    scenario.connect(0).send("blpop {a}list 0");
    expect(deferredAfterBatches(), "a blocked client").toBe(2);
    scenario.connect(0).ask("lpush {a}list x");

    for (const { components } of nodes) components.eligibility.shuttingDown = true;
    expect(deferredAfterBatches(), "a shutdown").toBe(0);
    for (const { components } of nodes) components.eligibility.shuttingDown = false;

    expect(deferredAfterBatches()).toBe(3);
    expect(deferredAfterBatches("swapdb 1 2"), "a batch that locks").toBe(0);

    scenario.connect(0).ask("config set notify-keyspace-events KEA");
    scenario.connect(0).ask("psubscribe *");
    expect(deferredAfterBatches(), "notifications").toBe(0);
  },
);

test("the shards' leaders move to the coordinator if its batches are most of their requests", () => {
  const traffic = {
    windowMs: 100,
    attractingRequests: 3,
    attractingShare: 0.8,
    attractingWindows: 1,
    keepingRequests: 2,
    keepingShare: 0.5,
    keepingWindows: 3,
    attractingCrossShardRequests: 3,
  };
  const scenario = new SteadyScenario(undefined, { traffic });
  const client = scenario.connect(1);
  client.ask("config set leaders-follow-traffic yes");
  scenario.runFor(10_000);
  const replicas = [...scenario.cluster.hosts[1]!.node!.replicas()].filter(({ group }) => group !== META_GROUP);
  const leadsAll = (): boolean => replicas.every(({ leads }) => leads);
  for (let count = 0; count < 500 && !leadsAll(); count += 1) client.ask(BATCH);
  expect(leadsAll()).toBe(true);
});
