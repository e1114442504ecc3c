import { expect, test } from "vitest";
import { fieldsOf, world } from "../testing/world.ts";
import { CLIENT_PAUSE_MS_MAX } from "./client.ts";

test("CLIENT LIST reports Redis' fields, with accurate values", () => {
  const { client, another, after } = world();
  client.ask("CLIENT", "SETNAME", "me");
  client.ask("CLIENT", "SETINFO", "LIB-NAME", "ioredis");
  client.send("WATCH", "{t}a", "{t}b");
  client.send("SET", "k", "v");
  after(61_500);
  client.take();
  client.ask("MULTI");
  client.ask("PING");
  client.sendRaw("*2\r\n$3\r\nGET\r\n$100\r\nhalf");
  after(2_000);
  const other = another();
  const mine = fieldsOf(other.ask("CLIENT", "LIST", "ID", String(client.connection.publicId)));
  expect(mine).toMatchObject({
    id: String(client.connection.publicId),
    addr: "127.0.0.1:5000",
    laddr: "127.0.0.1:7379",
    name: "me",
    age: "63",
    idle: "2",
    flags: "x",
    multi: "1",
    watch: "2",
    qbuf: "23",
    oll: "0",
    omem: "0",
    cmd: "ping",
    user: "default",
    "lib-name": "ioredis",
    resp: "2",
  });
  expect(Number(mine["tot-mem"])).toBeGreaterThan(1_000);
  // Redis 7.2 has these fields in this order, and others that do not apply to sherd.
  expect(Object.keys(mine).slice(0, 9)).toEqual(["id", "addr", "laddr", "fd", "name", "age", "idle", "flags", "db"]);
  expect((other.ask("CLIENT", "LIST") as string).split("\n")).toHaveLength(3);
  expect(other.ask("CLIENT", "LIST", "TYPE", "pubsub")).toBe("");
  expect((other.ask("CLIENT", "LIST", "TYPE", "NORMAL") as string).split("\n")).toHaveLength(3);
  expect(other.ask("CLIENT", "LIST", "TYPE", "foo")).toBe("-ERR Unknown client type 'foo'");
  expect(other.ask("CLIENT", "LIST", "ID", "x")).toBe("-ERR Invalid client ID");
  expect(other.ask("CLIENT", "LIST", "ID")).toBe("-ERR syntax error");
  expect(fieldsOf(other.ask("CLIENT", "INFO"))["cmd"]).toBe("client|info");
});

test("unread replies count as the client's memory", () => {
  const { client, another } = world();
  client.slow = true;
  client.send("ECHO", "x".repeat(5_000));
  const mine = fieldsOf(another().ask("CLIENT", "LIST", "ID", String(client.connection.publicId)));
  expect(Number(mine["omem"])).toBeGreaterThan(5_000);
  expect(Number(mine["tot-mem"])).toBeGreaterThan(5_000);
});

test("CLIENT KILL closes only the matching clients", () => {
  const { client, another, connections, after } = world();
  const second = another();
  expect(client.ask("CLIENT", "KILL", "ID", String(second.connection.publicId))).toBe(1);
  expect(second.destroyed).toBe(true);
  expect(connections.size).toBe(1);
  expect(client.ask("CLIENT", "KILL", "ID", String(second.connection.publicId))).toBe(0);
  const third = another();
  expect(client.ask("CLIENT", "KILL", "ADDR", "127.0.0.1:5000")).toBe(1);
  expect(third.destroyed).toBe(true);
  expect(client.ask("CLIENT", "KILL", "LADDR", "127.0.0.1:9", "TYPE", "normal")).toBe(0);
  expect(client.ask("CLIENT", "KILL", "TYPE", "pubsub")).toBe(0);
  expect(client.ask("CLIENT", "KILL", "USER", "default", "SKIPME", "yes")).toBe(0);
  after(10_000);
  const young = another();
  expect(young.ask("CLIENT", "KILL", "MAXAGE", "10", "SKIPME", "yes")).toBe(1);
  expect([client.destroyed, young.destroyed]).toEqual([true, false]);
  // A client that kills itself gets the reply first.
  expect(young.ask("CLIENT", "KILL", "TYPE", "normal", "SKIPME", "no")).toBe(1);
  expect([young.closed, young.destroyed]).toEqual([true, false]);
});

test("CLIENT KILL in its old form, and with invalid arguments", () => {
  const { client, another } = world();
  expect(client.ask("CLIENT", "KILL", "1.1.1.1:1")).toBe("-ERR No such client");
  expect(client.ask("CLIENT", "KILL", "ID", "0")).toBe("-ERR client-id should be greater than 0");
  expect(client.ask("CLIENT", "KILL", "foo", "bar")).toBe("-ERR syntax error");
  expect(client.ask("CLIENT", "KILL", "TYPE", "foo")).toBe("-ERR Unknown client type 'foo'");
  expect(client.ask("CLIENT", "KILL", "USER", "eve")).toBe("-ERR No such user 'eve'");
  expect(client.ask("CLIENT", "KILL", "SKIPME", "maybe")).toBe("-ERR syntax error");
  expect(client.ask("CLIENT", "KILL", "ID", "1", "TYPE")).toBe("-ERR syntax error");
  const other = another();
  expect(other.ask("CLIENT", "KILL", "127.0.0.1:5000")).toBe("OK");
  expect([client.destroyed, other.closed]).toEqual([true, true]);
});

test("the commands in flight of a killed connection still execute", () => {
  const { node, client, another } = world({ manual: true });
  client.send("SET", "k", "v");
  const other = another();
  other.ask("CLIENT", "KILL", "ID", String(client.connection.publicId));
  node.answerAll();
  node.iterate();
  expect(client.take()).toEqual([]);
  other.send("GET", "k");
  node.answerAll();
  node.iterate();
  expect(other.take()).toEqual(["v"]);
});

test("CLIENT REPLY", () => {
  const { node, client } = world();
  client.pipeline(["CLIENT", "REPLY", "SKIP"], ["PING", "one"], ["PING", "two"]);
  expect(client.take()).toEqual(["two"]);
  client.pipeline(["CLIENT", "REPLY", "SKIP"], ["CLIENT", "REPLY", "SKIP"], ["PING", "one"], ["PING", "two"]);
  expect(client.take()).toEqual(["two"]);
  client.pipeline(["CLIENT", "REPLY", "SKIP"], ["SET", "k", "v"], ["GET", "k"]);
  node.iterate();
  expect(client.take()).toEqual(["v"]);
  client.pipeline(["CLIENT", "REPLY", "OFF"], ["PING"], ["NOSUCH"], ["SET", "k", "w"], ["CLIENT", "REPLY", "SKIP"]);
  node.iterate();
  client.send("PING");
  expect(client.take()).toEqual([]);
  expect(client.ask("CLIENT", "REPLY", "ON")).toBe("OK");
  client.send("GET", "k");
  node.iterate();
  expect(client.take()).toEqual(["w"]);
  expect(client.ask("CLIENT", "REPLY", "foo")).toBe("-ERR syntax error");
  client.send("CLIENT", "REPLY", "OFF");
  expect(client.ask("RESET")).toBe("RESET");
});

test("CLIENT PAUSE WRITE holds writes back, in order; reads before them go on", () => {
  const { node, client, another, after } = world();
  expect(another().ask("CLIENT", "PAUSE", "1000", "WRITE")).toBe("OK");
  client.send("GET", "k");
  node.iterate();
  expect(client.take()).toEqual([null]);
  client.pipeline(["GET", "k"], ["SET", "k", "v"], ["GET", "k"], ["PING"]);
  after(950);
  expect(client.take()).toEqual([null]);
  after(50);
  node.iterate();
  expect(client.take()).toEqual(["OK", "v", "PONG"]);
});

test("CLIENT PAUSE ALL holds everything back but CLIENT itself; UNPAUSE ends it", () => {
  const { node, client, another } = world();
  const operator = another();
  expect(operator.ask("CLIENT", "PAUSE", "100000")).toBe("OK");
  client.pipeline(["PING"], ["GET", "k"]);
  // A held command counts as pending, so a client that half-closes still gets its replies.
  client.connection.onEnd();
  node.iterate();
  expect(client.take()).toEqual([]);
  expect(operator.ask("CLIENT", "UNPAUSE")).toBe("OK");
  node.iterate();
  node.iterate();
  expect(client.take()).toEqual(["PONG", null]);
  expect(client.closed).toBe(true);
});

test("CLIENT PAUSE WRITE holds a transaction that writes, but not a read-only one", () => {
  const { node, client, another } = world();
  const operator = another();
  operator.ask("CLIENT", "PAUSE", "100000", "WRITE");
  client.pipeline(["MULTI"], ["GET", "k"], ["EXEC"], ["MULTI"], ["SET", "k", "1"], ["EXEC"], ["PING"]);
  node.iterate();
  node.iterate();
  expect(client.take()).toEqual(["OK", "QUEUED", [null], "OK", "QUEUED"]);
  operator.ask("CLIENT", "UNPAUSE");
  node.iterate();
  node.iterate();
  expect(client.take()).toEqual([["OK"], "PONG"]);
});

test("overlapping pauses use the stricter mode and the later deadline; shutdown ends a pause", () => {
  const { node, client, another, after } = world();
  const operator = another();
  operator.ask("CLIENT", "PAUSE", "1000", "ALL");
  operator.ask("CLIENT", "PAUSE", "3000", "WRITE");
  client.send("PING");
  after(2_000);
  expect(client.take()).toEqual([]);
  client.connection.beginShutdown();
  node.iterate();
  expect(client.take()).toEqual(["PONG"]);
});

test("CLIENT UNBLOCK unblocks a client without losing an element that was already popped", () => {
  const { node, connections, client, another, iterate } = world({ manual: true });
  const other = another();
  const unblock = (...reason: string[]): unknown =>
    other.ask("CLIENT", "UNBLOCK", String(client.connection.publicId), ...reason);
  const answered = (): unknown => {
    iterate(1);
    return client.take();
  };
  expect(unblock()).toBe(0);
  for (const [reason, reply] of [
    [[], null],
    [["timeout"], null],
    [["ERROR"], "-UNBLOCKED client unblocked via CLIENT UNBLOCK"],
  ] as const) {
    client.send("BLPOP", "l", "0");
    // The first attempt finds nothing, and the node then asks the shard's leader for a notification.
    node.answer();
    expect(fieldsOf(other.ask("CLIENT", "LIST", "ID", String(client.connection.publicId)))["flags"]).toBe("b");
    expect([unblock(...reason), answered(), unblock()]).toEqual([1, [reply], 0]);
    node.waiting.length = 0;
  }
  other.send("RPUSH", "l", "1");
  node.answer();
  node.iterate();
  other.take();
  client.send("BLPOP", "l", "0");
  // The probe finds the element.
  node.answer();
  expect([unblock(), answered()]).toEqual([1, []]);
  node.waiting[0]?.complete({ type: "array", items: [] });
  expect(answered()).toEqual([[]]);
  expect(unblock()).toBe(0);
  // The reply may be large, and the client may stay idle from now on.
  expect([...connections.all].map(({ asyncReply }) => asyncReply)).toEqual([undefined, undefined]);
});

test("CLIENT UNBLOCK ends WAIT like a timeout", () => {
  const { node, client, another, iterate } = world();
  client.ask("SET", "k", "v");
  node.holding = () => ({ applied: 10, own: 10, matched: [10, 9] });
  client.send("WAIT", "2", "0");
  expect(client.take()).toEqual([]);
  expect(another().ask("CLIENT", "UNBLOCK", String(client.connection.publicId))).toBe(1);
  iterate(1);
  expect(client.take()).toEqual([1]);
});

test("CLIENT validates its arguments as Redis does", () => {
  const { client } = world();
  const answers = {
    "pause x": "timeout is not an integer or out of range",
    "pause -1": "timeout is negative",
    "pause 10 foo": "CLIENT PAUSE mode must be WRITE or ALL",
    [`pause ${CLIENT_PAUSE_MS_MAX + 1}`]: `timeout is out of range: at most ${CLIENT_PAUSE_MS_MAX} ms`,
    "no-evict foo": "syntax error",
    "tracking foo": "syntax error",
    "tracking on prefix a": "PREFIX option requires BCAST mode to be enabled",
    "unblock x": "value is not an integer or out of range",
    "unblock 9 foo": "CLIENT UNBLOCK reason should be TIMEOUT or ERROR",
    "caching yes":
      "CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled",
    kill: "wrong number of arguments for 'client|kill' command",
    foo: "unknown subcommand 'foo'. Try CLIENT HELP.",
  };
  for (const [line, error] of Object.entries(answers)) {
    expect(client.ask("CLIENT", ...line.split(" ")), line).toBe(`-ERR ${error}`);
  }
  expect(client.ask("CLIENT", "GETREDIR")).toBe(-1);
  expect(client.ask("CLIENT", "TRACKINGINFO")).toEqual(["flags", ["off"], "redirect", -1, "prefixes", []]);
  expect(client.ask("CLIENT", "TRACKING", "OFF")).toBe("OK");
  expect(client.ask("CLIENT", "UNBLOCK", "99")).toBe(0);
  expect(client.ask("CLIENT", "NO-EVICT", "ON")).toBe("OK");
});

test.each([[["c"]], [["c", "d"]]])(
  "CLIENT REPLY SKIP ends with a SUBSCRIBE to %j, which is still confirmed",
  (channels) => {
    const { client } = world();
    client.ask("HELLO", "3");
    client.pipeline(["CLIENT", "REPLY", "SKIP"], ["SUBSCRIBE", ...channels], ["ECHO", "x"]);
    expect(client.take()).toEqual([...channels.map((channel, at) => [">", "subscribe", channel, at + 1]), "x"]);
  },
);

test("a message does not count as the reply that CLIENT REPLY SKIP suppresses", () => {
  const { client, another, node } = world();
  client.ask("HELLO", "3");
  client.pipeline(["SUBSCRIBE", "c"], ["CLIENT", "REPLY", "SKIP"]);
  client.take();
  another().ask("PUBLISH", "c", "m");
  node.iterate();
  client.pipeline(["ECHO", "x"], ["ECHO", "y"]);
  expect(client.take()).toEqual([[">", "message", "c", "m"], "y"]);
});
