/**
 * A nearly full disk refuses writes that add data, and accepts them again after scattered deletes. Refused scripts do
 * not fill it.
 */
import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statfsSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RespError } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { DISK_RESERVE_BYTES } from "../../packages/server/src/core/base/index.ts";
import { LOG_SEGMENT_BYTES } from "../../packages/server/src/core/storage/wal/limits.ts";
import { TestCluster } from "../harness/cluster.ts";
import { eventually } from "../harness/wait.ts";

const MIB = 1024 * 1024;
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Mounts a small file system, or returns the reason why that is impossible. */
function mountTmpfs(sizeBytes: number): { path: string } | { reason: string } {
  const path = mkdtempSync(join(tmpdir(), "sherd-disk-"));
  const mounted = spawnSync("mount", ["-t", "tmpfs", "-o", `size=${sizeBytes}`, "tmpfs", path], { encoding: "utf8" });
  if (mounted.status !== 0) {
    rmSync(path, { recursive: true });
    return { reason: mounted.error?.message ?? mounted.stderr.trim() };
  }
  onTestFinished(() => {
    spawnSync("umount", ["-l", path]);
    rmSync(path, { recursive: true, force: true });
  });
  return { path };
}

test("a node with a nearly full disk refuses writes that add data, accepts deletes, and recovers when space is freed", async (context) => {
  // The disk has space for the reserve and a few WAL segments.
  const disk = mountTmpfs(DISK_RESERVE_BYTES + 6 * LOG_SEGMENT_BYTES);
  if ("reason" in disk) {
    console.warn(`full disk: not tested, a tmpfs cannot be mounted here (${disk.reason})`);
    return context.skip(disk.reason);
  }
  const data = join(disk.path, "data");
  mkdirSync(data);
  const cluster = await TestCluster.start({ nodes: 1, data });
  const connections = cluster.connect();
  expect(await connections.call(bytes("before"), ["SET", "before", "1"])).toBe("OK");

  const filler = join(disk.path, "filler");
  let chunks = 0;
  const refused = await eventually("a write to be refused", 60_000, async () => {
    // Fill the disk one megabyte at a time, until the node rejects writes.
    writeFileSync(filler, new Uint8Array(MIB), { flag: "a" });
    chunks += 1;
    const reply = await connections.call(bytes("during"), ["SET", "during", `${chunks}`]);
    return reply instanceof RespError ? reply : undefined;
  });
  expect(refused.message).toMatch(/disk/i);
  expect(await connections.call(bytes("before"), ["GET", "before"])).toEqual(bytes("1"));
  expect(await connections.call(bytes("before"), ["DEL", "before"])).toBe(1);

  rmSync(filler);
  await eventually("writes to be taken again", 60_000, async () => {
    const reply = await connections.call(bytes("after"), ["SET", "after", "1"]);
    return reply === "OK" ? true : undefined;
  });
  await cluster.kill("node-1");
  await cluster.start("node-1");
  const again = cluster.connect();
  expect(await again.call(bytes("after"), ["GET", "after"])).toEqual(bytes("1"));
  expect(await again.call(bytes("before"), ["GET", "before"])).toBeNull();
});

/** LZ4 cannot compress this. */
const VALUE = randomBytes(37_500).toString("base64");

/** Returns the total size of the files with this extension. The node may delete a file at any time. */
function bytesOfFiles(directory: string, extension: string): number {
  return readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(extension))
    .reduce((sum, name) => sum + (statSync(join(directory, name), { throwIfNoEntry: false })?.size ?? 0), 0);
}

async function startOn(path: string) {
  const data = join(path, "data");
  mkdirSync(data);
  const connections = (await TestCluster.start({ nodes: 1, data })).connect();
  const script = (text: string, key: string, ...args: string[]): Promise<unknown> =>
    connections.call(bytes(key), ["EVAL", text, "1", key, ...args]);
  const set = (key: string, value: string): Promise<unknown> => connections.call(bytes(key), ["SET", key, value]);
  const acceptsWrites = async (): Promise<boolean> => (await set("probe", "1")) === "OK";
  const leaveFree = async (freeBytes: number): Promise<void> => {
    const { bavail, bsize } = statfsSync(path);
    writeFileSync(join(path, "filler"), new Uint8Array(bavail * bsize - freeBytes));
    await eventually("a write to be refused", 60_000, async () => ((await acceptsWrites()) ? undefined : true));
  };
  return { script, set, acceptsWrites, leaveFree };
}

test("a nearly full disk gets the space of scattered deletes back", async (context) => {
  const disk = mountTmpfs(800 * MIB);
  if ("reason" in disk) return context.skip(disk.reason);
  const { script, set, acceptsWrites, leaveFree } = await startOn(disk.path);
  const keys = Array.from({ length: 3_000 }, (_, at) => `key:${at}`);
  for (const key of keys) expect(await set(key, VALUE)).toBe("OK");
  // After this, only reclamation can free space.
  await eventually("the flush, and the logs to shrink", 180_000, async () => {
    const tablesShare = bytesOfFiles(disk.path, ".ldb") / (keys.length * VALUE.length);
    const logBytes = bytesOfFiles(disk.path, ".segment") + bytesOfFiles(disk.path, ".log");
    return tablesShare >= 1 && tablesShare < 1.01 && logBytes < 2 * LOG_SEGMENT_BYTES + MIB ? true : undefined;
  });
  const deleted = keys.filter((_, at) => at % 7 === 0);
  const missingBytes = 0.8 * deleted.length * VALUE.length;
  await leaveFree(DISK_RESERVE_BYTES - missingBytes);

  for (const key of deleted) expect(await script("return redis.call('unlink', KEYS[1])", key)).toBe(1);
  await eventually("the SSTables to shrink, and writes to be taken again", 60_000, async () => {
    const hasShrunk = bytesOfFiles(disk.path, ".ldb") <= keys.length * VALUE.length - missingBytes;
    return hasShrunk && (await acceptsWrites()) ? true : undefined;
  });
  expect(bytesOfFiles(disk.path, ".segment")).toBe(2 * LOG_SEGMENT_BYTES);
});

test("a flood of refused scripts does not fill a nearly full disk", async (context) => {
  const disk = mountTmpfs(DISK_RESERVE_BYTES + 3 * LOG_SEGMENT_BYTES);
  if ("reason" in disk) return context.skip(disk.reason);
  const { script, set, leaveFree } = await startOn(disk.path);
  expect(await set("lock", "1")).toBe("OK");
  await eventually("the WAL's second file", 60_000, async () =>
    bytesOfFiles(disk.path, ".segment") === 2 * LOG_SEGMENT_BYTES ? true : undefined,
  );
  // A third file would not fit.
  await leaveFree(LOG_SEGMENT_BYTES / 2);

  const value = "x".repeat(MIB);
  const flood = async (key: string): Promise<void> => {
    for (let sent = 0; sent < 20; sent += 1)
      expect(await script("return redis.call('set', KEYS[1], ARGV[1])", key, value)).toMatchObject({ kind: "MISCONF" });
  };
  await Promise.all(Array.from({ length: 32 }, (_, at) => flood(`key:${at}`)));
  await eventually("a script to delete", 60_000, async () =>
    (await script("return redis.call('del', KEYS[1])", "lock")) === 1 ? true : undefined,
  );
});
