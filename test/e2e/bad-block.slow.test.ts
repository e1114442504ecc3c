import { spawnSync } from "node:child_process";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { RespConnection, RespError } from "@sherd/client";
import { expect, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";
import { eventually } from "../harness/wait.ts";

const CLI = fileURLToPath(new URL("../../packages/server/bin/sherd.cjs", import.meta.url));
const REFUSED = 3;
const WAIT_MS = 60_000;
const BLOCK = 4_096;
/** These tests write much less than this into the first segment. */
const USED_BYTES_MAX = 1024 * 1024;
const KEYS = Array.from({ length: 15 }, (_, at) => `key${at}`);
const LOST = /SHERD_LOG_DAMAGED: log\/00000001\.segment at offset \d+: .* but log\/position says/;

/** The command is repeated while the node starts or the shard elects a leader. */
const call = (cluster: TestCluster, name: string, ...command: string[]): Promise<unknown> =>
  eventually(command.join(" "), WAIT_MS, async () => {
    const { host, respPort } = cluster.node(name);
    const connection = await RespConnection.open({ host, port: respPort });
    const reply = await connection.call(command).finally(() => connection.close());
    return reply instanceof RespError ? undefined : reply;
  });

/** The first segment and the position of a node, as docs/formats/log.md describes them. */
function walOf(cluster: TestCluster, name: string) {
  const segment = join(cluster.dataOf(name), "log", "00000001.segment");
  const position = join(cluster.dataOf(name), "log", "position");
  const read = (): Buffer => Buffer.from(readFileSync(segment).subarray(0, USED_BYTES_MAX));
  const lastFrame = (): { number: bigint; end: number } => {
    const bytes = read();
    let last = { number: 0n, end: BLOCK };
    for (let at = BLOCK; bytes.readBigUint64LE(at + 8) !== 0n; at = last.end) {
      last = { number: bytes.readBigUint64LE(at + 16), end: at + 32 + Math.ceil(bytes.readUInt32LE(at + 4) / 8) * 8 };
    }
    return last;
  };
  return {
    position,
    read,
    lastFrame,
    isRecorded: (): boolean => readFileSync(position).readBigUint64LE(16) === lastFrame().number,
    /** Replaces the block that has the byte before `end` with the same block of `contents`. */
    spoil(end: number, contents: Buffer): void {
      const start = Math.floor((end - 1) / BLOCK) * BLOCK;
      const bytes = read();
      contents.copy(bytes, start, start, start + BLOCK);
      writeFileSync(segment, bytes, { flag: "r+" });
    },
  };
}

test.each(["kill", "terminate"] as const)(
  "after %s, a node with a bad block at the end of its WAL does not start, and no acknowledged write is lost",
  async (stop) => {
    const cluster = await TestCluster.start({ nodes: 3, shards: 1 });
    await cluster.kill("node-3");
    const wal = walOf(cluster, "node-2");
    const old = wal.read();
    for (const key of KEYS) await call(cluster, "node-1", "SET", key, "acknowledged");
    await cluster.kill("node-1");
    if (stop === "kill") await expect.poll(wal.isRecorded, { timeout: WAIT_MS }).toBe(true);
    await cluster[stop]("node-2");

    cluster.spawn("node-3");
    const { end } = wal.lastFrame();
    for (const contents of [Buffer.alloc(USED_BYTES_MAX, 0xa5), Buffer.alloc(USED_BYTES_MAX), old]) {
      wal.spoil(end, contents);
      const damaged = cluster.spawn("node-2");
      expect((await damaged.exited).code).toBe(REFUSED);
      expect(damaged.output).toMatch(LOST);
    }

    await cluster.start("node-1");
    expect(await call(cluster, "node-3", "EXISTS", ...KEYS)).toBe(KEYS.length);
  },
);

test("what a single node has left can be exported, and the node starts once its position is deleted", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const wal = walOf(cluster, "node-1");
  await call(cluster, "node-1", "SET", "early", "kept");
  await call(cluster, "node-1", "SET", "late", "x".repeat(2 * BLOCK));
  const { end } = wal.lastFrame();
  await expect.poll(wal.isRecorded, { timeout: WAIT_MS }).toBe(true);
  await cluster.kill("node-1");
  for (let at = end; at < end + 2 * BLOCK; at += BLOCK) {
    wal.spoil(at, Buffer.alloc(USED_BYTES_MAX));
  }
  const damaged = cluster.spawn("node-1");
  expect((await damaged.exited).code).toBe(REFUSED);
  expect(damaged.output).toMatch(LOST);

  const file = join(cluster.directory, "saved.jsonl");
  const args = [CLI, "export", file, "--data", cluster.dataOf("node-1")];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
  expect([status, stdout + stderr]).toEqual([1, expect.stringMatching(/log\/position says.*is incomplete/s)]);
  expect(readFileSync(file, "utf8")).toContain('"key":"early"');

  rmSync(wal.position);
  await cluster.start("node-1");
  expect(await call(cluster, "node-1", "EXISTS", "early")).toBe(1);
});

test("a node whose WAL is gone refuses every start", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  await cluster.kill("node-1");
  rmSync(join(cluster.dataOf("node-1"), "log"), { recursive: true });
  for (let starts = 0; starts < 2; starts += 1) {
    const node = cluster.spawn("node-1");
    expect((await node.exited).code).toBe(REFUSED);
    expect(node.output).toContain("SHERD_LOG_GAP: The write-ahead log is missing");
  }
});
