/**
 * Clients that are configured for Sentinel go on while their node is killed (needs PyPI, Go, Maven,
 * `ruby-sidekiq` and `php-predis`).
 *
 * Each unmodified client knows three nodes, writes numbered keys, and has no code to reconnect, except for
 * valkey-glide's standalone client. Its node is killed twice.
 */
import { createInterface } from "node:readline";
import { RespConnection, type RespValue } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { GUIDE_PROGRAMS, ONE_MASTER_PROGRAMS, SCRIPT_PROGRAMS } from "../harness/guide-clients.ts";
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
  // Without a quorum, a sentinel only guesses.
  const hasQuorum = async () => typeof (await ask(cluster, ["SENTINEL", "CKQUORUM", "mymaster"])) === "string";
  await eventually("a master", STEP_MS, async () => (await hasQuorum()) || undefined);
  const [, port] = (await ask(cluster, ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"])) as Uint8Array[];
  return cluster.names.find(
    (name) => `${cluster.node(name).respPort}` === Buffer.from(port ?? []).toString(),
  ) as string;
}

async function startWriting(program: WritingProgram, args: readonly string[] = []) {
  const cluster = await TestCluster.start({ shards: 3, args: () => args });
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
  const writesMore = async (when: string, count = WRITES_PER_STEP): Promise<void> => {
    const wanted = written.length + count;
    await eventually(`writes ${when}`, STEP_MS, () => written.length >= wanted || child.exitCode !== null || undefined);
    expect(child.exitCode, `the exit code of the program ${when}`).toBe(null);
  };
  await writesMore("at the start");
  return { cluster, written, otherLines, writesMore };
}

async function survivesKills(program: WritingProgram, args?: readonly string[]): Promise<void> {
  const { cluster, written, writesMore } = await startWriting(program, args);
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

test.for(Object.entries({ ...SCRIPT_PROGRAMS, ...GUIDE_PROGRAMS }))("%s", TIMEOUT, async ([, install], { skip }) => {
  await survivesKills(await install(skip));
});

test("go-redis sees no second failover when the former master returns", TIMEOUT, async ({ skip }) => {
  const { cluster, otherLines, writesMore } = await startWriting(await GUIDE_PROGRAMS["go-redis"]!(skip));
  const first = await primaryOf(cluster);
  await cluster.kill(first);
  await writesMore("after the kill", 100);
  const second = await primaryOf(cluster);
  const linesBefore = otherLines.length;
  await cluster.start(first);
  // These writes take at least 15 s, in which a restarted node gets its leaderships back.
  await writesMore("after the restart", 750);
  expect(await primaryOf(cluster)).toBe(second);
  // go-redis logs each change of the master, and the program logs each failed write.
  expect(otherLines.slice(linesBefore)).toEqual([]);
});

test.for(Object.entries({ ...ONE_MASTER_PROGRAMS, "Redisson's Sentinel client": GUIDE_PROGRAMS["Redisson"]! }))(
  "%s with reportedRole: elected",
  TIMEOUT,
  async ([, install], { skip }) => {
    await survivesKills(await install(skip), ["--reported-role=elected", "--resp-port-mode=single"]);
  },
);
