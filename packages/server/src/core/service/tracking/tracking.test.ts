import { describe, expect, test, vi } from "vitest";
import { latin1Bytes } from "../../base/index.ts";
import { INDETERMINATE, OK, type Reply, ScriptCalls, withScriptCalls } from "../../execution/commands/index.ts";
import { NO_WRITER } from "../../execution/state-machine/index.ts";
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
    feed.changed(keys.map((key) => [key, NO_WRITER]));
    made.iterate(0);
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
  const { client, node, change, iterate } = tracking();
  node.manual = true;
  client.send("GET", "a");
  expect(change("a")).toEqual([]);
  node.answerAll();
  iterate(0);
  expect(client.take()).toEqual([null, invalidation("a")]);
});

describe.each(["NOLOOP", "BCAST NOLOOP"])("with %s", (options) => {
  /** The write stays in flight until `answer` is called. */
  function writing(line: string) {
    const made = tracking(options);
    const { client, node, feed, iterate } = made;
    const execute = vi.spyOn(node, "execute").mockImplementation(() => {});
    client.send(...line.split(" "));
    const [request] = execute.mock.calls[0]!;
    const taken = (): unknown[] => {
      iterate(0);
      return client.take();
    };
    const changeOwn = (...keys: string[]): unknown[] => {
      feed.changed(keys.map((key) => [key, request.writer ?? NO_WRITER]));
      return taken();
    };
    const answer = (reply: Reply): unknown[] => {
      request.complete(reply);
      return taken();
    };
    return { ...made, changeOwn, answer };
  }

  test("a client may cache what it has written, and is told only of other clients' changes", () => {
    const { feed, change, changeOwn, answer } = writing("MSET {t}a 1 {t}b 1");
    expect([changeOwn("{t}a"), answer(OK), changeOwn("{t}b")]).toEqual([[], ["OK"], []]);
    feed.changed([["{t}a", "another 1"]]);
    expect(change("{t}b")).toEqual([invalidation("{t}a"), invalidation("{t}b")]);
  });

  test("another client's change that overtakes the reply of a write is reported after it", () => {
    const { change, changeOwn, answer } = writing("MSET {t}a 1 {t}b 1 {t}c 1");
    changeOwn("{t}a", "{t}b", "{t}c");
    change("{t}a", "{t}c");
    changeOwn("{t}c");
    expect(answer(OK)).toEqual(["OK", invalidation("{t}a", "{t}c")]);
  });

  test("a write that fails is reported, whether it takes effect before its error or after it", () => {
    const { client, node, changeOwn, answer } = writing("SET a 1");
    expect(changeOwn("a")).toEqual([]);
    expect(answer(INDETERMINATE)).toEqual([expect.stringContaining("INDETERMINATE"), invalidation("a")]);
    vi.mocked(node.execute).mockRestore();
    client.ask("GET", "a");
    expect(changeOwn("a")).toEqual([invalidation("a")]);
  });

  test("the keys that a script writes are reported after its reply", () => {
    const { changeOwn, answer } = writing("EVAL script 0");
    const calls = new ScriptCalls();
    calls.called(0, ["mset", "early", "1", "late", "1"].map(latin1Bytes));
    changeOwn("early");
    expect(answer(withScriptCalls(OK, calls))).toEqual(["OK", invalidation("early")]);
    expect(changeOwn("late")).toEqual([invalidation("late")]);
  });
});

test("lost changes invalidate the whole cache of clients that have keys, and a key without a known leader cannot be cached", () => {
  const { client, node, feed, change } = tracking();
  feed.lost();
  expect(change()).toEqual([]);
  run(client, "CLIENT SETINFO lib-name redis-py; GET a");
  node.keyChanges.coversAll = false;
  feed.lost();
  expect(change("a")).toEqual([FLUSH]);
  expect(run(client, "GET a")).toEqual([null, invalidation("a")]);
});

test.each(["lost", "allChanged"] as const)(
  "Lettuce ignores a full invalidation, so it also gets its keys after %s",
  (event) => {
    const { client, feed, change } = tracking();
    const long = "b".repeat(1_000);
    run(client, `CLIENT SETINFO lib-name Lettuce(spring-data-redis); GET a; GET ${long}`);
    feed[event]();
    expect(change("a")).toEqual([FLUSH, invalidation("a", long)]);
  },
);

test.each([
  ["node-redis", "CLIENT SETINFO lib-name node-redis; "],
  ["a client without a library name", ""],
])("%s gets the names of its keys instead of a full invalidation when changes may have been missed", (_, greeting) => {
  const { client, feed, change } = tracking();
  run(client, `${greeting}GET a; GET b`);
  feed.lost();
  expect(change("a")).toEqual([invalidation("a", "b")]);
});

test("a BCAST client without a library name gets a full invalidation, because its keys are not known", () => {
  const { feed, change } = tracking("BCAST");
  feed.lost();
  expect(change()).toEqual([FLUSH]);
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
  expect(execute.mock.calls.flat().map(({ allowStale }) => allowStale)).toEqual([true, false]);
});

test.each([
  ["READONLY; WATCH a; CLIENT CACHING NO; GET a; UNWATCH; CLIENT CACHING NO; GET a", [false, false, true]],
  ["CLIENT TRACKING OFF; WATCH a; READONLY; GET a; UNWATCH; GET a", [false, false, true]],
  ["CLIENT TRACKING OFF; READONLY; WATCH a; GET a", [true, true]],
])("a read is not older than the versions that WATCH has read: %s", (commands, allowsStale) => {
  const { client, node } = tracking("OPTOUT");
  const execute = vi.spyOn(node, "execute");
  run(client, commands);
  expect(execute.mock.calls.flat().map(({ allowStale }) => allowStale)).toEqual(allowsStale);
});

test("a client that does not read its invalidations is disconnected", () => {
  const { client, change } = tracking("BCAST");
  client.slow = true;
  client.pendingBytes = 32 * 1024 * 1024;
  change("a");
  expect(client.destroyed).toBe(true);
});

test.each([
  { isProxied: true, resp: "2", isClosed: true },
  { isProxied: true, resp: "3", isClosed: false },
  { isProxied: false, resp: "2", isClosed: false },
])("a client is disconnected if it cannot learn that a proxy has replaced its REDIRECT target: %o", (given) => {
  const { client, another } = world();
  const listener = another();
  if (given.isProxied) listener.ask("SHERD.VIA", "token1234");
  client.ask("HELLO", given.resp);
  expect(client.ask("CLIENT", "TRACKING", "ON", "REDIRECT", String(listener.connection.publicId))).toBe("OK");
  listener.connection.onClose();
  expect(client.connection.closed).toBe(given.isClosed);
});
