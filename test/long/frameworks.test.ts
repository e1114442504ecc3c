/**
 * The frameworks in docs/use/frameworks.md work with what `sherd init` hands out, for its first client and for a further
 * one (needs the same as the suite `libraries`).
 */
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { execPath } from "node:process";
import { fileURLToPath } from "node:url";
import { freePorts, SHERD_CLI, sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { NO_PYPI, NO_REGISTRY, pythonMissing, run } from "../harness/external-programs.ts";
import { FakeHost } from "../harness/fake-host.ts";
import { buildGo, expectAllOk, libraryPath, needLaravel, needSidekiq } from "../harness/libraries.ts";
import { classPathOf } from "../harness/maven.ts";
import { installedCopyOf } from "../harness/npm.ts";
import { pythonWith } from "../harness/pip.ts";

const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const PAGE = here("../../docs/use/frameworks.md");
const TIMEOUT = { timeout: 480_000 };

function directory(): string {
  const made = mkdtempSync(join(tmpdir(), "sherd-frameworks-"));
  onTestFinished(() => rmSync(made, { recursive: true, force: true }));
  return made;
}

async function place(): Promise<{ host: string; respPort: string; clusterPort: string }> {
  const { file } = await TestCluster.start({ shards: 5, preset: "redis" });
  const [node] = file.nodes;
  if (node === undefined) throw new Error("three nodes were asked for");
  return { host: node.host, respPort: `${node.respPort}`, clusterPort: `${node.clusterPort}` };
}

/** Starts a cluster of `sherd init` with its proxy, and returns the URLs of the first client and of a further one. */
async function urlsOfInit(): Promise<string[]> {
  const top = directory();
  const folder = (...names: string[]): string => join(top, "setup", ...names);
  const [port] = (await freePorts(1)) as [number];
  // The reserved port also makes the address unique, so the node can use the default ports.
  const address = `127.${port >> 8}.${port & 255}.1`;
  expect(await sherd("init", folder(), "--hosts", `a=${address}`, "--backup", "/srv/b")).toMatchObject({ code: 0 });
  expect(await sherd("init", folder(), "--add-client", "billing")).toMatchObject({ code: 0 });
  const variables = { SHERD_MEMORY_MIB: "512", SHERD_PROXY_OPTIONS: `--listen 127.0.0.1:${port}` };
  for (const [name, args] of Object.entries({ a: ["--new-cluster"], app: [] })) {
    const host = new FakeHost(join(top, name), SHERD_CLI);
    onTestFinished(() => host.stop());
    expect(await host.install(folder(name), args, variables)).toMatchObject({ code: 0 });
  }
  const script = '. "$0/operator/env"; "$1" wait --ready; "$1" acl load "$0/billing/user.acl"';
  const loaded = await run("sh", ["-ec", script, folder(), SHERD_CLI]);
  expect(loaded, loaded.output).toMatchObject({ code: 0 });
  const urlOf = (name: string): string =>
    readFileSync(folder(name, "app.env"), "utf8").trim().replace("REDIS_URL=", "");
  return ["app", "billing"].map((name) => urlOf(name).replace(":6379", `:${port}`));
}

test("Django's cache and sessions, and aiocache", TIMEOUT, async ({ skip }) => {
  const why = await pythonMissing();
  if (why !== undefined) skip(`not run: there is no ${why}`);
  const venv = directory();
  expect(await run("python3", ["-m", "venv", venv])).toMatchObject({ code: 0 });
  const requirements = here("../compat/python/requirements-frameworks.txt");
  const installed = await run(join(venv, "bin", "pip"), ["install", "--quiet", "-r", requirements]);
  if (installed.code !== 0 && NO_PYPI.test(installed.output)) skip("not run: they cannot be had from PyPI here");
  expect(installed, installed.output).toMatchObject({ code: 0 });
  for (const url of await urlsOfInit()) {
    const ended = await run(join(venv, "bin", "python"), [here("../compat/python/frameworks.py"), PAGE, url]);
    expect(ended, ended.output).toMatchObject({ code: 0 });
  }
});

/** Runs a program, whose last argument is a URL, as each client of a new cluster. */
async function expectOkAsClients(program: string, args: readonly string[], jobs: number): Promise<void> {
  for (const url of await urlsOfInit()) expectAllOk(await run(program, [...args, url]), jobs);
}

test("JavaScript: connect-redis, the queues and all others", TIMEOUT, async ({ skip }) => {
  await expectOkAsClients(execPath, [join(await installedCopyOf(libraryPath(""), skip), "libraries.mjs")], 23);
});

test.for([
  { program: "libraries.py", requirements: "requirements.txt", jobs: 9 },
  { program: "queues.py", requirements: "queues.txt", jobs: 6 },
  { program: "more.py", requirements: "more.txt", jobs: 4 },
])("Python: $program", TIMEOUT, async ({ program, requirements, jobs }, { skip }) => {
  await expectOkAsClients(await pythonWith(libraryPath(requirements), skip), [libraryPath(program)], jobs);
});

test("Go: redsync, redis_rate, asynq and rueidis", TIMEOUT, async ({ skip }) => {
  await expectOkAsClients(await buildGo(".", skip), [], 4);
});

test("Ruby: Sidekiq", TIMEOUT, async ({ skip }) => {
  await needSidekiq(skip);
  await expectOkAsClients("ruby", [libraryPath("jobs.rb")], 1);
});

test("PHP: Laravel", TIMEOUT, async ({ skip }) => {
  await needLaravel(skip);
  await expectOkAsClients("php", [libraryPath("laravel.php")], 3);
});

test.for([
  { name: "Jedis and Spring Session", folder: "java", program: "Libraries.java", jobs: 2 },
  { name: "Spring Session's events and Lettuce's cache", folder: "java", program: "Notifications.java", jobs: 2 },
  { name: "Redisson", folder: "redisson", program: "Uses.java", jobs: 12 },
])("Java: $name", TIMEOUT, async ({ folder, program, jobs }, { skip }) => {
  const classPath = await classPathOf(libraryPath(`${folder}/pom.xml`), skip);
  await expectOkAsClients("java", ["-cp", classPath, libraryPath(`${folder}/${program}`)], jobs);
});

test("connect-redis with a cluster client", TIMEOUT, async ({ skip }) => {
  const cwd = directory();
  for (const name of ["package.json", "frameworks.mjs"]) copyFileSync(here(`../compat/node/${name}`), join(cwd, name));
  const installed = await run("npm", ["install", "--no-audit", "--no-fund", "--prefer-offline"], { cwd });
  if (installed.code !== 0 && NO_REGISTRY.test(installed.output)) skip("not run: npm reaches no registry here");
  expect(installed, installed.output).toMatchObject({ code: 0 });
  const { host, respPort, clusterPort } = await place();
  const ended = await run(execPath, ["frameworks.mjs", PAGE, host, respPort, clusterPort], { cwd });
  expect(ended, ended.output).toMatchObject({ code: 0, output: "all ok\n" });
});
