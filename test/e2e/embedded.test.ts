import { readFileSync } from "node:fs";
import { join } from "node:path";
import { execPath } from "node:process";
import { fileURLToPath } from "node:url";
import { freePorts } from "@sherd/testkit";
import { expect, test } from "vitest";
import { newDirectory } from "../harness/directory.ts";
import { run } from "../harness/external-programs.ts";

const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

test("the example counts its runs and exits by itself", async () => {
  const data = join(newDirectory(), "data");
  const ports = (await freePorts(5)).map(String);
  for (const count of [1, 2]) {
    const { code, output } = await run(execPath, [here("../../examples/embedded/main.mjs"), data, ...ports]);
    expect(output).toBe(
      `node-1 is ready with 3 groups; this is run ${count}.\nThe node has shut down; its data stays on disk.\n`,
    );
    expect(code).toBe(0);
  }
});

test("a node that is embedded starts, fails, closes and starts again, and leaves nothing", async () => {
  const ports = (await freePorts(25)).map(String);
  const { code, output } = await run(execPath, [here("programs/embedded.mjs"), newDirectory(), ...ports]);
  expect(output.split("\n").filter((line) => line !== "")).toEqual([
    "misspelled: SHERD_CONFIG_INVALID",
    "without data: SHERD_CONFIG_INVALID",
    "a port that is taken: SHERD_ADDRESS_IN_USE",
    "first: ready",
    "the directory is taken: SHERD_DATA_IN_USE",
    "second: kept",
    "after close: SHERD_NODE_FAILED",
    "cluster of three: written and read",
    "fatal: SHERD_DATA_EMPTIED",
    "damaged: SHERD_STORE_DAMAGED",
    "over",
  ]);
  expect(code).toBe(0);
});

const ONCE = here("programs/embed-once.mjs");
const PRELOADED = here("programs/main-thread-only.mjs");

test.each([
  ["given as text", ["--input-type=module", "--eval", readFileSync(ONCE, "utf8")], {}],
  ["with code that is preloaded", ["--import", PRELOADED, "--inspect=0", ONCE], {}],
  ["with code that its environment preloads", [ONCE], { NODE_OPTIONS: `--import=${PRELOADED}` }],
  ["run by Node's test runner", ["--test", "--test-reporter=tap", ONCE], {}],
  ["in a thread of its own", ["--eval", `new worker_threads.Worker(${JSON.stringify(ONCE)})`], {}],
])("a program embeds a node, %s", async (_, args, env) => {
  const place = [join(newDirectory(), "data"), ...(await freePorts(5))].join(" ");
  const { code, output } = await run(execPath, args, { env: { ...env, EMBED_ONCE: place }, cwd: here("../..") });
  expect(output).toContain("embedded\n");
  // Node warns if one thread opens a file and another closes it, because it would close the descriptor a second time.
  expect(output).not.toContain("File descriptor");
  expect(code).toBe(0);
});
