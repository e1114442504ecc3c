/**
 * A cluster with TLS keeps serving while its network fails in part (needs root, iproute2, nftables, PyPI, Go,
 * Maven and `ruby-sidekiq`).
 *
 * Each node has a network namespace of its own. The simulator's checkers verify the histories of the clients.
 */
import { expect, test } from "vitest";
import { GUIDE_PROGRAMS, pythonWithRedis } from "../harness/guide-clients.ts";
import { runScenario } from "../harness/network/run.ts";

function expectWithin(secondsMax: number, times: readonly { seconds: number }[]): void {
  expect(times).not.toEqual([]);
  expect(times.filter(({ seconds }) => seconds > secondsMax)).toEqual([]);
}

test("the other nodes serve everything within 10 s after a peer port is closed", async (context) => {
  expectWithin(10, await runScenario(context, "closedPeerPort"));
});

test("all nodes serve everything within 10 s after the link between two of them breaks", async (context) => {
  expectWithin(10, await runScenario(context, "brokenLink"));
});

test("clients with the guide's settings write again within 10 s after their host loses power", async (context) => {
  expectWithin(10, await runScenario(context, "powerLoss", { PYTHON: await pythonWithRedis(context.skip) }));
});

test.for(Object.entries(GUIDE_PROGRAMS))(
  "%s writes again within 10 s after its host loses power",
  async ([name, install], context) => {
    const env = { PROGRAMS: JSON.stringify({ [name]: await install(context.skip) }) };
    expectWithin(10, await runScenario(context, "powerLossUnderPrograms", env));
  },
);

test("the clients of a node that is cut off work elsewhere within 15 s", async (context) => {
  expectWithin(15, await runScenario(context, "cutOffNode"));
});

test("a full link causes no election or error, and other shards answer within 2 s", async (context) => {
  expectWithin(2, await runScenario(context, "fullLink"));
});

test("a snapshot uses most of a full link with a round trip of 60 ms", async (context) => {
  await runScenario(context, "distantSnapshot");
});

test("load balancers keep all live nodes while one of two shards is down", async (context) => {
  await runScenario(context, "shardDown");
});

test("a flapping node stops leading", async (context) => {
  expectWithin(10, await runScenario(context, "flappingNode"));
});

test.for([
  ["loses 20 % of its packets", "lostPackets"],
  ["loses its large packets", "droppedLargePackets"],
  ["is 60 ms away", "distantNode"],
] as const)("a node that %s stops leading, and is not the Sentinel master", async ([, scenario], context) => {
  const times = await runScenario(context, scenario);
  expectWithin(
    10,
    times.filter(({ what }) => what.includes("gap")),
  );
});

test("the command line works behind the guide's firewall rules", async (context) => {
  await runScenario(context, "operatorFirewall");
});
