import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RespError } from "@sherd/client";
import { expect, onTestFinished, test } from "vitest";
import { DISK_RESERVE_BYTES } from "../../packages/server/src/core/base/index.ts";
import { LOG_SEGMENT_BYTES } from "../../packages/server/src/core/storage/wal/log.ts";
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

test("a nearly full disk survives a flood of refused scripts, and gets the space of scattered deletes back", async (context) => {
  const disk = mountTmpfs(1024 * MIB);
  if ("reason" in disk) return context.skip(disk.reason);
  const data = join(disk.path, "data");
  mkdirSync(data);
  const connections = (await TestCluster.start({ nodes: 1, data })).connect();
  const value = "x".repeat(50_000);
  const set = (key: string): Promise<unknown> => connections.call(bytes(key), ["SET", key, value]);
  const script = (text: string, key: string): Promise<unknown> =>
    connections.call(bytes(key), ["EVAL", text, "1", key, value]);
  const keys = Array.from({ length: 4_000 }, (_, at) => `key:${at}`);
  for (const key of keys) expect(await set(key)).toBe("OK");
  // Only the deletes may free space later.
  await eventually("the WAL to shrink", 120_000, async () => {
    const files = readdirSync(data, { recursive: true, encoding: "utf8" });
    return files.filter((name) => name.endsWith(".segment")).length <= 2 ? true : undefined;
  });
  const { bavail, bsize } = statfsSync(disk.path);
  writeFileSync(join(disk.path, "filler"), new Uint8Array(bavail * bsize - DISK_RESERVE_BYTES + 16 * MIB));
  await eventually("a write to be refused", 60_000, async () => ((await set("probe")) === "OK" ? undefined : true));

  // These requests go through the WAL, and are together larger than the free space.
  for (const key of keys)
    expect(await script("return redis.call('set', KEYS[1], ARGV[1])", key)).toMatchObject({ kind: "MISCONF" });
  for (const key of keys.filter((_, at) => at % 7 === 0))
    expect(await script("return redis.call('unlink', KEYS[1])", key)).toBe(1);
  await eventually("writes to be taken again", 60_000, async () => ((await set("probe")) === "OK" ? true : undefined));
});
