import { afterEach, expect, test } from "vitest";
import {
  type Client,
  type ConnectOptions,
  connect,
  Indeterminate,
  jsonCodec,
  PartialFailure,
  SessionLimit,
  Timeout,
  Unavailable,
} from "./index.ts";
import { CALLS_MAX } from "./limits.ts";
import { FakeStore } from "./testing/fake-store.ts";

const stores: FakeStore[] = [];
const clients: Client[] = [];

afterEach(async () => {
  for (const client of clients.splice(0)) client.destroy();
  await Promise.all(stores.splice(0).map((store) => store.stop()));
});

async function start(nodes = 1, options: Partial<ConnectOptions> = {}): Promise<[Client, FakeStore]> {
  const store = await FakeStore.start(nodes);
  stores.push(store);
  const client = await connect({ addresses: store.addresses, ...options });
  clients.push(client);
  return [client, store];
}

/** Injects a fault once, for the first command that matches. */
function once(store: FakeStore, fault: string, matches: (command: string) => boolean): void {
  let done = false;
  store.fault = (args) => {
    if (done || !matches(args.join(" "))) return undefined;
    done = true;
    return fault;
  };
}
const isIncrement = (command: string): boolean => command.includes("INCRBY");

test("put, get and delete work, and a missing key reads as null", async () => {
  const [client] = await start();
  expect(await client.get("k")).toBeNull();
  await client.put("k", "a b");
  expect(await client.get("k")).toBe("a b");
  expect([await client.delete("k"), await client.delete("k")]).toEqual([true, false]);
});

test.each([[5], [null], [undefined], [{}], [["a"]]])(
  "the value %j is rejected, and harms no other call",
  async (value) => {
    const [client] = await start();
    const wrong = value as unknown as string;
    const message = /^Argument 2 of SET must be a string or a Uint8Array/;
    await expect(client.put("k", wrong)).rejects.toThrow(message);
    await expect(client.transaction(async (transaction) => transaction.put("k", wrong))).rejects.toThrow(message);
    await client.put("k", "v");
    expect(await client.get("k")).toBe("v");
  },
);

test("a plain array of bytes is stored as those bytes", async () => {
  const [client] = await start();
  await client.put("k", [104, 105] as unknown as string);
  expect(await client.get("k")).toBe("hi");
});

test("a codec converts values of another type", async () => {
  const [client] = await start();
  const users = client.as(jsonCodec<{ readonly name: string }>());
  await users.put("u", { name: "Ada" });
  expect(await users.get("u")).toEqual({ name: "Ada" });
  expect(await client.get("u")).toBe('{"name":"Ada"}');
});

test("calls made in one event-loop iteration are sent in one socket write", async () => {
  const [client, store] = await start();
  await client.put("k", "v");
  const [node] = store.nodes;
  const before = node!.chunks;
  await Promise.all(Array.from({ length: 100 }, () => client.get("k")));
  expect(node!.chunks - before).toBe(1);
});

test.each(["lost before", "lost after", "-INDETERMINATE nobody knows\r\n"])(
  "an increment whose first attempt ends with %j is applied once",
  async (fault) => {
    const [client, store] = await start();
    await client.increment("n");
    once(store, fault, isIncrement);
    expect(await client.increment("n")).toBe(2);
    expect(await client.get("n")).toBe("2");
  },
);

test("errors that guarantee that the command had no effect are retried", async () => {
  const [client, store] = await start();
  const refusals = ["-TRYAGAIN later\r\n", "-CLUSTERDOWN no leader\r\n", "-LOADING wait\r\n", "-SESSIONFULL later\r\n"];
  store.fault = (args) => (isIncrement(args.join(" ")) ? refusals.shift() : undefined);
  expect(await client.increment("n")).toBe(1);
  const numbers = store.commands.filter(isIncrement).map((command) => command.split(" ")[2]);
  expect(new Set(numbers).size).toBe(1);
  expect(numbers).toHaveLength(5);
});

test("READONLY is final only from sherd, and does not deny an earlier attempt", async () => {
  const [client, store] = await start();
  const faults = ["-READONLY replica\r\n", "lost after", "-READONLY replica. This cluster is read-only\r\n"];
  store.fault = (args) => (isIncrement(args.join(" ")) ? faults.shift() : undefined);
  await expect(client.increment("n")).rejects.toMatchObject({ outcome: "unknown" });
  expect(await client.increment("n")).toBe(2);
});

test("writes to a key keep their order when the first one is retried", async () => {
  const [client, store] = await start();
  await client.put("k", "0");
  once(store, "lost before", (command) => command.endsWith("SET k 1"));
  const first = client.put("k", "1");
  await expect.poll(() => store.commands.filter((command) => command.endsWith("SET k 1")).length).toBeGreaterThan(0);
  const later = [client.put("k", "2"), client.get("k"), client.put("k", "3")];
  expect(await Promise.all([first, ...later])).toEqual([undefined, undefined, "2", undefined]);
  expect(store.values.get("k")).toBe("3");
});

test("calls follow a leader change", async () => {
  const [client, store] = await start(2);
  await client.put("k", "1");
  store.leader = 1;
  expect(await client.increment("k")).toBe(2);
  expect(await client.get("k")).toBe("2");
});

test("increments stay exact when the leader fails over", async () => {
  const [client, store] = await start(3);
  const counted = Array.from({ length: 200 }, () => client.increment("n"));
  await expect.poll(() => store.commands.filter(isIncrement).length).toBeGreaterThan(0);
  await store.nodes[0]!.stop();
  store.leader = 2;
  await Promise.all([...counted, ...Array.from({ length: 200 }, () => client.increment("n"))]);
  expect(store.values.get("n")).toBe("400");
});

test("calls in flight to an unresponsive leader are resent to the new leader", async () => {
  const [client, store] = await start(2);
  await client.put("k", "1");
  store.fault = (_, node) => (node === store.nodes[0] ? "silent" : undefined);
  store.leader = 1;
  expect(await client.increment("k")).toBe(2);
});

test("an unreachable leader is reached through a forwarding node", async () => {
  const [client, store] = await start(2);
  await store.nodes[0]!.stop();
  expect(await client.increment("k")).toBe(1);
  expect(store.nodes[1]!.commands).toContain("SHERD.FORWARD");
});

test("an expired session is replaced, unless a write may have taken effect in it", async () => {
  const [client, store] = await start();
  await client.increment("n");
  store.sessions.clear();
  expect(await client.increment("n")).toBe(2);
  once(store, "lost after", (command) => {
    if (isIncrement(command)) store.sessions.clear();
    return isIncrement(command);
  });
  const error = await client.increment("n").catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(Indeterminate);
  expect(error).toMatchObject({ mayHaveHappened: true, shard: "0-16383", node: store.addresses[0] });
});

test("without server sessions, a write with an unknown outcome fails and is not retried", async () => {
  const store = await FakeStore.start();
  stores.push(store);
  store.plain = true;
  const client = await connect(`sherd://${store.addresses[0]}`);
  clients.push(client);
  expect(await client.increment("n")).toBe(1);
  once(store, "lost after", isIncrement);
  await expect(client.increment("n")).rejects.toBeInstanceOf(Indeterminate);
  expect(await client.get("n")).toBe("2");
});

test("at the session limit, a write fails with SessionLimit and has no effect", async () => {
  const [client, store] = await start();
  store.fault = ([name]) => (name === "SHERD.OPEN" ? "-SESSIONLIMIT the shard has 100000 sessions\r\n" : undefined);
  const error = await client.put("k", "v").catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(SessionLimit);
  expect(error).toMatchObject({ mayHaveHappened: false });
  expect(store.values.size).toBe(0);
  store.fault = () => undefined;
  await client.put("k", "v");
});

test("a timeout says whether the write may have taken effect", async () => {
  const [client, store] = await start();
  await client.put("k", "v");
  store.fault = () => "silent";
  const write = client.put("k", "w", { timeoutMs: 60 }).catch((thrown: unknown) => thrown);
  const read = client.get("k", { timeoutMs: 60 }).catch((thrown: unknown) => thrown);
  expect(await write).toBeInstanceOf(Timeout);
  expect([await write, await read]).toMatchObject([{ mayHaveHappened: true }, { mayHaveHappened: false }]);
});

test("without a leader, a call fails with Unavailable and quotes the node's error", async () => {
  const [client, store] = await start();
  store.fault = ([name]) => (name === "GET" ? "-CLUSTERDOWN no leader\r\n" : undefined);
  const error = await client.get("k", { timeoutMs: 1_000 }).catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(Unavailable);
  expect((error as Error).message).toContain("CLUSTERDOWN no leader");
});

test("when the probe call is abandoned, the next call becomes the probe", async () => {
  const [client, store] = await start();
  // The second reply arrives together with the third, because replies are in command order.
  const results = ["-CLUSTERDOWN no leader\r\n", "silent", "$-1\r\n$1\r\nv\r\n"];
  store.fault = ([name]) => (name === "GET" ? results.shift() : undefined);
  const controller = new AbortController();
  const first = client.get("k", { signal: controller.signal });
  await expect.poll(() => results.length).toBe(1);
  controller.abort();
  await expect(first).rejects.toMatchObject({ name: "AbortError" });
  expect(await client.get("k")).toBe("v");
});

test("an abort signal rejects the call", async () => {
  const [client, store] = await start();
  await client.put("k", "v");
  store.fault = () => "silent";
  const controller = new AbortController();
  const write = client.put("k", "w", { signal: controller.signal });
  controller.abort(new Error("enough"));
  await expect(write).rejects.toMatchObject({
    name: "AbortError",
    mayHaveHappened: true,
    cause: { message: "enough" },
  });
  await expect(client.get("k", { signal: controller.signal })).rejects.toMatchObject({ name: "AbortError" });
});

test("a signal shared by many calls gets one event listener", async () => {
  const [client] = await start();
  const warnings: Error[] = [];
  const warn = (warning: Error): unknown => warnings.push(warning);
  process.on("warning", warn);
  const { signal } = new AbortController();
  await client.getMany(
    Array.from({ length: 100 }, (_, at) => `k${at}`),
    { signal },
  );
  await Promise.all(Array.from({ length: 20 }, () => client.compareAndSet("k", null, "v", { signal })));
  process.off("warning", warn);
  expect(warnings).toEqual([]);
});

test("each key of a multi-key call has its own outcome", async () => {
  const [client, store] = await start();
  await client.putMany([
    ["a", "1"],
    ["b", "2"],
  ]);
  expect(await client.getMany(["b", "x", "a"])).toEqual(["2", null, "1"]);
  store.fault = (args) => (args.join(" ") === "GET b" ? "-WRONGTYPE it is a list\r\n" : undefined);
  const error = await client.getMany(["a", "b"]).catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(PartialFailure);
  const { errors, results } = error as PartialFailure;
  expect([[...errors.keys()], results[0]]).toEqual([[1], "1"]);
  expect(errors.get(1)).toMatchObject({ name: "Refused", reply: "WRONGTYPE it is a list" });
});

test("calls beyond the in-flight limit are queued", async () => {
  const [client] = await start();
  const sums = await Promise.all(Array.from({ length: 5_000 }, () => client.increment("n")));
  expect(sums).toEqual(Array.from({ length: 5_000 }, (_, at) => at + 1));
});

test("calls beyond the pending limit fail immediately, and waitForCapacity waits until the queue drains", async () => {
  const [client, store] = await start();
  store.fault = ([name]) => (name === "GET" ? "-CLUSTERDOWN no leader\r\n" : undefined);
  const calls = Array.from({ length: CALLS_MAX }, () => client.get("k"));
  await expect(client.get("k")).rejects.toMatchObject({ name: "Busy", mayHaveHappened: false });
  expect(client.pendingCalls).toBe(CALLS_MAX);
  store.fault = () => undefined;
  await client.waitForCapacity();
  expect(client.pendingCalls).toBeLessThanOrEqual(CALLS_MAX / 2);
  expect(new Set(await Promise.all(calls))).toEqual(new Set([null]));
});

test("close waits for replies, rejects new calls, and closes the sessions", async () => {
  const [client, store] = await start();
  const results = [client.increment("n"), client.increment("n")];
  const closed = client.close();
  await expect(client.get("n")).rejects.toMatchObject({ code: "SHERD_CLIENT_CLOSED" });
  expect(await Promise.all(results)).toEqual([1, 2]);
  await closed;
  expect(store.sessions.size).toBe(0);
});

test("destroy fails queued and in-flight calls, and opens no more connections", async () => {
  const [client, store] = await start();
  await client.put("k", "v");
  store.fault = () => "silent";
  const calls = Array.from({ length: 3_000 }, () => client.increment("n"));
  await expect.poll(() => store.commands.filter(isIncrement).length).toBeGreaterThan(0);
  const accepted = store.nodes[0]!.accepted;
  client.destroy();
  const told = await Promise.allSettled(calls);
  expect(told.every((one) => one.status === "rejected" && one.reason.code === "SHERD_CLIENT_CLOSED")).toBe(true);
  await expect.poll(() => store.nodes[0]!.open).toBe(0);
  expect(store.nodes[0]!.accepted).toBe(accepted);
});

test("hooks see each call's name, node and error", async () => {
  const seen: unknown[] = [];
  const hooks = {
    onCall: (name: string) => (end: { attempts: number; attributes: object }) => {
      seen.push([name, end.attempts, end.attributes]);
    },
  };
  const [client, store] = await start(1, { hooks });
  await client.put("k", "v");
  await expect(client.increment("k", 1, { signal: AbortSignal.abort() })).rejects.toThrow();
  const node = { "server.address": "127.0.0.1", "server.port": store.nodes[0]!.port };
  expect(seen).toEqual([
    ["SET", 1, node],
    ["INCRBY", 0, { "error.type": "AbortError" }],
  ]);
});

test("a byte order mark at the start of a value is kept", async () => {
  const [client, store] = await start();
  store.fault = ([name]) => (name === "GET" ? "$4\r\n\xef\xbb\xbfa\r\n" : undefined);
  expect(await client.get("k")).toBe("\ufeffa");
});

test("a multi-key call is not overtaken by the next call", async () => {
  const [client, store] = await start();
  await Promise.all([client.putMany([["k", "first"]]), client.put("k", "second")]);
  expect(store.values.get("k")).toBe("second");
});

test("close waits for all keys of a multi-key call", async () => {
  const [client, store] = await start();
  const entries = Array.from({ length: 4_200 }, (_, at) => [`k${at}`, "v"] as const);
  await Promise.all([client.putMany(entries), client.close()]);
  expect(store.values.size).toBe(entries.length);
});

test("close waits for both commands that remove a TTL", async () => {
  const [client, store] = await start();
  store.fault = (args) => (args.includes("PERSIST") ? ":0\r\n" : args[0] === "PTTL" ? ":-1\r\n" : undefined);
  expect(await Promise.all([client.expire("k", Number.POSITIVE_INFINITY), client.close()])).toEqual([true, undefined]);
});

test.each([
  ["NOPERM No permissions to access a key", "Denied"],
  ["ERR key is 20000 bytes long; at most 16384 are allowed", "TooLarge"],
])("a first write whose key gets %j does not turn sessions off", async (reply, name) => {
  const [client, store] = await start();
  store.fault = (args) => (args.includes("bad") ? `-${reply}\r\n` : undefined);
  const [bad, good] = [client.put("bad", "v"), client.increment("n")];
  await expect(bad).rejects.toMatchObject({ name, mayHaveHappened: false });
  await good;
  once(store, "lost after", isIncrement);
  expect(await client.increment("n")).toBe(2);
});

test("a first write fails with Denied if the password is no longer accepted", async () => {
  const store = await FakeStore.start();
  stores.push(store);
  store.fault = ([name]) => (name === "AUTH" ? "+OK\r\n" : undefined);
  const client = await connect({ addresses: store.addresses, password: "old", timeoutMs: 1_000 });
  clients.push(client);
  store.fault = ([name]) => (name === "AUTH" ? "-WRONGPASS no\r\n" : "lost before");
  await expect(client.put("k", "v")).rejects.toMatchObject({ name: "Denied", mayHaveHappened: false });
});

test("an error reply to the retry of a write does not rule out that the first attempt took effect", async () => {
  const [client, store] = await start();
  const faults = ["lost after", "-ERR unknown command 'INCRBY'\r\n"];
  store.fault = (args) => (isIncrement(args.join(" ")) ? faults.shift() : undefined);
  await expect(client.increment("n")).rejects.toMatchObject({ name: "Refused", mayHaveHappened: true });
  expect(store.values.get("n")).toBe("1");
});
