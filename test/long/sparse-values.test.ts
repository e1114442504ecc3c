/** Sparse values keep their stored size in exports, backups and copies. */
import { statSync } from "node:fs";
import { join } from "node:path";
import { RespConnection } from "@sherd/client";
import { sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { ask } from "../harness/contents.ts";
import { bytesIn, newDirectory } from "../harness/directory.ts";
import { clusterForFile } from "../harness/file-cluster.ts";

const WRITES = [
  "BF.INSERT seen CAPACITY 100000000 ITEMS one",
  "BF.INSERT few CAPACITY 500000 ITEMS one",
  "SETBIT long 400000000 1",
  "SETRANGE long 5 start",
  "SETRANGE short 900000 x",
  "SETBIT short 8000000 0",
  "SETBIT blank 4000000 0",
  "PEXPIREAT short 9000000000000",
  "PEXPIREAT long 9000000000000",
];
const READS = [
  ...["seen", "few"].flatMap((key) => [`BF.MEXISTS ${key} one two`, `BF.INFO ${key}`]),
  ...["long", "short", "blank"].flatMap((key) => [
    `STRLEN ${key}`,
    `BITCOUNT ${key}`,
    `BITPOS ${key} 1`,
    `PEXPIRETIME ${key}`,
  ]),
];
const SIZES = ["seen", "few", "long", "short", "blank"].map((key) => `MEMORY USAGE ${key}`);

const cluster = clusterForFile({ nodes: 1, shards: 1 });

async function connect({ firstNode } = cluster()) {
  const port = firstNode.respPort;
  const node = await RespConnection.open({ host: "127.0.0.1", port });
  onTestFinished(() => node.destroy());
  const run = (...lines: readonly string[]) => Promise.all(lines.map((line) => ask(node, line)));
  return { run, at: ["--port", `${port}`], address: `127.0.0.1:${port}` };
}

async function succeeds(...args: readonly string[]): Promise<void> {
  const { code, output } = await sherd(...args);
  expect(code, output).toBe(0);
}

test("sparse values keep their stored size in exports, backups and copies", async () => {
  const [source, target] = [await connect(), await connect(await TestCluster.start({ nodes: 1, shards: 1 }))];
  const [file, backups] = [join(newDirectory(), "keys.jsonl"), newDirectory()];
  await source.run(...WRITES);
  await succeeds("export", file, ...source.at);
  await succeeds("backup", backups, ...source.at);
  expect(statSync(file).size).toBeLessThan(4_000);
  expect(bytesIn(backups)).toBeLessThan(20_000);
  const copy = ["copy", "--from", source.address, "--to", target.address];
  for (const args of [["restore", backups, ...target.at], copy, ["import", file, ...target.at]]) {
    await target.run("FLUSHALL");
    await succeeds(...args);
    expect(await target.run(...READS, ...SIZES), args[0]).toEqual(await source.run(...READS, ...SIZES));
  }
  await target.run("SETBIT short 1 1");
  expect((await sherd("import", file, ...target.at)).code).toBe(1);
  await target.run("DEL blank", "RPUSH blank x");
  await succeeds("import", file, "--replace", ...target.at);
  expect(await target.run(...READS)).toEqual(await source.run(...READS));

  await source.run("DEL seen few long");
  await target.run("FLUSHALL", "ACL SETUSER default -setrange");
  await succeeds(...copy);
  expect(await target.run("STRLEN short", "BITCOUNT short")).toEqual([1_000_001, 4]);
});

test("a user who may not run scripts or SETRANGE can import a short sparse string", async () => {
  const [{ run, at }, file] = [await connect(), join(newDirectory(), "keys.jsonl")];
  await run("SETRANGE short 900000 x");
  await succeeds("export", file, ...at);
  for (const rule of ["-setrange", "-eval"]) {
    await run("FLUSHALL", `ACL SETUSER default +@all ${rule}`);
    await succeeds("import", file, ...at);
    expect(await run("STRLEN short", "BITCOUNT short")).toEqual([900_001, 4]);
  }
});

test("values with thousands of holes stay within the limits of a script", async () => {
  const [{ run, at }, file] = [await connect(), join(newDirectory(), "keys.jsonl")];
  const numbers = Array.from({ length: 2_100 }, (_, number) => number + 1);
  const items = numbers.slice(0, 300);
  await run("BF.RESERVE seen 0.01 100000000", ...items.map((item) => `BF.ADD seen ${item}`));
  await run(...numbers.map((n) => `SETBIT long ${n * 2 ** 19 - 1} 1`));
  await run(...numbers.map((n) => `SETBIT short ${n * 30_000} 1`));
  await succeeds("export", file, ...at);
  await run("FLUSHALL");
  await succeeds("import", file, ...at);
  expect(await run("BITCOUNT long", "BITCOUNT short")).toEqual([numbers.length, numbers.length]);
  expect(await run(...items.map((item) => `BF.EXISTS seen ${item}`))).toEqual(items.map(() => 1));
});
