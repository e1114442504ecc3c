import { expect, test } from "vitest";
import type { FakeClient } from "./testing/fake-client.ts";
import { type World, world } from "./testing/world.ts";

const VALUE = "0123456789".repeat(1_000);

/** A node for which VALUE is large, and takes ten pieces. */
function begin(): World {
  const begun = world();
  Object.assign(begun.node.replyLimits, { largeBytes: 5_000, pieceBytes: 1_000 });
  begun.client.ask("SET", "k", VALUE);
  return begun;
}

/** Lets a slow client read until it gets nothing more. */
function readAll({ node }: World, client: FakeClient): void {
  while (client.pendingBytes > 0) {
    client.catchUp();
    node.iterate();
  }
}

test("a large reply is sent as fast as its client reads, and later output follows it", () => {
  const begun = begin();
  const client = begun.another();
  client.ask("HELLO", "3");
  client.ask("SUBSCRIBE", "news");
  client.slow = true;
  client.pipeline(["ECHO", "before"], ["GET", "k"], ["GET", "k"], ["ECHO", "after"]);
  begun.iterate(0);
  begun.client.ask("PUBLISH", "news", "hello");
  for (let iterations = 0; iterations < 20; iterations += 1) begun.iterate(0);
  expect(client.pendingBytes).toBeLessThan(2_100);
  expect(begun.node.admission.replies.bytes).toBeGreaterThan(VALUE.length);
  readAll(begun, client);
  expect(client.take()).toEqual(["before", VALUE, [">", "message", "news", "hello"], VALUE, "after"]);
  expect(begun.node.admission.replies.bytes).toBe(0);
});

test("a connection that its client has half-closed stays open until the large reply is sent", () => {
  const begun = begin();
  const client = begun.another();
  client.slow = true;
  client.send("GETDEL", "k");
  client.connection.onEnd();
  begun.iterate(0);
  expect(client.closed).toBe(false);
  readAll(begun, client);
  expect([client.take(), client.closed]).toEqual([[VALUE], true]);
});

test("a client that stalls for a minute is closed and its memory is freed, but a slow one is not", () => {
  const begun = begin();
  const [stalled, slow] = [begun.another(), begun.another()];
  for (const client of [stalled, slow]) {
    client.slow = true;
    client.send("GET", "k");
  }
  for (let seconds = 1; seconds <= 70; seconds += 1) {
    if (seconds === 40) slow.catchUp();
    if (seconds === 55) expect(stalled.destroyed).toBe(false);
    begun.after(1_000);
  }
  expect([stalled.destroyed, slow.destroyed]).toEqual([true, false]);
  readAll(begun, slow);
  expect(slow.take()).toEqual([VALUE]);
  expect(begun.node.admission.replies.bytes).toBe(0);
});
