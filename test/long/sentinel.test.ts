/**
 * Clients that are configured for Sentinel go on while their node is killed (needs PyPI, Go, Maven and `ruby-sidekiq`).
 *
 * Each unmodified client knows three nodes, writes numbered keys, and has no code to reconnect. Its node is killed
 * twice.
 */
import { execPath } from "node:process";
import { createInterface } from "node:readline";
import { RespConnection, type RespValue } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { compatPath, GUIDE_PROGRAMS, pythonWithRedis } from "../harness/guide-clients.ts";
import { eventually } from "../harness/wait.ts";
import { spawnWriter, type WritingProgram } from "../harness/writing-program.ts";

const TIMEOUT = { timeout: 480_000 };
/** More writes than a client can have had in flight, or buffered in its output, when its node was killed. */
const WRITES_PER_STEP = 30;
const STEP_MS = 90_000;

async function ask(cluster: TestCluster, command: readonly string[]): Promise<RespValue> {
  const { host, respPort } = cluster.node(cluster.names.find((name) => cluster.isRunning(name)) as string);
  const connection = await RespConnection.open({ host, port: respPort });
  return connection.call(command).finally(() => connection.destroy());
}

async function primaryOf(cluster: TestCluster): Promise<string> {
  const [, port] = (await ask(cluster, ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"])) as Uint8Array[];
  return cluster.names.find(
    (name) => `${cluster.node(name).respPort}` === Buffer.from(port ?? []).toString(),
  ) as string;
}

async function survivesKills(program: WritingProgram): Promise<void> {
  const cluster = await TestCluster.start({ shards: 3 });
  const child = spawnWriter(program, cluster.file.nodes);
  const [written, otherLines]: [string[], string[]] = [[], []];
  for (const input of [child.stdout, child.stderr]) {
    createInterface({ input }).on("line", (line) => (/^written:\d+$/.test(line) ? written : otherLines).push(line));
  }
  onTestFinished(({ task }) => {
    child.kill("SIGKILL");
    if (task.result?.state === "fail")
      console.error(
        otherLines
          .filter((line) => !line.startsWith("\tat "))
          .slice(-40)
          .join("\n"),
      );
  });
  const writesMore = async (when: string): Promise<void> => {
    const wanted = written.length + WRITES_PER_STEP;
    await eventually(`writes ${when}`, STEP_MS, () => written.length >= wanted || child.exitCode !== null || undefined);
    expect(child.exitCode, `the exit code of the program ${when}`).toBe(null);
  };
  await writesMore("at the start");
  for (const kill of [1, 2]) {
    const primary = await primaryOf(cluster);
    await cluster.kill(primary);
    const killedMs = performance.now();
    await writesMore(`after kill ${kill}`);
    console.log(`${WRITES_PER_STEP} more writes ${Math.round(performance.now() - killedMs)} ms after kill ${kill}`);
    await cluster.start(primary);
    await writesMore(`after restart ${kill}`);
  }
  const acknowledged = [...new Set(written)];
  expect(await ask(cluster, ["EXISTS", ...acknowledged])).toBe(acknowledged.length);
}

test("ioredis", TIMEOUT, () => survivesKills({ command: [execPath, compatPath("sentinel/client.mjs")] }));

test("redis-py", TIMEOUT, async ({ skip }) => {
  await survivesKills({ command: [await pythonWithRedis(skip), compatPath("sentinel/client.py")] });
});

test.for(Object.entries(GUIDE_PROGRAMS))("%s", TIMEOUT, async ([, install], { skip }) => {
  await survivesKills(await install(skip));
});
