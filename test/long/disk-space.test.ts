/** Deleted data gives its disk space back. `SHERD_TEST_DATA_MIB` sets how much is written. */
import { randomBytes } from "node:crypto";
import { RespError } from "@sherd/client";
import { expect, test } from "vitest";
import { LOG_SEGMENT_BYTES } from "../../packages/server/src/core/storage/wal/limits.ts";
import { TestCluster } from "../harness/cluster.ts";
import { bytesIn } from "../harness/directory.ts";
import { runClusterCommand } from "../harness/members.ts";
import { eventually } from "../harness/wait.ts";

const KIB = 1024;
const MIB = 1024 * KIB;
/** Enough data for several WAL segments, and for SSTables in more than one LSM level. */
const DATA_BYTES = Number(process.env["SHERD_TEST_DATA_MIB"] ?? 320) * MIB;
/** An empty node keeps two WAL segments, the engine's own WAL, and some small files. */
const EMPTY_BYTES_MAX = 2 * LOG_SEGMENT_BYTES + 20 * MIB;
/** The manual says "about two minutes". */
const RECLAIM_MS_MAX = 150_000;
const TEST_MS_MAX = 900_000;
const IN_FLIGHT_BYTES = 2 * MIB;

type Command = readonly [name: string, ...args: (string | Uint8Array)[]];

/** Sends a command for each value of this size that fits into DATA_BYTES. */
async function forEachValue(
  cluster: TestCluster,
  valueBytes: number,
  command: (n: number, value: Uint8Array) => Command,
): Promise<void> {
  const connections = cluster.connect();
  // The random part fills the disk, and the rest makes the blocks compressible.
  const newValue = (): Uint8Array => randomBytes(valueBytes).fill(0x78, (0.8 * valueBytes) >>> 0);
  const inFlight = Math.ceil(IN_FLIGHT_BYTES / valueBytes);
  for (let first = 0; first < DATA_BYTES / valueBytes; first += inFlight) {
    const commands = Array.from({ length: inFlight }, (_, n) => command(first + n, newValue()));
    const replies = await Promise.all(commands.map((args) => connections.call(Buffer.from(args[1] ?? ""), args)));
    expect(replies.find((reply) => reply instanceof RespError)).toBeUndefined();
  }
}

async function filled(
  options: { nodes: number; replicas?: number },
  valueBytes: number,
  command: (n: number, value: Uint8Array) => Command = (n, value) => ["SET", `key:${n}`, value],
): Promise<TestCluster> {
  const cluster = await TestCluster.start({ ...options, shards: 3 });
  await forEachValue(cluster, valueBytes, command);
  expect(bytesIn(cluster.dataOf("node-1"))).toBeGreaterThan(EMPTY_BYTES_MAX + DATA_BYTES / 4);
  return cluster;
}

async function call(cluster: TestCluster, ...args: Command): Promise<unknown> {
  const reply = await cluster.forwarders().call(args);
  expect(reply).not.toBeInstanceOf(RespError);
  return reply;
}

async function expectSpaceBack(cluster: TestCluster, names: readonly string[] = cluster.names): Promise<void> {
  await eventually("the disk space to come back", RECLAIM_MS_MAX, () => {
    for (const name of names) expect(bytesIn(cluster.dataOf(name)), name).toBeLessThan(EMPTY_BYTES_MAX);
    return true;
  });
}

test("FLUSHALL gives the space back on all replicas", { timeout: TEST_MS_MAX }, async () => {
  const cluster = await filled({ nodes: 3 }, 16 * KIB);
  await call(cluster, "FLUSHALL");
  await expectSpaceBack(cluster);
});

test("FLUSHDB does so although the node is killed right after it", { timeout: TEST_MS_MAX }, async () => {
  const cluster = await filled({ nodes: 1 }, 16 * KIB);
  await call(cluster, "FLUSHDB");
  await cluster.kill("node-1");
  await cluster.start("node-1");
  await expectSpaceBack(cluster);
});

test("DEL of many small keys does, and other keys stay", { timeout: TEST_MS_MAX }, async () => {
  const cluster = await filled({ nodes: 1 }, KIB);
  await forEachValue(cluster, KIB, (n) => [n % 1_000 === 0 ? "EXISTS" : "DEL", `key:${n}`]);
  await expectSpaceBack(cluster);
  await cluster.kill("node-1");
  await cluster.start("node-1");
  const connections = cluster.connect();
  const lengthOf = (key: string) => connections.call(Buffer.from(key), ["STRLEN", key]);
  expect(await Promise.all(["key:0", "key:1", "key:5000"].map(lengthOf))).toEqual([KIB, 0, KIB]);
});

test("DEL of few large values does although the node is restarted", { timeout: TEST_MS_MAX }, async () => {
  const cluster = await filled({ nodes: 1 }, MIB);
  await forEachValue(cluster, MIB, (n) => ["DEL", `key:${n}`]);
  await cluster.terminate("node-1");
  await cluster.start("node-1");
  await expectSpaceBack(cluster);
});

test("DEL of a large collection does", { timeout: TEST_MS_MAX }, async () => {
  const cluster = await filled({ nodes: 1 }, 4 * KIB, (_, value) => ["RPUSH", "list", value]);
  expect(await call(cluster, "DEL", "list")).toBe(1);
  await expectSpaceBack(cluster);
});

test("overwriting with small values does", { timeout: TEST_MS_MAX }, async () => {
  const cluster = await filled({ nodes: 1 }, 16 * KIB);
  await forEachValue(cluster, 16 * KIB, (n) => ["SET", `key:${n}`, "small"]);
  await expectSpaceBack(cluster);
});

test("expiry does", { timeout: TEST_MS_MAX }, async () => {
  const cluster = await filled({ nodes: 1 }, 16 * KIB);
  await forEachValue(cluster, 16 * KIB, (n) => ["EXPIRE", `key:${n}`, "5"]);
  await expectSpaceBack(cluster);
});

test("a drained node gives back the space of its replicas", { timeout: TEST_MS_MAX }, async () => {
  const cluster = await filled({ nodes: 2, replicas: 1 }, 16 * KIB);
  await runClusterCommand(cluster, "drain", "node-1");
  await eventually("the replicas to have moved", TEST_MS_MAX / 2, async () => {
    const { nodes } = await cluster.status();
    return nodes.find(({ name }) => name === "node-1")?.replicas === 0 ? true : undefined;
  });
  await expectSpaceBack(cluster, ["node-1"]);
});
