import { spawn } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished } from "vitest";
import type { TestCluster } from "../cluster.ts";
import { run } from "../external-programs.ts";
import type { Loops } from "./loops.ts";

const pathOf = (path: string): string => fileURLToPath(new URL(`../../../${path}`, import.meta.url));
const PROGRAM = "bullmq-until-stopped.mjs";

/** Installs the versions that the libraries' suite uses, once. */
async function install(): Promise<string> {
  const manifest = readFileSync(pathOf("test/compat/libraries/package.json"), "utf8");
  const { bullmq, ioredis } = (JSON.parse(manifest) as { dependencies: Record<string, string> }).dependencies;
  const cwd = pathOf(`node_modules/.cache/bullmq-${bullmq}`);
  if (existsSync(join(cwd, "package-lock.json"))) return cwd;
  mkdirSync(cwd, { recursive: true });
  writeFileSync(join(cwd, "package.json"), JSON.stringify({ private: true, dependencies: { bullmq, ioredis } }));
  const installed = await run("npm", ["install", "--no-audit", "--no-fund", "--prefer-offline"], { cwd });
  expect(installed, installed.output).toMatchObject({ code: 0 });
  return cwd;
}

/** The duration of a job, and options of BullMQ's worker. */
interface JobOptions {
  readonly workMs?: number;
  readonly concurrency?: number;
  readonly lockRenewTime?: number;
}

/** Runs a queue without hash tags in a process of its own, until the loops stop. Each job must run once. */
export async function runJobs(cluster: TestCluster, loops: Loops, options: JobOptions = {}): Promise<void> {
  const cwd = await install();
  copyFileSync(pathOf(`test/compat/libraries/${PROGRAM}`), join(cwd, PROGRAM));
  const { host, respPort } = cluster.node("node-3");
  const child = spawn(process.execPath, [PROGRAM, host, `${respPort}`, JSON.stringify(options)], { cwd });
  onTestFinished(() => void child.kill());
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (chunk: Buffer) => (output += chunk.toString()));
  const closed = once(child, "close");
  await Promise.race([once(child.stdout, "data"), closed]);
  loops.atEnd(async () => {
    child.stdin.end();
    expect((await closed)[0], output).toBe(0);
    console.log(output.trim().split("\n").at(-1));
  });
}
