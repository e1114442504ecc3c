import fc from "fast-check";
import { expect, test } from "vitest";
import { CONNECTION_OUTPUT_BYTES_MAX, LEVEL_2_VALUE_BYTES_MAX } from "../../base/index.ts";
import { INFLIGHT_PER_CONNECTION_MAX, INFLIGHT_PER_NODE_MAX } from "./command-intake.ts";
import { CONNECTION_OUTPUT_BYTES_PAUSE } from "./requests/reply-queue.ts";
import { COMMANDS_PER_CLOCK_CHECK } from "./state/index.ts";
import { type Shown } from "./testing/fake-client.ts";
import type { FakeNode } from "./testing/fake-node.ts";
import { world } from "./testing/world.ts";

const manual = { manual: true } as const;

test("at the limit of commands in flight, the client is paused instead of buffered", () => {
  const { node, client } = world(manual);
  const batch = Array.from({ length: INFLIGHT_PER_CONNECTION_MAX + 10 }, () => ["GET", "k"]);
  client.pipeline(...batch);
  expect(node.waiting).toHaveLength(INFLIGHT_PER_CONNECTION_MAX);
  expect(client.paused).toBe(false);
  client.pipeline(["GET", "k"]);
  expect(client.paused).toBe(true);
  node.answerAll();
  node.iterate();
  expect(client.paused).toBe(false);
  expect(node.waiting).toHaveLength(11);
  node.answerAll();
  node.iterate();
  expect(client.take()).toHaveLength(INFLIGHT_PER_CONNECTION_MAX + 11);
});

test("a client's share of commands in flight shrinks as the node fills up, but never below one", () => {
  const { node, client, another } = world(manual);
  const batch = Array.from({ length: INFLIGHT_PER_CONNECTION_MAX }, () => ["GET", "k"]);
  const clients = [client, ...Array.from({ length: 9 }, () => another())];
  for (const one of clients) one.pipeline(...batch);
  expect(node.waiting.length).toBeLessThan(INFLIGHT_PER_NODE_MAX + clients.length);
  // The last client gets few commands, but is not starved.
  const before = node.waiting.length;
  another().pipeline(...batch);
  expect(node.waiting.length).toBeGreaterThan(before);
  while (node.waiting.length > 0) {
    node.answerAll();
    node.iterate();
  }
  for (const one of clients) expect(one.take()).toHaveLength(INFLIGHT_PER_CONNECTION_MAX);
});

test("the commands of a client that does not read its replies wait until it does", () => {
  const { node, client } = world();
  client.ask("SET", "k", new Uint8Array(CONNECTION_OUTPUT_BYTES_PAUSE / 4));
  client.slow = true;
  client.pipeline(...Array.from({ length: 32 }, () => ["GET", "k"]));
  const before = node.executed.length;
  expect(before).toBeLessThan(12);
  client.send("GET", "k");
  expect(node.executed).toHaveLength(before);
  client.slow = false;
  client.catchUp();
  expect(client.paused).toBe(false);
  expect(client.take()).toHaveLength(33);
  expect(client.destroyed).toBe(false);
});

/** Rows of the largest value, named by what they are filled with. */
function largeRows(node: FakeNode, count: number): string[] {
  const names = Array.from({ length: count }, (_, n) => String.fromCharCode(97 + n));
  for (const name of names) {
    node.rows.set(name, { kind: 1, expiresAtMs: 0, version: 1, payload: Buffer.alloc(LEVEL_2_VALUE_BYTES_MAX, name) });
  }
  return names;
}

const firstCharacters = (replies: Shown[]): string => replies.map((reply) => ((reply ?? "nil") as string)[0]).join("");

test("a pipeline of large reads is buffered within bounds, and repeated as the client reads", () => {
  const { node, client } = world(manual);
  const names = largeRows(node, 10);
  client.slow = true;
  client.pipeline(...names.map((name) => ["GET", name]), ["SET", "a", "new"], ["GET", "a"]);
  let highest = 0;
  for (let turn = 0; turn < 20; turn += 1) {
    // A write that came after the reads may not overtake those that are read again.
    if (node.waiting.some(({ spec }) => spec.name === "set")) expect(node.waiting).toHaveLength(1);
    node.answerAll();
    node.iterate();
    highest = Math.max(highest, client.pendingBytes);
    client.catchUp();
  }
  expect(highest).toBeGreaterThan(LEVEL_2_VALUE_BYTES_MAX);
  expect(highest).toBeLessThanOrEqual(CONNECTION_OUTPUT_BYTES_MAX + 1024);
  expect(firstCharacters(client.take())).toBe("abcdefghijOn");
  expect(node.executed.filter((name) => name === "get").length).toBeLessThan(3 * names.length);
});

test("replies that wait for an older one count as well", () => {
  const { node, client } = world(manual);
  const names = largeRows(node, 5);
  client.pipeline(["GET", "first"], ...names.map((name) => ["GET", name]));
  while (node.waiting.length > 1) node.answer(1);
  node.iterate();
  expect(node.waiting).toHaveLength(1);
  for (let turn = 0; turn < 10; turn += 1) {
    node.answerAll();
    node.iterate();
  }
  expect(firstCharacters(client.take())).toBe("nabcde");
});

test("replies of local commands are counted only while they wait for an earlier reply", () => {
  const { node, client } = world(manual);
  client.pipeline(["GET", "k"], ["NO-SUCH-COMMAND"], ["MULTI"], ["GET", "k"]);
  expect(client.connection.usage.waitingBytes).toBeGreaterThan(0);
  node.answerAll();
  node.iterate();
  expect(client.take()).toHaveLength(4);
  expect(client.connection.usage.waitingBytes).toBe(0);
});

test("the oldest reply is never dropped because of the replies that wait for it", () => {
  const { node, client } = world(manual);
  const names = largeRows(node, 3);
  client.pipeline(...names.map((name) => ["GET", name]));
  node.answer(2);
  node.answer(1);
  node.answer(0);
  node.iterate();
  expect(firstCharacters(client.take())).toBe("abc");
});

test("postponed reads are repeated in order as the client reads the earlier replies", () => {
  const { node, client } = world(manual);
  const names = largeRows(node, 6);
  client.pipeline(...names.map((name) => ["GET", name]), ["SET", "a", "new"]);
  for (let postponed = 5; postponed >= 1; postponed -= 1) node.postpone(postponed, LEVEL_2_VALUE_BYTES_MAX);
  expect(node.waiting).toHaveLength(1);
  node.iterate();
  expect(node.waiting).toHaveLength(1);
  let highest = 0;
  for (let turn = 0; turn < 10; turn += 1) {
    node.answerAll();
    node.iterate();
    highest = Math.max(highest, node.waiting.length);
  }
  expect(highest).toBeLessThanOrEqual(2);
  expect(firstCharacters(client.take())).toBe("abcdefO");
});

test("the oldest postponed read is repeated, even if its client has disconnected", () => {
  const { node, client } = world(manual);
  largeRows(node, 1);
  client.pipeline(["GET", "a"]);
  node.postpone(0, LEVEL_2_VALUE_BYTES_MAX);
  node.iterate();
  expect(node.waiting).toHaveLength(1);
  client.connection.onClose();
  node.postpone(0, LEVEL_2_VALUE_BYTES_MAX);
  node.iterate();
  expect(node.waiting).toEqual([]);
});

test("however large the values and however slowly they are read, all replies come, in order", () => {
  const sizes = fc.array(fc.constantFrom(1, 100_000, CONNECTION_OUTPUT_BYTES_PAUSE, LEVEL_2_VALUE_BYTES_MAX), {
    maxLength: 12,
  });
  fc.assert(
    fc.property(sizes, fc.array(fc.boolean(), { maxLength: 40 }), (lengths, choices) => {
      const { node, client } = world(manual);
      for (const [n, length] of lengths.entries()) {
        node.rows.set(`k${n}`, { kind: 1, expiresAtMs: 0, version: 1, payload: new Uint8Array(length) });
      }
      client.slow = true;
      if (lengths.length > 0) client.pipeline(...lengths.map((_, n) => ["GET", `k${n}`]));
      for (let turn = 0; turn < 60; turn += 1) {
        if (choices[turn] ?? true) node.answerAll();
        else if (node.waiting.length > 0) node.answer(node.waiting.length - 1);
        node.iterate();
        if (choices[turn + 1] ?? true) client.catchUp();
        expect(client.pendingBytes).toBeLessThanOrEqual(CONNECTION_OUTPUT_BYTES_MAX * 2);
      }
      expect(client.take().map((reply) => (reply as string).length)).toEqual(lengths);
    }),
    { numRuns: 20 },
  );
});

test("a million cheap commands are time-sliced, so other clients get replies in between", () => {
  let nowMs = 0;
  // The clock advances a lot each time it is read.
  const { node, client, another } = world({}, { uptimeMs: () => (nowMs += 11) });
  client.pipeline(...Array.from({ length: 10 * COMMANDS_PER_CLOCK_CHECK }, () => ["PING"]));
  const first = client.take().length;
  expect(first).toBeGreaterThan(0);
  expect(first).toBeLessThan(4 * COMMANDS_PER_CLOCK_CHECK);
  const other = another();
  other.send("PING");
  expect(other.take()).toHaveLength(1);
  let all = first;
  for (let passes = 0; passes < 20; passes += 1) {
    node.iterate();
    all += client.take().length;
  }
  expect(all).toBe(10 * COMMANDS_PER_CLOCK_CHECK);
});
