/**
 * A command that throws or kills the process stops only its shard, also in an embedded node. It is retried or skipped,
 * or its replicas are rebuilt.
 */
import { cpSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { execPath } from "node:process";
import { fileURLToPath } from "node:url";
import { sherd } from "@sherd/testkit";
import { expect, test } from "vitest";
import { newDirectory } from "../harness/directory.ts";
import { run } from "../harness/external-programs.ts";
import { FailingCluster } from "../harness/failing-cluster.ts";
import { eventually } from "../harness/wait.ts";

const MISTAKE = { command: "append", key: "poison", effect: "throw-after" } as const;
const here = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
const exits = (code: number, words: string) => ({ code, output: expect.stringContaining(words) });

test("a script that throws stops its shard, and takes effect once after a rolling restart with the fix", async () => {
  const failing = await FailingCluster.start(3, MISTAKE);
  await failing.awaitReply(/OK/, "SET", "a", "kept ");
  await failing.call("EVAL", "return redis.pcall('append', KEYS[1], 'poison')", "1", "a");
  await failing.awaitReady(3);
  expect(failing.exitCodes).toEqual([1, 1, 1, 1, 1, 1]);
  await failing.awaitReply(/OK/, "SET", "b", "other");
  for (const line of ["GET a", "DBSIZE", "KEYS *", "BLPOP {a}list 0", "RENAME b a", "MGET a b"])
    await failing.awaitReply(/Shard 2 has stopped, because EVAL/, ...line.split(" "));
  expect(await failing.sherd("status")).toEqual(exits(1, "TypeError: planted mistake"));

  expect(await failing.sherd("cluster", "resume")).toEqual(exits(1, "has stopped again"));
  expect(failing.exitCodes).toHaveLength(7);
  for (const name of failing.cluster.names) {
    failing.fixed.add(name);
    await failing.cluster.terminate(name);
    await failing.awaitReady(3);
  }
  expect(await failing.sherd("cluster", "resume")).toEqual(exits(0, "Shard 2 serves again"));
  await failing.awaitReply(/^kept poison$/, "GET", "a");
  await failing.awaitReady(0);
  const { output } = await sherd("events", "--port", `${failing.cluster.firstNode.respPort}`);
  expect(output).toContain("replica-resumed");
  expect(output).not.toContain("replica-rebuilt");
});

test("a command that kills the process is found and can be skipped, also on replay", async () => {
  const failing = await FailingCluster.start(3, { ...MISTAKE, effect: "die" });
  await failing.awaitReply(/OK/, "SET", "a", "kept");
  await failing.call("APPEND", "a", "poison");
  await failing.awaitReady(3);
  expect(await failing.sherd("cluster", "resume", "--skip", "--yes")).toEqual(exits(0, "died without an exception"));
  await failing.cluster.killAll();
  await failing.awaitReady(0);
  await failing.awaitReply(/^kept$/, "GET", "a");
});

test("replicas that fail are rebuilt from the one that does not", async () => {
  const failing = await FailingCluster.start(3, MISTAKE, ["node-1"]);
  await failing.awaitReply(/OK/, "SET", "a", "kept ");
  await failing.call("APPEND", "a", "poison");
  for (const name of ["node-2", "node-3"])
    await eventually("a rebuild", 180_000, () => failing.cluster.log(name).includes("snapshot installed") || undefined);
  await failing.awaitReady(0);
  await failing.awaitReply(/^kept poison$/, "GET", "a");
  expect(failing.exitCodes).toEqual([1, 1, 1, 1]);
});

test("an embedded node reports the command, and serves its other shard after two restarts", async () => {
  // An embedded node runs the compiler's output, and not the bundle that `FaultyBuild` patches.
  const root = newDirectory();
  const server = join(root, "packages/server");
  for (const name of ["dist", "wasm", "proto", "bin", "package.json"])
    cpSync(here(`../../packages/server/${name}`), join(server, name), { recursive: true });
  for (const name of ["node_modules", "package.json"]) symlinkSync(here(`../../${name}`), join(root, name));
  const commands = join(server, "dist/core/execution/commands/machinery/spec");
  const plant = `$& if (declaration.name === "append") declaration = { ...declaration, run: () => null.mistake };`;
  for (const name of readdirSync(commands).filter((one) => one.endsWith(".js"))) {
    const source = readFileSync(join(commands, name), "utf8");
    writeFileSync(join(commands, name), source.replace("function defineCommand(family, declaration) {", plant));
  }
  const args = [here("../e2e/programs/embedded-failure.mjs"), join(server, "dist/index.js"), join(root, "data")];
  expect(await run(execPath, args)).toEqual({
    code: 0,
    output: "SHERD_APPLY_FAILED\nSHERD_APPLY_FAILED\nAPPEND\nOK\n",
  });
});

test("a meta group that has stopped everywhere goes on with a fixed release, once its records are deleted", async () => {
  const find = "function parseUsers(";
  const replace = `${find}bytes) {
    if (Buffer.from(bytes).includes("poison")) throw new TypeError("planted mistake");
    return parseOtherUsers(bytes);
  }
  function parseOtherUsers(`;
  const failing = await FailingCluster.start(3, { find, replace });
  const { cluster } = failing;
  await failing.awaitReply(/OK/, "SET", "a", "kept");
  await failing.call("ACL", "SETUSER", "poison");
  for (const name of cluster.names)
    await eventually("a stop", 60_000, () => cluster.log(name).includes("shard 0 has stopped") || undefined);
  expect(failing.exitCodes).toEqual([1, 1, 1, 1, 1, 1]);

  for (const name of cluster.names) failing.fixed.add(name);
  const records = readdirSync(cluster.data, { recursive: true, encoding: "utf8" }).filter((path) =>
    /failed-0-\d+\.json$/.test(path),
  );
  expect(records).toHaveLength(3);
  for (const path of records) rmSync(join(cluster.data, path));
  for (const name of cluster.names) await cluster.terminate(name);
  await failing.awaitReady(0);
  await failing.awaitReply(/^kept$/, "GET", "a");
  await failing.awaitReply(/^1$/, "ACL", "DELUSER", "poison");
});
