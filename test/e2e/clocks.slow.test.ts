import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { RespConnection } from "@sherd/client";
import { SHERD_CLI } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { eventually } from "../harness/wait.ts";

const WAIT_MS = 60_000;
/** Runs a node whose wall clock is a day ahead while a file says so. The host's clock is not touched. */
const WRAPPER = `const now = Date.now;
let aheadMs = 0;
setInterval(() => (aheadMs = require("node:fs").readFileSync(__filename + ".days", "utf8") * 86400000), 20).unref();
Date.now = () => now() + aheadMs;
require(${JSON.stringify(SHERD_CLI)});`;

test("one wrong clock expires nothing, and TTLs work again after all clocks were wrong", async () => {
  const cli = (name: string): string => join(cluster.directory, `${name}.cjs`);
  const setClocks = (names: readonly string[], days: number): void => {
    for (const name of names) {
      // A node must never read the file while it is empty.
      writeFileSync(`${cli(name)}.new`, `${days}`);
      renameSync(`${cli(name)}.new`, `${cli(name)}.days`);
    }
  };
  const cluster: TestCluster = await TestCluster.create({ shards: 2, cli });
  for (const name of cluster.names) writeFileSync(cli(name), WRAPPER);
  setClocks(cluster.names, 0);
  await cluster.startAll();
  const node = await RespConnection.open({ host: "127.0.0.1", port: cluster.firstNode.respPort });
  onTestFinished(() => node.destroy());
  const call = (line: string) => node.call(line.split(" "));
  const until = (line: string, reply: unknown) =>
    eventually(line, WAIT_MS, async () => (await call(line)) === reply || undefined);
  const reports = (text: string) =>
    eventually(text, WAIT_MS, async () => JSON.stringify(await cluster.status()).includes(text) || undefined);

  // The tags a and b are in different shards.
  await until("MSETEX 2 a v b v EX 3600", 1);
  for (const line of ["SELECT 1", "SHERD.EXPIRY SUSPEND 1", "SET migrated v EX 3600", "SELECT 0"])
    await until(line, "OK");
  setClocks([await cluster.leaderOf(1)], 1);
  await reports("ahead of the cluster's time");
  await until("MSET {a}x 1 {b}x 1", "OK");
  expect(await call("EXISTS a b")).toBe(2);

  setClocks(cluster.names, 1);
  for (const key of ["a", "b"]) await until(`EXISTS ${key}`, 0);
  setClocks(cluster.names, 0);
  await reports("ahead of the clocks");
  await until(`MSETEX 2 {a}new v {b}new v PXAT ${Date.now() + 3_600_000}`, 1);
  expect([await call("EXISTS a b"), await call("EXISTS {a}new {b}new")]).toEqual([0, 2]);
  await until("SET lock v PX 100", "OK");
  await until("EXISTS lock", 0);
  for (const line of ["SELECT 1", "SHERD.EXPIRY RESUME"]) await until(line, "OK");
  expect(await call("EXISTS migrated")).toBe(1);
});
