/**
 * A cluster with TLS keeps serving while its network fails in part (needs root, iproute2, nftables, PyPI, Go,
 * Maven, `ruby-sidekiq` and `php-predis`).
 *
 * Each node has a network namespace of its own. The simulator's checkers verify the histories of the clients.
 */
import { expect, type TestContext, test } from "vitest";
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

/** This client takes most of the time itself, to notice the loss and to read the slots again. */
const GLIDE = "valkey-glide as a cluster client";

async function powerLossUnder(name: string, context: TestContext) {
  const env = { PROGRAMS: JSON.stringify({ [name]: await GUIDE_PROGRAMS[name]!(context.skip) }) };
  return runScenario(context, "powerLossUnderPrograms", env);
}

test.for(Object.keys(GUIDE_PROGRAMS).filter((name) => name !== GLIDE))(
  "%s writes again within 10 s after its host loses power",
  async (name, context) => expectWithin(10, await powerLossUnder(name, context)),
);

test("after a power loss the nodes accept writes within 5 s, and valkey-glide needs at most 12 s more", async (context) => {
  const times = await powerLossUnder(GLIDE, context);
  const servers = times.filter(({ what }) => !what.startsWith(GLIDE));
  expectWithin(5, servers);
  expectWithin(
    servers[0]!.seconds + 12,
    times.filter(({ what }) => what.startsWith(GLIDE)),
  );
});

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
