import { createHash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { RespConnection, RespError } from "@sherd/client";
import { type ClusterSpec, ProcessCluster, sherd } from "@sherd/testkit";
import { LEVEL_NEWEST } from "sherd/core/base";
import { expect, onTestFinished, test } from "vitest";
import { newDirectory } from "../harness/directory.ts";
import {
  type Acknowledged,
  databasesOf,
  hasCoordinator,
  KILLED_RELEASES,
  storableContentsOf,
  unfinishedWorkIn,
  unpack,
} from "../harness/killed-cluster.ts";
import { LAST_RELEASE, levelOf, type Release } from "../harness/released.ts";

/** Each writer's keys must have its acknowledged writes, and at most one more. */
function expectWrites(found: Record<string, unknown>, { contents, writers }: Acknowledged): void {
  const expected = { ...contents };
  for (const { keys, acknowledged } of writers) {
    const first = found[`0 ${keys[0]}`] as { value: string } | undefined;
    expect(Number(first?.value ?? 0) - acknowledged, keys.join(" ")).toBeOneOf([0, 1]);
    // A transaction has taken effect in all its shards or in none.
    if (first !== undefined) for (const key of keys) expected[`0 ${key}`] = first;
  }
  expect(Object.keys(found).sort()).toEqual(Object.keys(expected).sort());
  for (const [key, value] of Object.entries(expected)) expect(found[key], key).toEqual(value);
}

/** Unpacks the stopped nodes of a release. Node 3 was killed first and has the shortest logs, and node 1 the longest. */
async function recorded(release: Release) {
  const directory = newDirectory();
  unpack(release, directory);
  const json = (name: string): unknown => JSON.parse(readFileSync(join(directory, name), "utf8"));
  const cluster = new ProcessCluster(json("cluster.json") as ClusterSpec, { directory });
  onTestFinished(() => cluster.dispose());
  await cluster.moveAll(cluster.names.map(() => "127.0.0.1"));
  const cli = (...args: readonly string[]) => sherd(...args, "--http-port", `${cluster.firstNode.httpPort}`);
  return {
    cluster,
    cli,
    acknowledged: json("acknowledged.json") as Acknowledged,
    async admin(...args: readonly string[]): Promise<string> {
      const { code, output } = await cli("cluster", ...args);
      expect(code, output).toBe(0);
      return output;
    },
    read: (name: string) => storableContentsOf(cluster.node(name).respPort, databasesOf(release)),
    async call(name: string, ...command: readonly string[]): Promise<string> {
      const connection = await RespConnection.open({ host: "127.0.0.1", port: cluster.node(name).respPort });
      onTestFinished(() => connection.destroy());
      const reply = await connection.call(command);
      return reply instanceof RespError ? reply.message : Buffer.from(reply as Uint8Array).toString();
    },
    levelIn: (name: string): number => (json(`data/${name}/identity.json`) as { format: number }).format,
  };
}

test.each(KILLED_RELEASES)(
  "three killed nodes of %s keep all acknowledged writes, and complete their batch and their move",
  async (release) => {
    const { cluster, acknowledged, admin, read, levelIn } = await recorded(release);
    expect(await unfinishedWorkIn(cluster.names.map((name) => cluster.dataOf(name)))).toEqual({
      hasUnequalTails: true,
      hasPreparedBatch: hasCoordinator(release),
      hasMovingSlot: hasCoordinator(release),
    });

    await cluster.startAll();
    const found = await read("node-3");
    expectWrites(found, acknowledged);
    // Only the last release can be rolled back to.
    const isRolling = release === LAST_RELEASE;
    expect(cluster.names.map(levelIn)).toEqual(cluster.names.map(() => (isRolling ? levelOf(release) : LEVEL_NEWEST)));

    // The recorded move has the lowest rate.
    await admin("reshard", "--shards", "3", "--rate", "32", "--wait");
    if (isRolling) await admin("upgrade", "--finish");
    await admin("verify");
    expect(await read("node-3")).toEqual(found);
  },
);

/** The names and hashes of the WAL's segments. */
const segmentsIn = (directory: string): string[] =>
  readdirSync(join(directory, "log"))
    .filter((name) => name !== "position")
    .map(
      (name) =>
        `${name} ${createHash("sha1")
          .update(readFileSync(join(directory, "log", name)))
          .digest("hex")}`,
    );

test("an old cluster answers LOADING and keeps its level until its missing node is named, which may still return", async () => {
  const release = "0.5.0";
  const { cluster, acknowledged, cli, admin, read, call, levelIn } = await recorded(release);
  const present = ["node-1", "node-2"];
  const starts = present.map((name) => cluster.spawn(name).ready);
  const status = async (): Promise<string> => (await cli("status")).output;
  await expect.poll(status).toContain("stop any older version on node-3, and start this one");
  const segments = present.map((name) => segmentsIn(cluster.dataOf(name)));

  expect(await call("node-1", "GET", "string:1")).toMatch(/^LOADING .* old format level/);
  expect(await call("node-2", "SET", "string:1", "changed")).toMatch(/^LOADING /);
  expect((await cli("cluster", "upgrade", "--finish")).output).toContain("node-3 cannot be reached");
  // No other advice contradicts that.
  expect(await status()).not.toMatch(/WARNING: The upgrade|cluster recover/);
  expect((await cli("cluster", "replace", "node-3")).output).toContain("--finish --without NAME");
  expect(present.map(levelIn)).toEqual(present.map(() => levelOf(release)));
  expect(present.map((name) => segmentsIn(cluster.dataOf(name)))).toEqual(segments);

  await admin("upgrade", "--finish", "--without", "node-3");
  await Promise.all(starts);
  const found = await read("node-2");
  expectWrites(found, acknowledged);

  await cluster.start("node-3");
  await admin("verify");
  expect(await read("node-3")).toEqual(found);
});

test.each(["0.2.0", "0.7.0"] as const)("the only survivor of %s is opened, and then recovered", async (release) => {
  const { cluster, acknowledged, cli, admin, read, call } = await recorded(release);
  cluster.spawn("node-1").ready.catch(() => undefined);
  await expect.poll(async () => (await cli("status")).output).toContain("on node-2, node-3, and start");
  const recover = ["recover", "--lost", "node-2,node-3", "--yes"];
  const early = await cli("cluster", ...recover);
  expect([early.code, early.output]).toEqual([1, expect.stringContaining("--finish --without NAME")]);

  const opened = await cli("cluster", "upgrade", "--finish", "--without", "node-2", "--without", "node-3");
  expect([opened.code, opened.output]).toEqual([1, expect.stringContaining("cluster recover")]);
  await admin(...recover);
  await expect.poll(() => call("node-1", "GET", "string:1")).toBe("1");
  expectWrites(await read("node-1"), acknowledged);
});
