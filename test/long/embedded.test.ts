/** `startNode` starts, fails and closes cleanly, picks free ports, and works however Node was started. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { execPath } from "node:process";
import { fileURLToPath } from "node:url";
import { freePorts } from "@sherd/testkit";
import { expect, test } from "vitest";
import { newDirectory } from "../harness/directory.ts";
import { run } from "../harness/external-programs.ts";

const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

test("startNode picks free ports for 0, and picks again when one is taken before the node listens", async () => {
  expect(await run(execPath, [here("../e2e/programs/free-ports.mjs"), newDirectory()])).toEqual({
    code: 0,
    output: "different ports: 8\nOK\nOK\nin a cluster file: OK\nafter a port was taken: OK\n",
  });
});

test("a node that is embedded starts, fails, closes and starts again, and leaves nothing", async () => {
  const ports = (await freePorts(25)).map(String);
  const { code, output } = await run(execPath, [here("../e2e/programs/embedded.mjs"), newDirectory(), ...ports]);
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

const ONCE = here("../e2e/programs/embed-once.mjs");
const PRELOADED = here("../e2e/programs/main-thread-only.mjs");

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
