import { expect, test, vi } from "vitest";
import type { ChangeListener } from "../../node/index.ts";
import type { FakeClient } from "../connection/testing/fake-client.ts";
import { infoOf, type World, world } from "../connection/testing/world.ts";

const invalidation = (...keys: string[]): unknown => [">", "invalidate", keys];
const FLUSH = [">", "invalidate", null];

function tracking(options = ""): World & { readonly feed: ChangeListener; change(...keys: string[]): unknown[] } {
  const made = world();
  made.client.ask("HELLO", "3");
  expect(made.client.ask(...`CLIENT TRACKING ON ${options}`.trim().split(" "))).toBe("OK");
  const feed = made.node.keyChanges.listener as ChangeListener;
  const change = (...keys: string[]): unknown[] => {
    feed.changed(keys.map((key) => [key, 0]));
    made.pass(0);
    return made.client.take();
  };
  return { ...made, feed, change };
}

function run(client: FakeClient, lines: string): unknown[] {
  client.pipeline(...lines.split("; ").map((line) => line.split(" ")));
  return client.take();
}

test("a key that was read is invalidated once, and a key that was only written is not", () => {
  const { client, change } = tracking();
  run(client, "GET a; SET b 1; MULTI; GET {t}c; SET {t}d 1; EXEC");
  expect(change("a", "b", "{t}c", "{t}d")).toEqual([invalidation("a"), invalidation("{t}c")]);
  expect(change("a", "{t}c")).toEqual([]);
});

test("CLIENT CACHING concerns the next command or transaction", () => {
  const optIn = tracking("OPTIN");
  run(
    optIn.client,
    "GET a; CLIENT CACHING YES; GET b; GET c; CLIENT CACHING YES; MULTI; GET {t}d; GET {t}e; EXEC; GET f",
  );
  expect(optIn.change("a", "b", "c", "{t}d", "{t}e", "f")).toEqual(
    ["b", "{t}d", "{t}e"].map((key) => invalidation(key)),
  );
  const optOut = tracking("OPTOUT");
  run(optOut.client, "GET a; CLIENT CACHING NO; GET b; GET c");
  expect(optOut.change("a", "b", "c")).toEqual([invalidation("a"), invalidation("c")]);
});

test("BCAST reports all keys with a prefix together, without a read", () => {
  const { client, change } = tracking("BCAST PREFIX user: PREFIX x");
  expect(change("user:1", "other", "x", "user")).toEqual([invalidation("user:1", "x")]);
  expect(client.ask("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "user:1")).toMatch(/overlaps with an existing/);
  expect(client.ask("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", "y".repeat(1_025))).toMatch(/shorter prefixes/);
});

test("a change that overtakes the reply of a read is reported after that reply", () => {
  const { client, node, change, pass } = tracking();
  node.manual = true;
  client.send("GET", "a");
  expect(change("a")).toEqual([]);
  node.answerAll();
  pass(0);
  expect(client.take()).toEqual([null, invalidation("a")]);
});

test("with BCAST and NOLOOP, another client's change that overtakes the reply of a write is reported after it", () => {
  const { client, node, feed, change, pass } = tracking("BCAST NOLOOP");
  const execute = vi.spyOn(node, "execute");
  node.manual = true;
  client.send("MSET", "{t}a", "1", "{t}b", "1");
  const chain = execute.mock.calls[0]?.[0].chain as number;
  feed.changed(["{t}a", "{t}b"].map((key) => [key, chain]));
  expect(change("{t}a")).toEqual([invalidation("{t}a")]);
  node.answerAll();
  pass(0);
  expect(client.take()).toEqual(["OK", invalidation("{t}a")]);
});

test("lost changes flush the clients that have keys, and a key without a known leader cannot be cached", () => {
  const { client, node, feed, change } = tracking();
  feed.lost();
  expect(change()).toEqual([]);
  client.ask("GET", "a");
  node.keyChanges.coversAll = false;
  feed.lost();
  expect(change("a")).toEqual([FLUSH]);
  expect(run(client, "GET a")).toEqual([null, invalidation("a")]);
});

test("a full table invalidates its oldest key, and a client that leaves takes its keys along", () => {
  const { client, another } = tracking();
  const operator = another();
  operator.ask("CONFIG", "SET", "tracking-table-max-keys", "2");
  expect(run(client, "GET a; GET b; GET c")).toEqual([null, null, null, invalidation("a")]);
  expect(infoOf(operator.ask("INFO"))).toMatchObject({ tracking_clients: "1", tracking_total_keys: "2" });
  client.close();
  expect(infoOf(operator.ask("INFO"))).toMatchObject({ tracking_clients: "0", tracking_total_items: "0" });
});

test("REDIRECT sends messages to a RESP2 subscriber, and reports when that has gone", () => {
  const { client, another, change } = tracking();
  const listener = another();
  const id = listener.ask("CLIENT", "ID") as number;
  listener.ask("SUBSCRIBE", "__redis__:invalidate");
  run(client, `CLIENT TRACKING ON REDIRECT ${id}; GET a; GET b`);
  expect(change("a")).toEqual([]);
  expect(listener.take()).toEqual([["message", "__redis__:invalidate", ["a"]]]);
  listener.close();
  expect(change("b")).toEqual([[">", "tracking-redir-broken", id]]);
  expect(client.ask("CLIENT", "TRACKINGINFO")).toEqual({
    flags: ["on", "broken_redirect"],
    redirect: id,
    prefixes: [],
  });
});

test("a tracked read goes to the leader, even after READONLY", () => {
  const { client, node } = tracking("OPTIN");
  const execute = vi.spyOn(node, "execute");
  run(client, "READONLY; GET a; CLIENT CACHING YES; GET a");
  expect(execute.mock.calls.flat().map(({ stale }) => stale)).toEqual([true, false]);
});

test("a client that does not read its invalidations is disconnected", () => {
  const { client, change } = tracking("BCAST");
  client.slow = true;
  client.pendingBytes = 32 * 1024 * 1024;
  change("a");
  expect(client.destroyed).toBe(true);
});
