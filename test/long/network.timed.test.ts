/**
 * A cluster with TLS keeps serving while its network fails in part (needs root, iproute2, nftables and PyPI).
 *
 * Each node has a network namespace of its own. The simulator's checkers verify the histories of the clients.
 */
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { newDirectory } from "../harness/directory.ts";
import { NO_PYPI, pythonMissing, run } from "../harness/external-programs.ts";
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
  const why = await pythonMissing();
  if (why !== undefined) context.skip(`not run: there is no ${why}`);
  const venv = newDirectory();
  expect(await run("python3", ["-m", "venv", venv])).toMatchObject({ code: 0 });
  const requirements = fileURLToPath(new URL("../compat/python/requirements.txt", import.meta.url));
  const installed = await run(join(venv, "bin", "pip"), ["install", "--quiet", "-r", requirements]);
  if (installed.code !== 0 && NO_PYPI.test(installed.output)) context.skip("not run: PyPI is unreachable here");
  expect(installed, installed.output).toMatchObject({ code: 0 });
  expectWithin(10, await runScenario(context, "powerLoss", { PYTHON: join(venv, "bin", "python") }));
});

test("the clients of a node that is cut off work elsewhere within 15 s", async (context) => {
  expectWithin(15, await runScenario(context, "cutOffNode"));
});

test("load balancers keep all live nodes while one of two shards is down", async (context) => {
  await runScenario(context, "shardDown");
});

test("a flapping node stops leading", async (context) => {
  expectWithin(10, await runScenario(context, "flappingNode"));
});

test("the command line works behind the guide's firewall rules", async (context) => {
  await runScenario(context, "operatorFirewall");
});
