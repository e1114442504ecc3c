import { once } from "node:events";
import { createServer } from "node:net";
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
