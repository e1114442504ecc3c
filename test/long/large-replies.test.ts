/** Replies of 512 MiB arrive through any node, and many at once stay within the memory budget. */
import { createHash } from "node:crypto";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { encodeCommand, RespConnection, RespError, type RespValue } from "@sherd/client";
import { Bystanders, memoryMib, type NodeSpec, resetPeakMemory } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";

const MIB = 1024 * 1024;
const TIMEOUT_MS = 900_000;
const MEMBERS = 500_000;
const BATCH = 5_000;

type Command = (string | Uint8Array)[];

/** A cluster of one shard, with the node that leads it and one that does not. */
async function start(memory = 4_096): Promise<{ cluster: TestCluster; leader: NodeSpec; follower: NodeSpec }> {
  const cluster = await TestCluster.start({
    shards: 1,
    args: () => ["--memory-mib", String(memory)],
    fixedLeaders: true,
  });
  const leader = cluster.node(await cluster.leaderOf(1));
  return { cluster, leader, follower: cluster.file.nodes.find((node) => node !== leader) as NodeSpec };
}

function open({ host, respPort }: NodeSpec, resp: 2 | 3 = 2): RespConnection {
  const connection = new RespConnection({ host, port: respPort, resp, replyTimeoutMs: 120_000 });
  onTestFinished(() => connection.destroy());
  return connection;
}

/** Runs a command for every `BATCH` of `count` items. */
async function fill(connection: RespConnection, head: Command, count: number, item: (n: number) => Command) {
  for (let from = 0; from < count; from += BATCH) {
    const items = Array.from({ length: Math.min(BATCH, count - from) }, (_, at) => item(from + at));
    expect(await connection.call([...head, ...items.flat()])).not.toBeInstanceOf(RespError);
  }
}

const text = (value: RespValue | undefined): string => Buffer.from(value as Uint8Array).toString("latin1");
const memberOf = (n: number): string => `member:${String(n).padStart(20, "0")}`;
const elementOf = (n: number): Buffer => Buffer.alloc(MIB, `element ${n} `);

/** Sends a command on a socket of its own, which is paused. */
function send({ host, respPort }: NodeSpec, command: Command): Socket {
  const socket = connect({ host, port: respPort }).pause();
  // The node resets the connection of a client that it closes.
  socket.on("error", () => {});
  onTestFinished(() => void socket.destroy());
  socket.write(encodeCommand(command));
  return socket;
}

/** The digest of an array reply with these elements of 1 MiB, as it must arrive. */
function expectedDigest(count: number): { digest: string; bytes: number } {
  const hash = createHash("sha1").update(`*${count}\r\n`);
  for (let n = 0; n < count; n += 1) hash.update(`$${MIB}\r\n`).update(elementOf(n)).update("\r\n");
  return { digest: hash.digest("hex"), bytes: `*${count}\r\n`.length + count * (`$${MIB}\r\n`.length + MIB + 2) };
}

/** Reads `bytes` bytes without keeping them. Returns their digest, or the text of an error reply. */
async function digestOf(socket: Socket, bytes: number): Promise<string> {
  const hash = createHash("sha1");
  let received = 0;
  for await (const chunk of socket as AsyncIterable<Buffer>) {
    if (received === 0 && chunk[0] === 0x2d) return chunk.toString();
    hash.update(chunk);
    received += chunk.length;
    if (received >= bytes) break;
  }
  return hash.digest("hex");
}

async function pushElements(connection: RespConnection, count: number): Promise<void> {
  for (let n = 0; n < count; n += 1) expect(await connection.call(["RPUSH", "list", elementOf(n)])).toBe(n + 1);
}

/** Starts a client that writes and reads a key in the background. */
function bystanderAt(node: NodeSpec): Bystanders {
  const bystander = new Bystanders([node], 1);
  onTestFinished(() => bystander.stop());
  return bystander;
}

test("collections of 500,000 members arrive whole, from the leader and through another node", {
  timeout: TIMEOUT_MS,
}, async () => {
  const { leader, follower } = await start();
  const writer = open(leader);
  await fill(writer, ["SADD", "set"], MEMBERS, (n) => [memberOf(n)]);
  await fill(writer, ["HSET", "hash"], MEMBERS, (n) => [memberOf(n), String(n)]);
  await fill(writer, ["RPUSH", "list"], MEMBERS, (n) => [memberOf(n)]);
  await fill(writer, ["ZADD", "sorted"], MEMBERS, (n) => [String(n), memberOf(n)]);
  await fill(writer, ["MSET"], MEMBERS, (n) => [memberOf(n), String(n)]);
  const members = Array.from({ length: MEMBERS }, (_, n) => memberOf(n));
  const all = members.join();
  const bystander = bystanderAt(follower);
  for (const node of [leader, follower]) {
    const connection = open(node);
    const texts = async (...command: Command): Promise<string[]> =>
      ((await connection.call(command)) as RespValue[]).map(text);
    expect((await texts("SMEMBERS", "set")).sort().join() === all).toBe(true);
    expect((await texts("LRANGE", "list", "0", "-1")).join() === all).toBe(true);
    expect((await texts("KEYS", "member:*")).sort().join() === all).toBe(true);
    const fields = await texts("HGETALL", "hash");
    expect(fields.length).toBe(2 * MEMBERS);
    expect(fields.every((field, at) => at % 2 === 1 || field === memberOf(Number(fields[at + 1])))).toBe(true);
    const values = (await connection.call(["MGET"].concat(members))) as RespValue[];
    expect(values.length === MEMBERS && values.every((value, n) => text(value) === String(n))).toBe(true);
    const pairs = (await open(node, 3).call(["ZRANGE", "sorted", "0", "-1", "WITHSCORES"])) as RespValue[][];
    expect(
      pairs.length === MEMBERS && pairs.every(([member, score], n) => text(member) === members[n] && score === n),
    ).toBe(true);
  }
  const through = open(follower);
  const script = (await through.call([
    "EVAL",
    "return redis.call('LRANGE', KEYS[1], 0, -1)",
    "1",
    "list",
  ])) as RespValue[];
  expect(script.map(text).join() === all).toBe(true);
  const popped = (await through.call(["LPOP", "list", String(MEMBERS)])) as RespValue[];
  expect(popped.map(text).join() === all).toBe(true);
  expect(await through.call(["EXISTS", "list"])).toBe(0);
  await bystander.stopAndCheck();
});

test("a reply of 512 MiB arrives, for a read and for a write, and a larger one is refused", {
  timeout: TIMEOUT_MS,
}, async () => {
  const { leader, follower } = await start();
  await pushElements(open(leader), 580);
  const { digest, bytes } = expectedDigest(512);
  const bystander = bystanderAt(follower);
  for (const node of [leader, follower])
    expect(await digestOf(send(node, ["LRANGE", "list", "0", "511"]), bytes)).toBe(digest);
  expect(await digestOf(send(follower, ["LRANGE", "list", "0", "-1"]), bytes)).toMatch(
    /^-ERR the reply exceeds 603979776 bytes/,
  );
  expect(await digestOf(send(follower, ["LPOP", "list", "580"]), bytes)).toMatch(
    /^-ERR the reply exceeds 603979776 bytes/,
  );
  expect(await digestOf(send(follower, ["LPOP", "list", "512"]), bytes)).toBe(digest);
  expect(await open(follower).call(["LLEN", "list"])).toBe(580 - 512);
  await bystander.stopAndCheck();
});

test("many large replies at once stay within the memory budget, and a stalled client is closed", {
  timeout: TIMEOUT_MS,
}, async () => {
  const budgetMib = 1_024;
  const { cluster, leader, follower } = await start(budgetMib);
  await pushElements(open(leader), 64);
  const { digest, bytes } = expectedDigest(64);
  const pids = [leader, follower].map(({ name }) => cluster.process(name).pid);
  for (const pid of pids) resetPeakMemory(pid);
  const stalled = send(follower, ["LRANGE", "list", "0", "-1"]);
  const bystander = bystanderAt(follower);
  // These replies are three times the budget together.
  const digests = Array.from({ length: 48 }, (_, n) =>
    digestOf(send(n % 2 === 0 ? leader : follower, ["LRANGE", "list", "0", "-1"]), bytes),
  );
  expect(new Set(await Promise.all(digests))).toEqual(new Set([digest]));
  for (const pid of pids) expect(memoryMib(pid, "VmHWM")).toBeLessThan(budgetMib);
  await expect
    .poll(() => cluster.log(follower.name), { timeout: 90_000, interval: 1_000 })
    .toContain("has not read its large reply");
  await once(stalled.resume(), "close").catch((error: NodeJS.ErrnoException) => expect(error.code).toBe("ECONNRESET"));
  expect(stalled.bytesRead).toBeLessThan(bytes);
  await bystander.stopAndCheck();
});
