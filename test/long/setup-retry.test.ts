/** The test harness retries a setup only for a taken port or a stall, and hides no node's failure. */
import { once } from "node:events";
import { appendFileSync, rmSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import ClosingLineReporter from "../../scripts/closing-line-reporter.ts";
import { TestCluster } from "../harness/cluster.ts";
import { startNewCluster } from "../harness/setup-retry.ts";

const SMALL = { nodes: 1, shards: 1 };
const LIMITS = { attemptsMax: 2, attemptMs: 100_000 };

/** Returns what the reporter prints at the end of a run in which `start` has run. */
async function reportOf(start: () => Promise<void>): Promise<unknown[]> {
  const reporter = new ClosingLineReporter();
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(console, "warn").mockImplementation((content: string) => reporter.onUserConsoleLog({ content }));
  const log = vi.spyOn(console, "log").mockReturnValue();
  await start();
  reporter.onTestRunEnd([], []);
  return log.mock.calls.slice(0, -1).flat();
}

test("a test of real processes gets one attempt", ({ task }) => {
  expect(task.retry ?? 0).toBe(0);
});

test("a setup that finds a port in use is retried and reported", async () => {
  const cluster = await TestCluster.create(SMALL);
  const server = createServer().listen(cluster.firstNode.respPort, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  expect(await reportOf(() => startNewCluster(cluster, LIMITS))).toEqual(["cluster setup retried: a port was in use"]);
  expect(cluster.isRunning("node-1")).toBe(true);
});

test("a setup that stalls is retried and reported", async () => {
  const cluster = await TestCluster.create(SMALL);
  const report = await reportOf(() => startNewCluster(cluster, { ...LIMITS, attemptMs: 1 }));
  expect(report).toEqual(["cluster setup retried: the nodes were not ready after 1 ms"]);
  expect(cluster.isRunning("node-1")).toBe(true);
});

test("a node that exits for another reason fails the setup, although a second start would succeed", async () => {
  const args = ["--no-such-option"];
  const cluster = await TestCluster.create({ ...SMALL, args: () => args.splice(0) });
  await expect(startNewCluster(cluster, LIMITS)).rejects.toThrow("before it was ready");
});

/** The first node becomes ready and `event` happens. Then the attempt ends as if another node's port were taken. */
function startWith(cluster: TestCluster, event: () => unknown): Promise<void> {
  vi.spyOn(cluster, "startAll").mockImplementationOnce(async () => {
    await cluster.start("node-1");
    await event();
    throw new Error("SHERD_ADDRESS_IN_USE");
  });
  return startNewCluster(cluster, LIMITS);
}

test("a retry does not hide a node that has ended after it was ready", async () => {
  const cluster = await TestCluster.create(SMALL);
  await expect(startWith(cluster, () => cluster.kill("node-1"))).rejects.toThrow("node-1 ended (SIGKILL)");
});

test("a retry does not erase a logged exception", async () => {
  const cluster = await TestCluster.create(SMALL);
  const log = join(cluster.dataOf("node-1"), "logs", "node.log");
  const logException = (): void => appendFileSync(log, '{"code":"SHERD_INTERNAL_ERROR"}\n');
  await expect(startWith(cluster, logException)).rejects.toThrow("logged an exception");
  rmSync(log);
});
