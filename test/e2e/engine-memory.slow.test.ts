import { readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { SHERD_CLI, SherdProcess } from "@sherd/testkit";
import { expect, test } from "vitest";
import { newTable, TAG, withEdits } from "../../packages/server/src/platform/leveldb/testing/manifest.ts";
import { TestCluster } from "../harness/cluster.ts";
import { newDirectory } from "../harness/directory.ts";
import { askAt, outputOf } from "../harness/standby.ts";

/** Lowers the maximum in the memory section of the engine's module from 65,535 pages to 192. */
const LIMIT_MEMORY = String.raw`
  const fs = require("node:fs");
  const read = fs.readFileSync;
  fs.readFileSync = (path, options) => {
    if (!String(path).endsWith("leveldb.wasm")) return read(path, options);
    return Buffer.from(read(path, "latin1").replace(/(\x05\x06\x01\x01.)\xff\xff\x03/s, "$1\xc0\x81\x00"), "latin1");
  };
  require("node:module").syncBuiltinESMExports();
`;

/** A `sherd` whose engine has 12 MiB of memory. */
function limitedCli(): string {
  const path = join(newDirectory(), "sherd.cjs");
  writeFileSync(path, `${LIMIT_MEMORY} require(${JSON.stringify(SHERD_CLI)});`);
  return path;
}

test("an engine that runs out of memory ends the node, and no acknowledged write is lost", async () => {
  let cli: string | undefined = limitedCli();
  const cluster = await TestCluster.create({ nodes: 1, shards: 1, cli: () => cli });
  const node = cluster.spawn("node-1", "--memory-mib", "512");
  await node.ready;
  const port = cluster.firstNode.respPort;
  const set = (n: number): Promise<unknown> => askAt(port, `SET ${n} ${"x".repeat(200_000)}`).catch(String);
  let acknowledged = 0;
  while (acknowledged < 500 && (await set(acknowledged)) === "OK") acknowledged += 1;
  expect(await outputOf(node, 1)).toMatch(/SHERD_ENGINE_OUT_OF_MEMORY: The store in .* MiB/);
  cli = undefined;
  await cluster.start("node-1");
  const keys = Array.from({ length: acknowledged }, (_, n) => n);
  expect(await askAt(port, `EXISTS ${keys.join(" ")}`)).toBe(acknowledged);
});

test("only the live tables of a long manifest need memory, in a node, an export and a check", async () => {
  const cli = limitedCli();
  const cluster = await TestCluster.start({ nodes: 1, shards: 1, cli: () => cli });
  await askAt(cluster.firstNode.respPort, "SET key kept");
  await cluster.terminate("node-1");
  const data = cluster.dataOf("node-1");
  const manifest = (): string => join(data, "store", readFileSync(join(data, "store", "CURRENT"), "utf8").trim());
  const append = (edits: number[][]): void => writeFileSync(manifest(), withEdits(readFileSync(manifest()), edits));
  const groups = Array.from({ length: 200 }, (_, n) => Array.from({ length: 500 }, (_, at) => 500 * (n + 1) + at));
  const added = groups.map((tables) => tables.flatMap(newTable));
  const former = groups.flatMap((tables, n) => [added[n] ?? [], tables.flatMap((one) => [TAG.deletedTable, 6, one])]);
  append([[TAG.nextFile, 200_000], ...former]);

  const before = readFileSync(manifest());
  const file = join(newDirectory(), "export.jsonl");
  // With this limit on the size of files, the export has no room for a copy of the manifest.
  const smallFiles = ["sh", "-c", 'ulimit -f 1024 && exec "$@"', "sh"];
  await outputOf(new SherdProcess(["export", file, "--data", data], smallFiles, cli));
  expect(readFileSync(file, "utf8")).toContain("kept");
  expect(readFileSync(manifest()).equals(before)).toBe(true);
  await outputOf(new SherdProcess(["check", "--data", data], [], cli));

  append(former);
  await cluster.start("node-1");
  expect(await askAt(cluster.firstNode.respPort, "GET key")).toBe("kept");
  await cluster.terminate("node-1");
  expect(statSync(manifest()).size).toBeLessThan(10_000);

  append(added);
  await expect(cluster.start("node-1")).rejects.toThrow("SHERD_ENGINE_OUT_OF_MEMORY: Opening");
});
