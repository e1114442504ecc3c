/**
 * LangGraph's savers and redis-om, for Python and JavaScript, run unchanged through kills of leaders, a resharding and
 * a restore into a new cluster. No checkpoint or object is lost or stale (needs npm and PyPI).
 *
 * Each program runs twice at once. Through the proxy it must see no error. At a node it may see those of a failover.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execPath } from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { ask } from "../harness/contents.ts";
import { newDirectory } from "../harness/directory.ts";
import { run } from "../harness/external-programs.ts";
import { installedCopyOf } from "../harness/npm.ts";
import { pythonWith } from "../harness/pip.ts";
import { startTestProxy } from "../harness/proxy.ts";
import { dial } from "../harness/users.ts";

const here = (name: string): string => fileURLToPath(new URL(`../compat/libraries/search/${name}`, import.meta.url));
const PROGRESS_MS_MAX = 120_000;
const POLL_MS = 50;
const LOST_CONNECTION =
  /Socket closed unexpectedly|ECONNREFUSED|ECONNRESET|EPIPE|Connection (closed|reset|refused|lost)|Connect call failed|Broken pipe/;
const FAILOVER = /INDETERMINATE|CLUSTERDOWN|ClusterDownError|TRYAGAIN|TryAgainError/;

interface Application {
  readonly name: string;
  readonly command: readonly [program: string, script: string];
  readonly jobs: number;
  readonly usesProxy: boolean;
}

/** The cluster's first node, or its proxy. redis-py's default timeout of 5 s would end a pause on a busy host. */
async function urlsOf(cluster: TestCluster): Promise<(application: Application) => string> {
  const [proxy, { host, respPort }] = [await startTestProxy(cluster), cluster.firstNode];
  return ({ usesProxy }) => `${usesProxy ? proxy.url : `redis://${host}:${respPort}`}?socket_timeout=90`;
}

/** An application that repeats its jobs until it is stopped. It exits with an error at the first wrong result. */
class Running {
  output = "";
  readonly application: Application;
  readonly #child;
  readonly #closed;

  constructor(application: Application, url: string) {
    const [program, script] = application.command;
    this.application = application;
    this.#child = spawn(program, [script, url, application.name, "repeat"]);
    this.#closed = once(this.#child, "close");
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream.on("data", (chunk: Buffer) => (this.output += chunk.toString()));
    onTestFinished(() => void this.#child.kill("SIGKILL"));
  }

  /** Waits until each job has completed another round. */
  async progress(): Promise<void> {
    const [from, deadlineMs] = [this.output.length, performance.now() + PROGRESS_MS_MAX];
    while (new Set(this.output.slice(from).match(/^ok: \w+ /gm)).size < this.application.jobs) {
      if (this.#child.exitCode !== null || performance.now() > deadlineMs)
        throw new Error(`${this.application.name} makes no progress:\n${this.output}`);
      await sleep(POLL_MS);
    }
  }

  async stop(): Promise<void> {
    this.#child.stdin.end();
    expect(await this.#closed, this.output).toEqual([0, null]);
  }
}

const roundsIn = (output: string): string[] => [...(output.match(/^ok: .*/gm) ?? [])].sort();

function expectOnlyAllowedErrors({ application, output }: Running): void {
  const errors = output.split("\n").filter((line) => line !== "" && !line.startsWith("ok: "));
  console.log([`${application.name}: ${roundsIn(output).length} rounds`, ...new Set(errors)].join("\n  "));
  const isAllowed = (line: string): boolean =>
    !application.usesProxy && (LOST_CONNECTION.test(line) || FAILOVER.test(line));
  expect.soft(errors.filter((line) => !isAllowed(line))).toEqual([]);
}

async function expectSuccess(...args: string[]): Promise<void> {
  const { code, output } = await sherd(...args);
  expect(code, output).toBe(0);
}

async function injectFaults(cluster: TestCluster, progress: () => Promise<unknown>): Promise<void> {
  const killAndRestart = async (name: string): Promise<void> => {
    await cluster.kill(name);
    // The applications without a proxy know only the first node.
    if (name !== cluster.firstNode.name) await progress();
    await cluster.start(name);
    await progress();
  };
  const leaders = new Set((await cluster.allLeaders()).values());
  for (const name of new Set([...leaders, cluster.firstNode.name])) await killAndRestart(name);
  await expectSuccess("cluster", "reshard", "--shards", "5", "--wait", "--http-port", `${cluster.firstNode.httpPort}`);
  await progress();
  // The leader of a new shard must recover indexes of slots that it has received.
  await killAndRestart(await cluster.leaderOf(Math.max(...(await cluster.leaders()).keys())));
}

async function indexesOf(cluster: TestCluster): Promise<string[]> {
  return ((await ask(await dial(cluster, cluster.firstNode.name), "FT._LIST")) as string[]).toSorted();
}

/** Ends the cluster, and returns a new one with its backup. The libraries would create any index that it lacks. */
async function restoredCopyOf(cluster: TestCluster): Promise<TestCluster> {
  const [backups, indexes] = [newDirectory(), await indexesOf(cluster)];
  await expectSuccess("backup", backups, "--port", `${cluster.firstNode.respPort}`);
  await cluster.killAll();
  const copy = await TestCluster.start({ shards: 2, preset: "redis" });
  const file = readdirSync(backups).find((name) => name.endsWith(".jsonl.gz")) as string;
  await expectSuccess("restore", join(backups, file), "--port", `${copy.firstNode.respPort}`);
  expect(await indexesOf(copy)).toEqual(indexes);
  return copy;
}

/** Checks every round that the application has completed, and resumes some of its interrupted graphs. */
async function finishRounds({ application, output }: Running, url: string): Promise<void> {
  const [program, script] = application.command;
  const file = join(newDirectory(), "rounds");
  writeFileSync(file, output);
  const ended = await run(program, [script, url, application.name, "finish", file]);
  expect(ended.code, ended.output).toBe(0);
  expect(roundsIn(ended.output)).toEqual(roundsIn(output));
}

test("LangGraph and redis-om survive kills, a resharding and a restore", { timeout: 900_000 }, async ({ skip }) => {
  const [python, folder, cluster] = await Promise.all([
    pythonWith(here("requirements.txt"), skip),
    installedCopyOf(here(""), skip),
    TestCluster.start({ shards: 3, preset: "redis" }),
  ]);
  const applications = [false, true].flatMap((usesProxy): Application[] => {
    const way = usesProxy ? "proxy" : "direct";
    return [
      { name: `python-${way}`, command: [python, here("main.py")], jobs: 6, usesProxy },
      { name: `node-${way}`, command: [execPath, join(folder, "main.mjs")], jobs: 4, usesProxy },
    ];
  });
  const urlOf = await urlsOf(cluster);
  const running: Running[] = [];
  const progress = (): Promise<unknown> => Promise.all(running.map((one) => one.progress()));
  // As with Redis, one of two Python savers fails if both find an index missing and create it.
  for (const usesProxy of [false, true]) {
    for (const one of applications) if (one.usesProxy === usesProxy) running.push(new Running(one, urlOf(one)));
    await progress();
  }
  await injectFaults(cluster, progress);
  await Promise.all(running.map((one) => one.stop()));
  for (const one of running) expectOnlyAllowedErrors(one);

  const newUrlOf = await urlsOf(await restoredCopyOf(cluster));
  await Promise.all(running.map((one) => finishRounds(one, newUrlOf(one.application))));
});
