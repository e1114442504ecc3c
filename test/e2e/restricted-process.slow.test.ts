/** Tuning must never keep a process from starting. Preloaded modules imitate what a file capability or a sandbox does. */
import { spawn, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts, SHERD_CLI } from "@sherd/testkit";
import { Redis } from "ioredis";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { newDirectory } from "../harness/directory.ts";

function preloading(source: string): string[] {
  const file = join(newDirectory(), "preload.cjs");
  writeFileSync(file, source);
  return ["--require", file];
}

const canReplaceItself = process.platform === "linux" && "execve" in process;
const runHelp = (source: string) =>
  spawnSync(process.execPath, [...preloading(source), SHERD_CLI, "node", "--help"], { env: {}, timeout: 30_000 });

test.runIf(canReplaceItself)("a node replaces its process once, even if glibc removes the settings", () => {
  const starts = join(newDirectory(), "starts");
  const { status } = runHelp(`
    const fs = require("node:fs");
    fs.appendFileSync(${JSON.stringify(starts)}, "x");
    if (fs.statSync(${JSON.stringify(starts)}).size > 5) process.exit(9);
    for (const name in process.env) if (name.startsWith("MALLOC_")) delete process.env[name];`);
  expect([status, readFileSync(starts, "utf8")]).toEqual([0, "xx"]);
});

test.runIf(canReplaceItself)("a node that may not replace its process goes on", () => {
  expect(runHelp(`process.execve = () => { throw new Error("denied"); };`).status).toBe(0);
});

const DENY_SYSTEM_FILES = `
  const fs = require("node:fs");
  const deny = (syscall) => { throw Object.assign(new Error("EACCES"), { code: "EACCES", syscall }); };
  for (const name of ["readFileSync", "readdirSync"]) {
    const real = fs[name];
    fs[name] = (path, ...rest) => (/^\\/(proc|sys)\\//.test(path) ? deny("open") : real(path, ...rest));
  }
  process.memoryUsage = () => deny("uv_resident_set_memory");
  process.memoryUsage.rss = process.memoryUsage;
  require("node:module").syncBuiltinESMExports();`;

test("a node and a proxy serve although they may read nothing in /proc and /sys", async () => {
  const cluster = await TestCluster.create({ nodes: 1, shards: 1 });
  const { host, respPort } = cluster.firstNode;
  const [port = 0] = await freePorts(1);
  const run = async (banner: string, ...args: readonly string[]): Promise<void> => {
    const child = spawn(process.execPath, [...preloading(DENY_SYSTEM_FILES), SHERD_CLI, ...args]);
    onTestFinished(() => void child.kill("SIGKILL"));
    let output = "";
    child.stderr.on("data", (text: Buffer) => (output += text.toString()));
    await expect.poll(() => output, { timeout: 30_000 }).toContain(banner);
  };
  await run("is ready", "node", "--cluster", cluster.clusterFile, "--name", "node-1", "--data", cluster.data);
  await run(`${port}`, "proxy", "--listen", `${host}:${port}`, "--url", `redis://${host}:${respPort}`);
  const redis = new Redis({ host, port, retryStrategy: () => null });
  onTestFinished(() => redis.disconnect());
  expect(await redis.set("key", "value")).toBe("OK");
  expect(await redis.info("memory")).toMatch(/used_memory_rss:[1-9]/);
});
