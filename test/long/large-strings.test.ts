/** Strings of 512 MiB, elements of 128 MiB and a Bloom filter survive restarts, export and import. */
import { createHash, randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { RespConnection, RespError, type RespValue } from "@sherd/client";
import { sherd } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";

/* Strings and elements at their real sizes, on real nodes. SHERD_TEST_VALUE_MIB sets the size of the largest argument. */

const MIB = 1 << 20;
const VALUE_BYTES = Number(process.env["SHERD_TEST_VALUE_MIB"] ?? 128) * MIB;
const TIMEOUT_MS = 900_000;
/** Commands and replies of these sizes need a memory budget above the default of a small host. */
const ARGS = (): string[] => ["--memory-mib", "4096"];

type Call = (...args: readonly (string | number | Uint8Array)[]) => Promise<RespValue>;

function callerOf(cluster: TestCluster): Call {
  const { host, respPort: port } = cluster.node("node-1");
  const connection = new RespConnection({ host, port, connectTimeoutMs: TIMEOUT_MS, replyTimeoutMs: TIMEOUT_MS });
  onTestFinished(() => connection.destroy());
  return async (...args) => {
    const reply = await connection.call(args.map((arg) => (typeof arg === "number" ? String(arg) : arg)));
    if (reply instanceof RespError) throw new Error(`${String(args[0])}: ${reply.message}`);
    return reply;
  };
}

const digest = (bytes: RespValue | undefined): string =>
  createHash("sha1")
    .update(bytes as Uint8Array)
    .digest("hex");

async function succeeds(...args: readonly string[]): Promise<void> {
  const { code, output } = await sherd(...args);
  expect(code, output).toBe(0);
}

async function restart(cluster: TestCluster): Promise<Call> {
  for (const { name } of cluster.file.nodes) await cluster.terminate(name);
  await cluster.startAll();
  return callerOf(cluster);
}

test("a Bloom filter of 2^32 bits survives a restart, and takes only the space of its pages", {
  timeout: TIMEOUT_MS,
}, async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1 });
  let call = callerOf(cluster);
  // Multiplying by an odd number permutes the 32-bit offsets.
  const offsets = Array.from({ length: 20_000 }, (_, at) => Math.imul(at + 1, 0x9e37_79b1) >>> 0);
  const forAll = async (name: string, ...rest: readonly number[]): Promise<Set<RespValue>> => {
    const replies = new Set<RespValue>();
    for (let from = 0; from < offsets.length; from += 500) {
      const batch = offsets.slice(from, from + 500).map((offset) => call(name, "bloom", offset, ...rest));
      for (const reply of await Promise.all(batch)) replies.add(reply);
    }
    return replies;
  };
  expect(await forAll("SETBIT", 1)).toEqual(new Set([0]));
  expect(await call("SETBIT", "bloom", 2 ** 32 - 1, 1)).toBe(0);
  await expect(call("SETBIT", "bloom", 2 ** 32, 1)).rejects.toThrow("bit offset is not an integer or out of range");

  call = await restart(cluster);
  expect(await call("STRLEN", "bloom")).toBe(512 * MIB);
  expect(await forAll("GETBIT")).toEqual(new Set([1]));
  expect(await call("BITCOUNT", "bloom")).toBe(offsets.length + 1);
  expect(await call("BITPOS", "bloom", 1)).toBe(Math.min(...offsets));
  expect(await call("MEMORY", "USAGE", "bloom")).toBeLessThan(offsets.length * 4_200);
  expect(await call("SCAN", 0, "TYPE", "string", "COUNT", 20_000)).toMatchObject([expect.anything(), { length: 1 }]);
});

test("a string grows to 512 MiB, and is read back after a restart", { timeout: TIMEOUT_MS }, async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1, args: ARGS });
  let call = callerOf(cluster);
  const value = randomBytes(VALUE_BYTES);
  const whole = createHash("sha1").update(value);
  expect(await call("SET", "k", value)).toBe("OK");
  for (let length = VALUE_BYTES; length < 4 * VALUE_BYTES; length += VALUE_BYTES) {
    expect(await call("APPEND", "k", value)).toBe(length + VALUE_BYTES);
    whole.update(value);
  }
  if (4 * VALUE_BYTES === 512 * MIB)
    await expect(call("APPEND", "k", "x")).rejects.toThrow("exceeds maximum allowed size");

  call = await restart(cluster);
  expect(digest(await call("GETRANGE", "k", VALUE_BYTES + 5, VALUE_BYTES + 9_999))).toBe(
    digest(value.subarray(5, 10_000)),
  );
  expect(digest(await call("GET", "k"))).toBe(whole.digest("hex"));
  expect(await call("RENAME", "k", "other slot")).toBe("OK");
  expect(digest(await call("GETRANGE", "other slot", -VALUE_BYTES, -1))).toBe(digest(value));
  expect(await call("DEL", "other slot")).toBe(1);
});

test("large strings and elements survive export, import and a restart", { timeout: TIMEOUT_MS }, async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1, args: ARGS });
  let call = callerOf(cluster);
  const value = randomBytes(VALUE_BYTES);
  const member = value.subarray(0, 10 * MIB);
  await call("SET", "string", value, "EX", 86_400);
  await call("HSET", "hash", "small", "1", "large", value);
  await call("RPUSH", "list", "first", member, "last");
  await call("SADD", "set", member);
  await call("ZADD", "zset", 1, member, 2, "small");
  await call("XADD", "stream", "1-1", "field", member);

  const directory = mkdtempSync(join(tmpdir(), "sherd-strings-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [file, port] = [join(directory, "keys.jsonl"), String(cluster.node("node-1").respPort)];
  await succeeds("export", file, "--port", port);
  await call("FLUSHALL");
  await succeeds("import", file, "--port", port);

  call = await restart(cluster);
  expect(await call("DBSIZE")).toBe(6);
  expect(await call("TTL", "string")).toBeGreaterThan(80_000);
  expect(digest(await call("GET", "string"))).toBe(digest(value));
  expect(digest(await call("HGET", "hash", "large"))).toBe(digest(value));
  expect([await call("HLEN", "hash"), await call("LLEN", "list")]).toEqual([2, 3]);
  expect(digest(await call("LINDEX", "list", 1))).toBe(digest(member));
  expect([await call("SISMEMBER", "set", member), await call("ZRANK", "zset", member)]).toEqual([1, 0]);
  const [[, fields]] = (await call("XRANGE", "stream", "-", "+")) as [[RespValue, RespValue[]]];
  expect(digest(fields[1])).toBe(digest(member));
});
