import { encodeCommand } from "@sherd/client/protocol";
import fc from "fast-check";
import { expect, test } from "vitest";
import { LARGE_MEMORY_BUDGET, TICK_MS } from "../../base/index.ts";
import { CONNECTION_OUTPUT_BYTES_PAUSE } from "./requests/index.ts";
import { BACKLOG_BYTES_EXEMPT, BACKLOG_BYTES_MAX, STALL_MS_MAX } from "./state/index.ts";
import { BACKLOG_BYTES_PER_SECOND } from "./state/input-backlog.ts";
import type { FakeClient } from "./testing/fake-client.ts";
import { infoOf, type World, world } from "./testing/world.ts";

const MIB = 1024 * 1024;
/** One command of exactly 64 KiB. The backlog does not copy such chunks, so a gigabyte of them takes no memory. */
const CHUNK = encodeCommand(["ECHO", new Uint8Array(64 * 1024 - 24)]);
const withInputMib = (mib: number) => ({ budget: { ...LARGE_MEMORY_BUDGET, inputBytes: mib * MIB } });
const LARGE_MACHINE = withInputMib(2_048);

/** Leaves more replies unread than the node tolerates. */
function stall(client: FakeClient): void {
  client.slow = true;
  client.ask("ECHO", new Uint8Array(CONNECTION_OUTPUT_BYTES_PAUSE));
}

/** The clients send as fast as the node reads, for this time. */
function flood({ after, node }: World, clients: readonly FakeClient[], forMs: number): void {
  for (let ms = 0; ms < forMs; ms += TICK_MS) {
    for (const client of clients) while (!client.paused && !client.destroyed) client.connection.onData(CHUNK);
    after(TICK_MS);
    node.iterate();
  }
}

const buffered = (client: FakeClient): number => client.connection.backlog.bytes;

test("a pipeline that is written completely before it is read gets its replies in order, however it is chunked", () => {
  const cuts = fc.array(fc.constantFrom(1, 7, 1_000, 65_535, 65_536, 70_000), { minLength: 1, maxLength: 8 });
  const values = Array.from({ length: 40 }, (_, n) => `${n}`.repeat(n % 3 === 0 ? 20_000 : 1));
  const commands = values.flatMap((value) => [["MULTI"], ["SET", "k", value], ["EXEC"], ["GET", "k"]]);
  const input = Uint8Array.from(Buffer.concat(commands.map((command) => encodeCommand(command))));
  fc.assert(
    fc.property(cuts, fc.boolean(), (sizes, redirect) => {
      const { node, another, after, connections } = world();
      const client = another(redirect);
      stall(client);
      for (let at = 0, n = 0; at < input.length; n += 1) {
        for (let ticks = 0; client.paused && ticks < 3; ticks += 1) {
          after(TICK_MS);
          node.iterate();
        }
        expect(client.paused).toBe(false);
        const size = n < 100 ? (sizes[n % sizes.length] as number) : 50_000;
        client.connection.onData(input.slice(at, at + size));
        at += size;
      }
      client.connection.onEnd();
      client.slow = false;
      client.catchUp();
      expect(client.take()).toEqual(values.flatMap((value) => ["OK", "QUEUED", ["OK"], value]));
      expect([client.closed, connections.backlogs.bytes, connections.backlogs.stalled.size]).toEqual([true, 0, 0]);
    }),
    { numRuns: 20 },
  );
});

test("a client that reads slowly keeps a small backlog, however long it sends", () => {
  const it = world({}, LARGE_MACHINE);
  stall(it.client);
  for (let reads = 0; reads < 60; reads += 1) {
    flood(it, [it.client], 4 * TICK_MS);
    expect(buffered(it.client)).toBeLessThan((BACKLOG_BYTES_PER_SECOND * 4 * TICK_MS) / 1000);
    it.client.catchUp();
    it.client.take();
  }
  expect(it.client.destroyed).toBe(false);
});

test("a client that waits for the node, or for the end of CLIENT PAUSE, gets backpressure and stays connected", () => {
  const it = world({ manual: true });
  const [paused, operator] = [it.another(), it.another()];
  it.client.send("SET", "k", "v");
  flood(it, [it.client], 1_000);
  expect(operator.ask("CLIENT", "PAUSE", `${10 * STALL_MS_MAX}`)).toBe("OK");
  flood(it, [it.client, paused], 2 * STALL_MS_MAX);
  for (const client of [it.client, paused]) expect([buffered(client), client.destroyed]).toEqual([CHUNK.length, false]);
  operator.ask("CLIENT", "UNPAUSE");
  it.node.iterate();
  expect([paused.take().length, paused.paused]).toEqual([2, false]);
});

test("a client that never reads is closed at its limit, and the log says why", () => {
  const it = world({}, LARGE_MACHINE);
  stall(it.client);
  flood(it, [it.client], STALL_MS_MAX);
  expect([buffered(it.client), it.client.destroyed]).toEqual([BACKLOG_BYTES_MAX + CHUNK.length, false]);
  expect(it.another().ask("CLIENT", "LIST")).toContain(` qbuf=${BACKLOG_BYTES_MAX + CHUNK.length} `);
  flood(it, [it.client], TICK_MS);
  expect(it.client.destroyed).toBe(true);
  expect(it.node.warnings).toMatchObject([
    { message: expect.stringMatching(/does not read its replies.*one client/), limitBytes: BACKLOG_BYTES_MAX },
  ]);
  expect(infoOf(it.another().ask("INFO"))).toMatchObject({
    input_backlog_bytes: "0",
    client_query_buffer_limit_disconnections: "1",
  });
});

test("when the node's buffer is full, the client with the largest backlog is closed and the others are read again", () => {
  const it = world({ manual: true }, withInputMib(256));
  const [late, worker] = [it.another(), it.another()];
  worker.send("BLPOP", "l", "0");
  worker.send("PING");
  for (const client of [it.client, late]) stall(client);
  flood(it, [it.client], 3_000);
  flood(it, [it.client, late], STALL_MS_MAX - 3_000);
  expect([it.connections.backlogs.bytes, late.paused]).toEqual([256 * MIB + CHUNK.length, true]);
  flood(it, [], 2 * TICK_MS);
  expect([it.client.destroyed, late.destroyed, late.paused, worker.destroyed]).toEqual([true, false, false, false]);
  expect(it.node.warnings).toMatchObject([{ message: expect.stringContaining("all clients together") }]);
});

test("an unauthenticated client gets only a small backlog", () => {
  const it = world();
  stall(it.client);
  it.client.connection.user = undefined;
  flood(it, [it.client], STALL_MS_MAX);
  expect(buffered(it.client)).toBe(BACKLOG_BYTES_EXEMPT + CHUNK.length);
  flood(it, [it.client], TICK_MS);
  expect(it.node.warnings).toMatchObject([{ message: expect.stringContaining("an unauthenticated client") }]);
  expect(it.client.destroyed).toBe(true);
});

test("a blocked client can finish writing its pipeline, and its departure is noticed", () => {
  const it = world({ manual: true });
  it.client.send("BLPOP", "l", "0");
  it.node.answer();
  flood(it, [it.client], 3 * TICK_MS);
  expect([buffered(it.client) > MIB, it.client.paused]).toEqual([true, false]);
  const echoes = buffered(it.client) / CHUNK.length;
  it.client.connection.onEnd();
  it.node.iterate();
  expect([it.client.take().length, it.client.closed]).toEqual([1 + echoes, true]);
});

test("a client that is being closed is read, so that it gets to its last replies", () => {
  const it = world({ manual: true });
  it.client.send("GET", "k");
  flood(it, [it.client], TICK_MS);
  it.client.connection.revokeAccess();
  it.node.iterate();
  expect([it.client.paused, it.client.closed, buffered(it.client)]).toEqual([false, false, 0]);
});
