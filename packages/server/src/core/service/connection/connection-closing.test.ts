import { expect, test } from "vitest";
import { groupId } from "../../base/index.ts";
import { decodeKeyWait, encodeKeyOffer, KEY_WAIT } from "../../execution/state-machine/index.ts";
import type { Request } from "../../replication/replica/index.ts";
import { SHUTDOWN_IDLE_MS } from "./connection.ts";
import { BACKLOG_BYTES_EXEMPT } from "./state/index.ts";
import { world } from "./testing/world.ts";

const manual = { manual: true } as const;

test("a protocol error is reported in order, and then the connection is closed", () => {
  const { node, client } = world(manual);
  client.sendRaw("*2\r\n$3\r\nGET\r\n$1\r\nk\r\n*1\r\n!oops\r\n*1\r\n$4\r\nPING\r\n");
  expect(client.closed).toBe(false);
  node.answer();
  node.iterate();
  expect(client.take()).toEqual([null, "-ERR Protocol error: expected '$', got '!'"]);
  expect(client.closed).toBe(true);
});

test("after QUIT or a half-close, earlier commands get their replies before the socket closes", () => {
  const quitting = world(manual);
  quitting.client.pipeline(["GET", "k"], ["QUIT"], ["GET", "k"]);
  quitting.node.answer();
  quitting.node.iterate();
  expect(quitting.client.take()).toEqual([null, "OK"]);
  expect([quitting.client.closed, quitting.node.waiting.length]).toEqual([true, 0]);

  const half = world(manual);
  half.client.pipeline(["SET", "k", "1"], ["GET", "k"]);
  half.client.connection.onEnd();
  half.node.answer();
  half.node.iterate();
  expect(half.client.closed).toBe(false);
  half.node.answer();
  half.node.iterate();
  expect(half.client.take()).toEqual(["OK", "1"]);
  expect(half.client.closed).toBe(true);
});

test("the writes of a client that leaves without reading do not wait for the budget, so none is dropped", () => {
  const { node, client } = world(manual);
  node.writeBudgets.of(groupId(1)).limit(8);
  client.pipeline(...Array.from({ length: 100 }, () => ["INCR", "k"]));
  expect(node.waiting.length).toBeLessThanOrEqual(8);
  client.connection.onEnd();
  // The first reply makes the client's host reset the connection.
  client.connection.onClose();
  expect(node.waiting.length).toBe(100);
});

test("a half-close unblocks the client, which still gets an element that is already being popped", () => {
  const waiting = world(manual);
  waiting.client.send("BLPOP", "l", "0");
  // The first attempt finds nothing, and the node then asks the shard's leader for a notification.
  waiting.node.answer();
  waiting.client.connection.onEnd();
  waiting.node.iterate();
  expect([waiting.client.take(), waiting.client.closed]).toEqual([[null], true]);

  const taking = world();
  taking.client.ask("RPUSH", "l", "1");
  taking.node.manual = true;
  taking.client.send("BLPOP", "l", "0");
  // The probe finds the element.
  taking.node.answer();
  taking.client.connection.onEnd();
  taking.node.iterate();
  expect(taking.client.closed).toBe(false);
  taking.node.waiting[0]?.complete({ type: "array", items: [] });
  taking.node.iterate();
  expect([taking.client.take(), taking.client.closed]).toEqual([[[]], true]);
});

test("a notification for a disconnected client is passed on to the next blocked client", () => {
  const { node, client } = world(manual);
  client.send("BLPOP", "l", "0");
  node.answer();
  const [asked] = node.waiting;
  client.connection.onEnd();
  asked?.complete(encodeKeyOffer({ at: 0, countMax: 1 }));
  const passed = node.waiting.at(-1) as Request;
  expect([passed.spec, decodeKeyWait(passed.slot, passed.args).leftMs]).toEqual([KEY_WAIT, 0]);
  passed.complete({ type: "integer", value: 0 });
  // These are the poll, its cancellation and the release of its offer.
  expect(node.waiting).toHaveLength(3);
});

test("a blocked client is read, within a limit, so that its disconnect is noticed", () => {
  const { node, client } = world(manual);
  client.send("BLPOP", "l", "0");
  node.answer();
  client.send("PING");
  client.send("PING");
  expect(client.paused).toBe(false);
  client.send("ECHO", "x".repeat(BACKLOG_BYTES_EXEMPT));
  expect(client.paused).toBe(true);
});

test("a disconnected client's commands still execute, and its state is freed", () => {
  const { node, client, connections } = world(manual);
  client.pipeline(["SET", "k", "1"], ["MEMORY", "USAGE", "k"]);
  client.connection.onClose();
  expect(connections.size).toBe(0);
  node.answerAll();
  node.iterate();
  expect([node.rows.size, node.executed]).toEqual([1, ["set"]]);
  expect(client.take()).toEqual([]);
});

test("at shutdown a connection keeps serving until it is idle, and then closes", () => {
  const { node, client, after } = world(manual);
  const other = world();
  other.after(SHUTDOWN_IDLE_MS);
  other.client.connection.beginShutdown();
  expect(other.client.closed).toBe(true);
  client.pipeline(["SET", "k", "1"], ["GET", "k"]);
  client.connection.beginShutdown();
  client.send("GET", "k");
  client.sendRaw("*1\r\n$4\r\nPI");
  for (let turn = 0; turn < 3; turn += 1) {
    node.answerAll();
    node.iterate();
  }
  expect(client.take()).toEqual(["OK", "1", "1"]);
  expect(client.closed).toBe(false);
  client.sendRaw("NG\r\n");
  expect(client.take()).toEqual(["PONG"]);
  // A command sent right after the reply would be lost.
  after(SHUTDOWN_IDLE_MS - 1);
  expect(client.ask("PING")).toBe("PONG");
  after(SHUTDOWN_IDLE_MS - 1);
  expect(client.closed).toBe(false);
  after(1);
  expect(client.closed).toBe(true);
});

test("after the shutdown deadline a connection replies to what has arrived, and discards further input", () => {
  const { node, client } = world(manual);
  // After READONLY a read is not logged, so it waits for the write.
  client.ask("READONLY");
  client.pipeline(["SET", "k", "1"], ["GET", "k"], ["PING"]);
  // Input that cannot be processed yet stays in the kernel's buffers.
  client.send("GET", "k");
  expect(client.paused).toBe(true);
  client.connection.beginShutdown();
  client.connection.onShutdownDeadline();
  client.send("SET", "k", "2");
  for (let turn = 0; turn < 3; turn += 1) {
    node.answerAll();
    node.iterate();
  }
  expect(client.take()).toEqual(["OK", "1", "PONG", "1"]);
  expect(client.closed).toBe(true);
  expect(client.paused).toBe(false);
  expect([...(node.rows.get("k")?.payload ?? [])]).toEqual([...Buffer.from("1")]);
});
