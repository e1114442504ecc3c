/**
 * Clients that are configured for Sentinel go on while their node is killed (needs PyPI, Go, Maven and `ruby-sidekiq`).
 *
 * Each unmodified client knows three nodes, writes numbered keys, and has no code to reconnect. Its node is killed
 * twice.
 */
import { spawn } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execPath } from "node:process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { RespConnection, type RespValue } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { goMissing, NO_MODULES, NO_PYPI, pythonMissing, run } from "../harness/external-programs.ts";
import { classPathOf } from "../harness/maven.ts";
import { installedCopyOf } from "../harness/npm.ts";
import { eventually } from "../harness/wait.ts";

const here = (path: string): string => fileURLToPath(new URL(`../compat/${path}`, import.meta.url));
const TIMEOUT = { timeout: 480_000 };
/** More writes than a client can have had in flight, or buffered in its output, when its node was killed. */
const WRITES_PER_STEP = 30;
const STEP_MS = 90_000;

function directory(): string {
  const made = mkdtempSync(join(tmpdir(), "sherd-sentinel-"));
  onTestFinished(() => rmSync(made, { recursive: true, force: true }));
  return made;
}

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

/** The program gets the addresses as its last arguments, or in the variable SENTINELS if `inEnvironment` is set. */
async function survivesKills(program: string, args: readonly string[], inEnvironment = false): Promise<void> {
  const cluster = await TestCluster.start({ shards: 3 });
  const addresses = cluster.file.nodes.map(({ host, respPort }) => `${host}:${respPort}`);
  const env = { ...process.env, SENTINELS: addresses.join(" ") };
  const child = spawn(program, inEnvironment ? args : [...args, ...addresses], {
    env,
    stdio: ["ignore", "pipe", "pipe"],
  });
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

test("ioredis", TIMEOUT, () => survivesKills(execPath, [here("sentinel/client.mjs")]));

test("redis-py", TIMEOUT, async ({ skip }) => {
  const why = await pythonMissing();
  if (why !== undefined) skip(`not run: there is no ${why}`);
  const venv = directory();
  expect(await run("python3", ["-m", "venv", venv])).toMatchObject({ code: 0 });
  const installed = await run(join(venv, "bin", "pip"), ["install", "--quiet", "-r", here("python/requirements.txt")]);
  if (installed.code !== 0 && NO_PYPI.test(installed.output)) skip("not run: PyPI is unreachable here");
  expect(installed, installed.output).toMatchObject({ code: 0 });
  await survivesKills(join(venv, "bin", "python"), [here("sentinel/client.py")]);
});

test("go-redis", TIMEOUT, async ({ skip }) => {
  const why = await goMissing();
  if (why !== undefined) skip(`not run: there is no ${why}`);
  const program = join(directory(), "client");
  const built = await run("go", ["build", "-o", program, "./sentinel"], { cwd: here("go") });
  if (built.code !== 0 && NO_MODULES.test(built.output)) skip("not run: go-redis cannot be fetched here");
  expect(built, built.output).toMatchObject({ code: 0 });
  await survivesKills(program, []);
});

test("Jedis", TIMEOUT, async ({ skip }) => {
  const classPath = await classPathOf(here("libraries/java/pom.xml"), skip);
  await survivesKills("java", ["-cp", classPath, here("sentinel/WithJedis.java")]);
});

test.for([
  ["Lettuce 7", "libraries/java", "WithLettuce.java", "unset"],
  ["Lettuce 7 with readFrom", "libraries/java", "WithLettuce.java", "replicaPreferred"],
  ["Lettuce 6 with readFrom", "sentinel", "WithLettuce.java", "upstream"],
  ["Spring Data Redis 3 with readFrom", "sentinel", "WithSpring.java"],
  ["Spring Data Redis 4 with readFrom", "libraries/java", "WithSpring.java"],
])("%s", TIMEOUT, async ([, folder, program, ...args], { skip }) => {
  const classPath = await classPathOf(here(`${folder}/pom.xml`), skip);
  await survivesKills("java", ["-cp", classPath, here(`sentinel/${program}`), ...args]);
});

test("Redisson", TIMEOUT, async ({ skip }) => {
  const classPath = await classPathOf(here("libraries/redisson/pom.xml"), skip);
  await survivesKills("java", ["-cp", classPath, here("sentinel/WithRedisson.java")]);
});

test("Sidekiq", TIMEOUT, async ({ skip }) => {
  if ((await run("sidekiq", ["--version"])).code !== 0) skip("not run: it needs Debian's ruby-sidekiq");
  await survivesKills("sidekiq", ["-r", here("sentinel/jobs.rb"), "-c", "2"], true);
});

test("valkey-glide, which has no Sentinel mode, as a cluster client", TIMEOUT, async ({ skip }) => {
  await survivesKills(execPath, [join(await installedCopyOf(here("libraries/glide"), skip), "writer.mjs")]);
});
