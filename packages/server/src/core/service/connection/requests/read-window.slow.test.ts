import { expect, test } from "vitest";
import { CONNECTION_OUTPUT_BYTES_MAX, LEVEL_2_VALUE_BYTES_MAX } from "../../../base/index.ts";
import { type Reply, replyBytes } from "../../../execution/commands/index.ts";
import { INFLIGHT_PER_CONNECTION_MAX } from "../command-intake.ts";
import { FakeClient } from "../testing/fake-client.ts";
import { world } from "../testing/world.ts";
import { ReadWindow } from "./read-window.ts";

const bulk = (length: number): Reply => ({ type: "bulk", bytes: new Uint8Array(length) });

/** Starts as many reads as the window allows, and returns the number in flight. */
function fill(ahead: ReadWindow, open = 0): number {
  let count = open;
  for (; ahead.mayStart && count < INFLIGHT_PER_CONNECTION_MAX; count += 1) ahead.started();
  return count;
}

test("a pipeline of small values is read at full width after four rounds", () => {
  const ahead = new ReadWindow();
  const widths: number[] = [];
  while (widths.at(-1) !== INFLIGHT_PER_CONNECTION_MAX) {
    const width = fill(ahead);
    widths.push(width);
    for (let n = 0; n < width; n += 1) ahead.completed(replyBytes(bulk(100)));
  }
  expect(widths[0]).toBe(1);
  expect(widths.length).toBeLessThanOrEqual(5);
});

test("no more large values are requested than the connection can buffer", () => {
  const ahead = new ReadWindow();
  const large = bulk(LEVEL_2_VALUE_BYTES_MAX / 2);
  let open = 0;
  for (let round = 0; round < 10; round += 1) {
    open = fill(ahead, open);
    expect(open * (LEVEL_2_VALUE_BYTES_MAX / 2)).toBeLessThanOrEqual(CONNECTION_OUTPUT_BYTES_MAX);
    ahead.completed(replyBytes(large));
    open -= 1;
  }
});

test("for a client that does not read, little more is requested than is buffered", () => {
  const { node, connections } = world();
  node.rows.set("large", { kind: 1, expiresAtMs: 0, version: 1, payload: new Uint8Array(LEVEL_2_VALUE_BYTES_MAX) });
  const client = new FakeClient(connections);
  client.slow = true;
  client.pipeline(...Array.from({ length: 100 }, () => ["GET", "large"]));
  for (let pass = 0; pass < 10; pass += 1) node.iterate();
  expect(node.executed.length).toBeLessThanOrEqual(2);
  for (let turn = 0; turn < 100; turn += 1) {
    client.catchUp();
    node.iterate();
  }
  expect(client.take()).toHaveLength(100);
  expect(node.executed).toHaveLength(100);
});

test("reads that are repeated after a retried read count as in flight", () => {
  const { node, client } = world({ manual: true });
  const large = new Uint8Array(LEVEL_2_VALUE_BYTES_MAX / 8);
  node.rows.set("large", { kind: 1, expiresAtMs: 0, version: 1, payload: large });
  const fit = Math.floor(CONNECTION_OUTPUT_BYTES_MAX / large.length);
  client.pipeline(...Array.from({ length: 10 }, () => ["GET", "large"]));
  // All reads but the first have their replies, and then the first is retried.
  for (let n = 0; n < 9; n += 1) node.answer(1);
  node.waiting[0]?.retried?.();
  for (let turn = 0; turn < 12; turn += 1) {
    node.answerAll();
    node.iterate();
  }
  expect(client.take()).toHaveLength(10);
  client.pipeline(...Array.from({ length: 100 }, () => ["GET", "large"]));
  expect(node.waiting).toHaveLength(fit);
});
