/**
 * Libraries that search text, places and vectors run unchanged with real embeddings, before and after kills of nodes.
 * So does `examples/agent-memory` (needs root, iproute2, npm, PyPI, Maven and Hugging Face).
 *
 * The programs run in a network namespace, where they reach only the embedding model and the cluster's proxy.
 */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { execPath } from "node:process";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, type TestContext, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { newDirectory } from "../harness/directory.ts";
import { run } from "../harness/external-programs.ts";
import { classPathOf } from "../harness/maven.ts";
import { newNamespace } from "../harness/network/namespace.ts";
import { installedCopyOf } from "../harness/npm.ts";
import { pythonWith } from "../harness/pip.ts";
import { startTestProxy } from "../harness/proxy.ts";

const here = (name: string): string => fileURLToPath(new URL(`../compat/libraries/vectors/${name}`, import.meta.url));
const example = (name: string): string =>
  fileURLToPath(new URL(`../../examples/agent-memory/${name}`, import.meta.url));
const TIMEOUT = { timeout: 900_000 };
const NO_HUB = /LocalEntryNotFoundError|ConnectError/;
const NO_TELEMETRY = {
  DO_NOT_TRACK: "1",
  HF_HUB_DISABLE_TELEMETRY: "1",
  ORT_DISABLE_TELEMETRY: "1",
  HAYSTACK_TELEMETRY_ENABLED: "False",
  MEM0_TELEMETRY: "False",
  LANGSMITH_TRACING: "false",
  LANGCHAIN_TRACING_V2: "false",
};

/** Runs a program that must succeed, and returns its output. */
type Isolated = (...command: string[]) => Promise<string>;

/** Downloads the model, and starts a cluster. The returned function runs programs that can reach only these two. */
async function isolatedCluster(context: TestContext, python: string): Promise<[TestCluster, Isolated]> {
  const [[enter = "", ...namespace], home] = [await newNamespace(context), newDirectory()];
  const online = { ...NO_TELEMETRY, HF_HOME: home, MEM0_DIR: home, PYTHONDONTWRITEBYTECODE: "1" };
  const download = await run(python, [here("services.py"), "download"], { env: online });
  if (download.code !== 0 && NO_HUB.test(download.output)) context.skip("not run: Hugging Face is unreachable here");
  expect(download.code, download.output).toBe(0);

  const cluster = await TestCluster.start({ shards: 3, preset: "redis" });
  const [socket, env] = [join(home, "proxy.sock"), { ...online, HF_HUB_OFFLINE: "1" }];
  await startTestProxy(cluster, { args: ["--listen", `unix:${socket}`] });
  const services = spawn(enter, [...namespace, python, here("services.py"), "serve", socket], {
    env: { ...process.env, ...env },
    stdio: ["pipe", "pipe", "inherit"],
  });
  onTestFinished(() => void services.kill("SIGKILL"));
  expect(String(await Promise.race([once(services.stdout, "data"), once(services, "exit")]))).toMatch(/^ready/);
  const isolated: Isolated = async (...command) => {
    const { code, output } = await run(enter, [...namespace, ...command], { env });
    expect(code, output).toBe(0);
    return output;
  };
  return [cluster, isolated];
}

type Program = readonly [command: readonly string[], jobs: readonly string[]];

/** Runs the steps of all jobs before and after the kill of a leader, and after the kill of all nodes. */
async function runAroundKills(cluster: TestCluster, isolated: Isolated, programs: readonly Program[]): Promise<void> {
  const runSteps = async (steps: string): Promise<void> => {
    for (const [command, jobs] of programs) {
      const output = await isolated(...command, steps, ...jobs);
      expect(output.match(/(?<=^ok: ).*/gm), output).toEqual(jobs);
    }
  };
  await runSteps("write,check");
  const [leader = ""] = (await cluster.allLeaders()).values();
  await cluster.kill(leader);
  await runSteps("check");

  // Whichever nodes lead now, they have recovered their indexes from disk.
  await cluster.killRunning();
  await cluster.startAll();
  await runSteps("check,change");
}

test("RedisVL, LangChain, LangGraph, mem0, LlamaIndex and redis-om find by meaning", TIMEOUT, async (context) => {
  const [python, llamaPython, folder] = await Promise.all([
    pythonWith(here("requirements.txt"), context.skip),
    pythonWith(here("requirements-llamaindex.txt"), context.skip),
    installedCopyOf(here(""), context.skip),
  ]);
  const [cluster, isolated] = await isolatedCluster(context, python);
  const programs = [
    [
      [python, here("main.py")],
      ["redisvl", "redisvl_extensions", "langchain", "langgraph", "mem0", "redis_om"],
    ],
    [[llamaPython, here("main.py")], ["llamaindex"]],
    [
      [execPath, join(folder, "main.mjs")],
      ["langgraph", "hashes", "json"],
    ],
  ] as const;
  await runAroundKills(cluster, isolated, programs);
});

test("Haystack, LangChain.js and Spring AI find by meaning", TIMEOUT, async (context) => {
  const python = await pythonWith(here("requirements-haystack.txt"), context.skip);
  const folder = await installedCopyOf(here(""), context.skip);
  const classPath = await classPathOf(here("spring-ai/pom.xml"), context.skip);
  const [cluster, isolated] = await isolatedCluster(context, python);
  await runAroundKills(cluster, isolated, [
    [[python, here("main.py")], ["haystack"]],
    [
      [execPath, join(folder, "main.mjs")],
      ["langchain", "fluent", "numbered"],
    ],
    [
      ["java", "-cp", classPath, here("spring-ai/Notes.java"), here("notes.json")],
      ["HNSW", "FLAT"],
    ],
  ]);
});

test("the example recalls a user's notes by their meaning", TIMEOUT, async (context) => {
  const python = await pythonWith(example("requirements.txt"), context.skip);
  const [, isolated] = await isolatedCluster(context, python);
  const memory = (...args: string[]): Promise<string> => isolated(python, example("memory.py"), ...args);
  const [ann, nuts, dog] = ["ann@example.com", "I am allergic to peanuts", "My beagle sleeps in the garden"];
  for (const note of [nuts, dog, nuts]) await memory("remember", ann, note);
  await memory("remember", "bob", "Shellfish makes me ill");
  expect(await memory("recall", ann, "Which food makes me ill?")).toBe(`${nuts}\n${dog}\n`);
  expect(await memory("recall", ann, "Do I have a pet?")).toBe(`${dog}\n${nuts}\n`);
  expect(await memory("recall", "eve", "Do I have a pet?")).toBe("");
});
