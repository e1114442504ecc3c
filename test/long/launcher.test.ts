/** `sherd start` restarts a killed node, and its nodes exit when it is killed. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { sherd } from "@sherd/testkit";
import { expect, test } from "vitest";
import { start, temporaryData } from "../harness/launcher.ts";
import { eventually } from "../harness/wait.ts";

function nodePids(data: string): number[] {
  return [1, 2, 3].map((n) => JSON.parse(readFileSync(join(data, `node-${n}`, "run.json"), "utf8")).pid as number);
}

const isRunning = (pid: number): boolean => existsSync(`/proc/${pid}`);

test("a node that is killed is brought back; the launcher killed takes its nodes along", async () => {
  const data = temporaryData();
  const { launcher, ports } = await start(data);
  const [first] = nodePids(data);
  process.kill(first as number, "SIGKILL");
  await eventually("another process for node-1", 60_000, () => (nodePids(data)[0] === first ? undefined : true));
  await eventually("a whole cluster", 60_000, async () => {
    const { code } = await sherd("status", "--http-port", `${ports.http + 1}`);
    return code === 0 ? true : undefined;
  });
  const pids = nodePids(data);
  await launcher.signal("SIGKILL");
  await eventually("the nodes to end", 60_000, () => (pids.some(isRunning) ? undefined : true));
  const again = await start(data);
  expect(again.launcher.output).not.toMatch(/exited|was killed by/);
});
