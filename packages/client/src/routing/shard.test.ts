import { afterEach, expect, test } from "vitest";
import { type Client, connect } from "../index.ts";
import { type FakeConnection, type FakeHandler, FakeServer, integer, slotsReply } from "../testing/fake-server.ts";

const servers: FakeServer[] = [];
let client: Client | undefined;

afterEach(async () => {
  client?.destroy();
  await Promise.all(servers.splice(0).map((server) => server.stop()));
});

async function serve(handler: FakeHandler): Promise<FakeServer> {
  const server = await FakeServer.start(handler);
  servers.push(server);
  return server;
}

test("a late reply to an attempt from before a shard split does not block other calls", async () => {
  let slow: FakeConnection | undefined;
  const former = await serve(([name], connection) => {
    if (name === "SHERD.OPEN") return integer(1);
    slow = connection;
    return undefined;
  });
  let tries = 0;
  let triesSinceSplit = 0;
  let split = false;
  let last: FakeConnection | undefined;
  const next = await serve(([name], connection) => {
    if (name === "CLUSTER") {
      split = tries > 0;
      if (split) return slotsReply([0, 8_191, next.port], [8_192, 16_383, next.port]);
      return slotsReply([0, 16_383, slow === undefined ? former.port : next.port]);
    }
    if (name === "SHERD.OPEN") return integer(1);
    tries += 1;
    if (split) triesSinceSplit += 1;
    // The first attempt may have been sent before the client had the new slot map.
    if (triesSinceSplit < 2) return "-TRYAGAIN the shard is being split\r\n";
    if (triesSinceSplit > 2) return integer(2);
    last = connection;
    slow?.send(integer(1));
    return undefined;
  });
  client = await connect({ addresses: [`127.0.0.1:${next.port}`, `127.0.0.1:${former.port}`], timeoutMs: 3_000 });
  expect(await client.increment("n")).toBe(1);
  last?.send(integer(1));
  expect(await client.increment("n")).toBe(2);
});

test("a write that waits for its retry may have happened when the client is destroyed", async () => {
  let writes = 0;
  const server: FakeServer = await serve(([name]) => {
    if (name === "CLUSTER") return slotsReply([0, 16_383, server.port]);
    if (name === "SHERD.OPEN") return integer(1);
    writes += 1;
    if (writes <= 2) return "-INDETERMINATE the leader has changed\r\n";
    // This is the retry of the first write, and the second write is queued behind it.
    client?.destroy();
    return undefined;
  });
  client = await connect({ addresses: [`127.0.0.1:${server.port}`] });
  const results = await Promise.allSettled([client.increment("a"), client.increment("b")]);
  const failed = { status: "rejected", reason: { code: "SHERD_CLIENT_CLOSED", outcome: "unknown" } };
  expect(results).toMatchObject([failed, failed]);
});

test("SESSIONUNKNOWN makes the client fetch the slot map, because the shard may have been split", async () => {
  let fetches = 0;
  const server: FakeServer = await serve(([name]) => {
    if (name === "CLUSTER") {
      fetches += 1;
      return slotsReply([0, 16_383, server.port]);
    }
    return name === "SHERD.ONCE" && fetches < 2 ? "-SESSIONUNKNOWN not open here\r\n" : integer(1);
  });
  client = await connect({ addresses: [`127.0.0.1:${server.port}`], timeoutMs: 2_000 });
  expect(await client.increment("n")).toBe(1);
});

test.each([
  ["bulk string", `$20000\r\n${"j".repeat(20_000)}\r\n`],
  ["simple string", `+${"j".repeat(20_000)}\r\n`],
  ["map", `%1\r\n+stream\r\n$20000\r\n${"j".repeat(20_000)}\r\n`],
])("a large %s is acknowledged although no write follows, and a small reply is not", async (_type, large) => {
  const numbered: string[][] = [];
  const server: FakeServer = await serve(([name = "", ...args]) => {
    if (name === "CLUSTER") return slotsReply([0, 16_383, server.port]);
    if (name === "SHERD.OPEN") return integer(7);
    if (name === "COMMAND") return "*1\r\n*6\r\n$4\r\nlpop\r\n:-2\r\n*1\r\n+write\r\n:1\r\n:1\r\n:1\r\n";
    if (name === "SHERD.ONCE" || name === "SHERD.CANCELSLOT") numbered.push([name, ...args]);
    return args.includes("large") ? large : integer(1);
  });
  client = await connect({ addresses: [`127.0.0.1:${server.port}`] });
  await client.increment("small");
  await client.command(["LPOP", "large"]);
  await expect.poll(() => numbered.length).toBe(3);
  const next = String(Number(numbered[1]?.[2]) + 1);
  expect(numbered[2]).toEqual(["SHERD.CANCELSLOT", expect.any(String), "7", next]);
  await client.increment("small");
  expect(numbered[3]?.slice(1, 4)).toEqual(["7", String(Number(next) + 1), String(Number(next) + 1)]);
});
