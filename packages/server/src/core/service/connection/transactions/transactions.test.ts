import { expect, test } from "vitest";
import { CONNECTION_OUTPUT_BYTES_MAX, LEVEL_2_VALUE_BYTES_MAX, ONE_ENTRY_REQUEST_LIMITS } from "../../../base/index.ts";
import { errorReply, OK } from "../../../execution/commands/index.ts";
import { CLIENTS_CHECK_MS } from "../client-reaper.ts";
import { SCARCITY_THRESHOLD } from "../state/index.ts";
import { FakeClient, type Shown } from "../testing/fake-client.ts";
import { fieldsOf, world } from "../testing/world.ts";
import { TRANSACTION_ARGUMENT_OVERHEAD_BYTES } from "./multi.ts";
import { TRANSACTION_LOCAL_REPLY_BYTES_MAX } from "./queued.ts";
import { TRANSACTION_LOCAL_COMMANDS_MAX } from "./transactions.ts";

const ABORTED = "-EXECABORT Transaction discarded because of previous errors.";

test("EXEC runs the queued commands as one request", () => {
  const { node, client } = world();
  expect(client.ask("MULTI")).toBe("OK");
  expect(client.ask("SET", "{k}1", "a")).toBe("QUEUED");
  expect(client.ask("get", "{k}1")).toBe("QUEUED");
  expect(client.ask("INCRBYX", "{k}1")).toMatch(/^-ERR unknown command/);
  expect(client.ask("EXEC")).toBe(ABORTED);
  expect(node.executed).toEqual([]);
  client.ask("MULTI");
  client.ask("SET", "{k}1", "a");
  client.ask("APPEND", "{k}1", "b");
  client.ask("GET", "{k}1");
  expect(client.ask("EXEC")).toEqual(["OK", 2, "ab"]);
  expect(node.executed).toEqual(["exec"]);
  expect(client.ask("GET", "{k}1")).toBe("ab");
});

test("an unknown subcommand or a wrong number of arguments is rejected when it is queued", () => {
  const { node, client } = world();
  for (const [command, error] of [
    [["COMMAND", "COUNT", "x"], "-ERR wrong number of arguments for 'command|count' command"],
    [["COMMAND", "NOSUCH"], "-ERR unknown subcommand 'NOSUCH'. Try COMMAND HELP."],
    [["PUBSUB"], "-ERR wrong number of arguments for 'pubsub' command"],
  ] as const) {
    client.ask("MULTI");
    client.ask("SET", "{k}1", "a");
    expect(client.ask(...command)).toBe(error);
    expect(client.ask("EXEC")).toBe(ABORTED);
  }
  expect(node.executed).toEqual([]);
  client.ask("MULTI");
  expect(client.ask("PUBSUB", "CHANNELS")).toBe("QUEUED");
  expect(client.ask("EXEC")).toEqual([[]]);
});

test.each([
  ["SHERD.ONCE", /^-ERR wrong number of arguments for 'sherd.once'/],
  ["SHERD.ONCE x", /^-ERR wrong number of arguments for 'sherd.once'/],
  ["SHERD.ONCE 1 x 2 SET k b", /^-ERR session ids and sequence numbers/],
  ["SHERD.ONCE 1 2 2 PING", /^-ERR SHERD.ONCE cannot wrap this command/],
  ["SHERD.ONCE 1 2 2 NOSUCH", /^-ERR unknown command/],
  ["RESET x", /^-ERR wrong number of arguments for 'reset'/],
  ["DISCARD x", /^-ERR wrong number of arguments for 'discard'/],
])("%s is rejected after MULTI, and aborts the transaction", (command, error) => {
  const { node, client } = world();
  client.ask("MULTI");
  client.ask("SET", "k", "a");
  expect(client.ask(...command.split(" "))).toMatch(error);
  expect(client.ask("EXEC")).toBe(ABORTED);
  expect(node.executed).toEqual([]);
});

test.each(["SHERD.ONCE 1 x 2 EXEC", "SHERD.ONCE 1 2 EXEC", "SHERD.ONCE EXEC", "SHERD.ONCE 1 2 2 EXEC x"])(
  "the malformed %s ends the transaction",
  (command) => {
    const { client } = world();
    client.ask("MULTI");
    client.ask("SET", "k", "a");
    expect(client.ask(...command.split(" "))).toMatch(/^-EXECABORT Transaction discarded because of: /);
    expect(client.ask("EXISTS", "k")).toBe(0);
    expect(client.ask("EXEC")).toBe("-ERR EXEC without MULTI");
  },
);

test("a command that cannot be queued counts as one rejected call", () => {
  const { client } = world();
  client.ask("MULTI");
  client.ask("SELECT", "x");
  client.ask("DISCARD");
  expect(client.ask("INFO", "commandstats")).toMatch(/cmdstat_select:.*rejected_calls=1,/);
});

test("an oversized command after MULTI aborts the transaction", () => {
  const { node, client } = world();
  node.requestLimits = ONE_ENTRY_REQUEST_LIMITS;
  client.ask("MULTI");
  client.ask("SET", "{k}1", "a");
  expect(client.ask("SET", "{k}2", new Uint8Array(LEVEL_2_VALUE_BYTES_MAX + 1))).toMatch(
    /^-ERR an argument is 8388609 bytes/,
  );
  expect(client.ask("EXEC")).toBe(ABORTED);
  expect(node.executed).toEqual([]);
});

test("one command that fails does not undo the others; arguments that are wrong fail at EXEC, too", () => {
  const { client } = world();
  client.ask("MULTI");
  client.ask("SET", "{k}1", "a");
  expect(client.ask("SET", "{k}1", "b", "NX", "XX")).toBe("QUEUED");
  expect(client.ask("RENAME", "{k}none", "{k}1")).toBe("QUEUED");
  client.ask("GET", "{k}1");
  expect(client.ask("EXEC")).toEqual(["OK", "-ERR syntax error", "-ERR no such key", "a"]);
});

test("transactions can be pipelined with commands before and after them", () => {
  const { node, client } = world({ manual: true });
  client.pipeline(
    ["SET", "k", "1"],
    ["MULTI"],
    ["SET", "k", "2"],
    ["PING", "x"],
    ["GET", "k"],
    ["EXEC"],
    ["MULTI"],
    ["SET", "k", "3"],
    ["EXEC"],
    ["GET", "k"],
  );
  expect(node.waiting.map(({ spec }) => spec.name)).toEqual(["set", "exec", "exec", "get"]);
  node.answerAll();
  node.iterate();
  expect(client.take()).toEqual([
    "OK",
    "OK",
    "QUEUED",
    "QUEUED",
    "QUEUED",
    ["OK", "x", "2"],
    "OK",
    "QUEUED",
    ["OK"],
    "3",
  ]);
});

test("a read-only transaction is sent as a read", () => {
  const { node, client } = world({ manual: true });
  client.pipeline(["MULTI"], ["GET", "k"], ["EXISTS", "k"], ["EXEC"], ["MULTI"], ["DEL", "k"], ["EXEC"]);
  node.answerAll();
  node.iterate();
  const [read, write] = [node.executed, node.waiting.map(({ spec }) => spec.flags)];
  expect(read).toEqual(["exec", "exec"]);
  // Deletes are allowed on a full disk.
  expect(write).toEqual([["write"]]);
  node.answerAll();
  node.iterate();
  expect(client.take()).toEqual(["OK", "QUEUED", "QUEUED", [null, 0], "OK", "QUEUED", [0]]);
});

test("EXEC answers null and changes nothing when a watched key was written meanwhile", () => {
  const { connections, client } = world();
  const other = new FakeClient(connections);
  client.ask("SET", "k", "1");
  expect(client.ask("WATCH", "k", "{k}none")).toBe("OK");
  other.ask("SET", "k", "1");
  client.ask("MULTI");
  client.ask("SET", "k", "2");
  expect(client.ask("EXEC")).toBeNull();
  expect(client.ask("GET", "k")).toBe("1");
  // EXEC has unwatched the keys.
  client.ask("MULTI");
  client.ask("SET", "k", "3");
  expect(client.ask("EXEC")).toEqual(["OK"]);
});

test("WATCH ends with UNWATCH, DISCARD and RESET; one inside MULTI is an error that aborts nothing", () => {
  for (const command of ["UNWATCH", "DISCARD", "RESET", undefined] as const) {
    const { connections, client } = world();
    client.ask("WATCH", "k");
    new FakeClient(connections).ask("SET", "k", "other");
    client.ask("MULTI");
    if (command === "UNWATCH") client.ask("DISCARD");
    if (command !== undefined) client.ask(command);
    if (command !== undefined) client.ask("MULTI");
    expect(client.ask("WATCH", "k")).toBe("-ERR WATCH inside MULTI is not allowed");
    client.ask("SET", "k", "mine");
    expect(client.ask("EXEC"), command ?? "none").toEqual(command === undefined ? null : ["OK"]);
  }
});

test("an EXEC that is pipelined after its WATCH waits for it", () => {
  const { node, connections, client } = world({ manual: true });
  client.pipeline(["WATCH", "k"], ["MULTI"], ["GET", "k"], ["EXEC"], ["PING"]);
  expect(node.executed).toEqual(["watch"]);
  node.answer();
  new FakeClient(connections).send("SET", "k", "2");
  node.answer();
  node.iterate();
  node.answerAll();
  node.iterate();
  expect(client.take()).toEqual(["OK", "OK", "QUEUED", null, "PONG"]);
});

test("a null of EXEC is a null array in RESP2", () => {
  const { connections, client } = world();
  client.ask("WATCH", "k");
  new FakeClient(connections).ask("SET", "k", "2");
  client.ask("MULTI");
  client.ask("GET", "k");
  const sent: string[] = [];
  client.write = (bytes) => sent.push(Buffer.from(bytes).toString()) > 0;
  client.send("EXEC");
  expect(sent).toEqual(["*-1\r\n"]);
});

test("an empty transaction; one that only watches", () => {
  const { connections, client } = world();
  client.ask("MULTI");
  expect(client.ask("EXEC")).toEqual([]);
  client.ask("WATCH", "k");
  client.ask("MULTI");
  client.ask("UNWATCH");
  expect(client.ask("EXEC")).toEqual(["OK"]);
  client.ask("WATCH", "k");
  new FakeClient(connections).ask("SET", "k", "2");
  client.ask("MULTI");
  expect(client.ask("EXEC")).toBeNull();
});

test("misplaced transaction commands get Redis' errors", () => {
  const { client } = world();
  expect(client.ask("EXEC")).toBe("-ERR EXEC without MULTI");
  expect(client.ask("DISCARD")).toBe("-ERR DISCARD without MULTI");
  expect(client.ask("WATCH")).toBe("-ERR wrong number of arguments for 'watch' command");
  expect(client.ask("EXEC", "x")).toBe(
    "-EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command",
  );
  client.ask("MULTI");
  expect(client.ask("MULTI")).toBe("-ERR MULTI calls can not be nested");
  expect(client.ask("EXEC")).toEqual([]);
  client.ask("MULTI");
  expect(client.ask("GET")).toBe("-ERR wrong number of arguments for 'get' command");
  expect(client.ask("EXEC")).toBe(ABORTED);
  client.ask("MULTI");
  expect(client.ask("CLIENT", "SETNAME", "x")).toBe("-ERR Command not allowed inside a transaction");
  expect(client.ask("DISCARD")).toBe("OK");
});

test("on the cluster port keys in several slots are refused by EXEC, watched ones too", () => {
  const { node, another } = world();
  const client = another(true);
  client.ask("MULTI");
  client.ask("SET", "foo", "1");
  expect(client.ask("SET", "bar", "1")).toBe("QUEUED");
  expect(client.ask("EXEC")).toMatch(/^-CROSSSLOT Keys in request don't hash to the same slot/);
  client.ask("WATCH", "foo");
  expect(client.ask("WATCH", "bar")).toMatch(/^-CROSSSLOT/);
  node.executed.length = 0;
  client.ask("MULTI");
  client.ask("SET", "bar", "1");
  expect(client.ask("EXEC")).toMatch(/^-CROSSSLOT/);
  expect(node.executed).toEqual([]);
});

test("on the cluster port a command for another node is answered MOVED when it is queued", () => {
  const nodes = [{ clusterPort: 7379 }, { clusterPort: 7380 }];
  const client = world({ nodes, shards: 2 }).another(true);
  client.ask("MULTI");
  expect(client.ask("SET", "bar", "1")).toBe("QUEUED");
  expect(client.ask("SET", "foo", "1")).toBe("-MOVED 12182 127.0.0.1:7380");
  expect(client.ask("EXEC")).toBe(ABORTED);
});

test("a transaction is limited in size, and counts against the node's input budget until it ends", () => {
  const { node, connections, client } = world();
  node.requestLimits = ONE_ENTRY_REQUEST_LIMITS;
  const value = new Uint8Array(LEVEL_2_VALUE_BYTES_MAX);
  client.ask("MULTI");
  expect(client.ask("SET", "k", value)).toBe("QUEUED");
  expect(connections.input.reservedBytes).toBe(LEVEL_2_VALUE_BYTES_MAX + 1);
  expect(
    client.ask("SET", "k", new Uint8Array(ONE_ENTRY_REQUEST_LIMITS.transactionBytesMax - LEVEL_2_VALUE_BYTES_MAX)),
  ).toMatch(/^-ERR the transaction is too large/);
  expect(client.ask("EXEC")).toBe(ABORTED);
  expect(connections.input.reservedBytes).toBe(0);
  client.ask("MULTI");
  client.ask("SET", "k", value);
  client.connection.onClose();
  expect(connections.input.reservedBytes).toBe(0);

  const second = new FakeClient(connections);
  second.ask("MULTI");
  second.pipeline(...Array.from({ length: ONE_ENTRY_REQUEST_LIMITS.transactionCommandsMax }, () => ["PING"]));
  expect(new Set(second.take())).toEqual(new Set(["QUEUED"]));
  expect(second.ask("PING")).toMatch(/^-ERR the transaction is too large/);
  second.ask("DISCARD");
  const keys = Array.from({ length: ONE_ENTRY_REQUEST_LIMITS.watchedKeysMax }, () => "k");
  expect(second.ask("WATCH", ...keys)).toBe("OK");
  expect(second.ask("WATCH", "k")).toBe("-ERR at most 1024 keys may be watched at a time");
});

test("the number of queued local commands is limited, except for fast ones", () => {
  const { node, client } = world();
  client.ask("MULTI");
  client.ask("SET", "k", "v");
  client.pipeline(...Array.from({ length: TRANSACTION_LOCAL_COMMANDS_MAX }, () => ["COMMAND", "COUNT"]));
  expect(new Set(client.take())).toEqual(new Set(["QUEUED"]));
  expect(client.ask("PING")).toBe("QUEUED");
  expect(client.ask("INFO")).toMatch(/^-ERR the transaction is too large: at most 128 server commands/);
  expect(client.ask("EXEC")).toBe(ABORTED);
  expect(node.executed).toEqual([]);
  // The limit applies per transaction.
  client.ask("MULTI");
  expect(client.ask("COMMAND", "COUNT")).toBe("QUEUED");
  expect(client.ask("EXEC")).toHaveLength(1);
});

test("a read-only transaction that is repeated publishes only once", () => {
  const { node, client, connections } = world({ manual: true });
  const listener = new FakeClient(connections);
  listener.ask("SUBSCRIBE", "c");
  client.pipeline(["GET", "a"], ["MULTI"], ["GET", "k"], ["PUBLISH", "c", "x"], ["EXEC"]);
  node.answer(1);
  node.waiting[0]?.retried?.();
  for (let turn = 0; turn < 3; turn += 1) {
    node.answerAll();
    node.iterate();
  }
  expect(client.take()).toEqual([null, "OK", "QUEUED", "QUEUED", [null, 1]]);
  expect(node.executed).toEqual(["get", "exec", "exec"]);
  expect(listener.take()).toEqual([["message", "c", "x"]]);
});

test("local commands beyond an EXEC's reply budget fail with an error, and the others run", () => {
  const { connections, client } = world();
  // 1 MiB of names.
  const name = "c".repeat(ONE_ENTRY_REQUEST_LIMITS.keyBytesMax - 4);
  const listener = new FakeClient(connections);
  for (let n = 1_000; n < 2_000; n += 1) listener.ask("SUBSCRIBE", `${name}${n}`);
  client.ask("MULTI");
  client.ask("SET", "k", "v");
  for (let n = 0; n < 20; n += 1) client.ask("PUBSUB", "CHANNELS");
  client.ask("ECHO", "x");
  client.ask("PUBLISH", "none", "x");
  client.ask("GET", "k");
  const replies = client.ask("EXEC") as Shown[];
  const answered = Math.ceil(TRANSACTION_LOCAL_REPLY_BYTES_MAX / 1_000 / (ONE_ENTRY_REQUEST_LIMITS.keyBytesMax + 32));
  expect(replies.slice(1, 21).map((reply) => Array.isArray(reply))).toEqual(
    Array.from({ length: 20 }, (_, at) => at < answered),
  );
  expect(replies[20]).toMatch(/^-ERR not run: /);
  expect([replies[0], ...replies.slice(21)]).toEqual(["OK", "x", 0, "v"]);
});

test("empty arguments of queued local commands count against the limit", () => {
  const { connections, client } = world();
  client.ask("MULTI");
  client.ask("PUBSUB", "NUMSUB", ...Array.from({ length: 1_000 }, () => ""));
  expect(connections.input.reservedBytes).toBeGreaterThan(100_000);
  client.ask("DISCARD");
  expect(connections.input.reservedBytes).toBe(0);
});

test("large replies of read-only transactions are dropped and repeated like those of GET", () => {
  const { node, client } = world({ manual: true });
  const payload = new Uint8Array(LEVEL_2_VALUE_BYTES_MAX / 2);
  node.rows.set("k", { kind: 1, expiresAtMs: 0, version: 1, payload });
  const transaction = [["MULTI"], ["GET", "k"], ["EXEC"]];
  const count = 2 + Math.ceil(CONNECTION_OUTPUT_BYTES_MAX / payload.length);
  client.slow = true;
  client.pipeline(...Array.from({ length: count }, () => transaction).flat());
  node.answerAll();
  node.iterate();
  expect(client.pendingBytes).toBeLessThanOrEqual(CONNECTION_OUTPUT_BYTES_MAX + 1024);
  for (let turns = 0; turns < count && (node.waiting.length > 0 || client.pendingBytes > 0); turns += 1) {
    client.catchUp();
    node.answerAll();
    node.iterate();
  }
  const replies = client.take();
  expect(replies).toHaveLength(count * 3);
  expect(
    replies.filter((reply) => Array.isArray(reply) && (reply[0] as string).length === payload.length),
  ).toHaveLength(count);
});

test("a transaction that has published is not answered with an error that clients retry", () => {
  const { node, client } = world({ manual: true });
  const payload = new Uint8Array(LEVEL_2_VALUE_BYTES_MAX / 2);
  node.rows.set("k", { kind: 1, expiresAtMs: 0, version: 1, payload });
  const published = [["MULTI"], ["PUBLISH", "news", "x"], ["GET", "k"], ["EXEC"]];
  const onlyRead = [["MULTI"], ["GET", "k"], ["EXEC"]];
  client.slow = true;
  client.pipeline(...Array.from({ length: 4 }, () => ["GET", "k"]), ...published, ...onlyRead);
  node.answerAll();
  node.iterate();
  expect(node.published).toHaveLength(1);
  client.take();
  // Both replies were too large to buffer, so the reads are repeated.
  node.reply = () => errorReply("MOVED", "7629 127.0.0.1:7380");
  for (let turns = 0; turns < 4; turns += 1) {
    client.catchUp();
    node.answerAll();
    node.iterate();
  }
  expect(client.take()).toEqual([
    expect.stringMatching(/^-INDETERMINATE/),
    "OK",
    "QUEUED",
    expect.stringMatching(/^-MOVED/),
  ]);
  expect(node.published).toHaveLength(1);
});

test("watched keys count against the node's input budget until they are unwatched", () => {
  const { connections, client, another } = world();
  const key = "k".repeat(1_000);
  for (const end of [["UNWATCH"], ["RESET"], ["EXEC"]]) {
    expect(client.ask("WATCH", key, key)).toBe("OK");
    expect(connections.input.reservedBytes).toBeGreaterThan(2_000);
    expect(Number(fieldsOf(client.ask("CLIENT", "INFO"))["multi-mem"])).toBe(connections.input.reservedBytes);
    if (end[0] === "EXEC") client.ask("MULTI");
    client.ask(...end);
    expect(connections.input.reservedBytes).toBe(0);
  }
  const gone = another();
  gone.ask("WATCH", key);
  gone.connection.onClose();
  expect(connections.input.reservedBytes).toBe(0);
  connections.input.reserve(connections.input.bytesMax);
  expect(client.ask("WATCH", key)).toMatch(/^-ERR the node's memory for client input is full/);
});

test("idle transactions that hold most of the input budget are evicted, largest first", () => {
  const { connections, client, another, after } = world();
  const others = Math.ceil(connections.input.bytesMax * SCARCITY_THRESHOLD) - 30_000;
  connections.input.reserve(others);
  client.ask("MULTI");
  client.ask("SET", "k", "x".repeat(10_000));
  const [large, watching] = [another(), another()];
  large.ask("MULTI");
  large.ask("SET", "k", "x".repeat(20_000));
  const watched = Array.from({ length: 10 }, (_, at) => `{w}${at}`.padEnd(1_000, "w"));
  watching.ask("WATCH", ...watched);
  after(CLIENTS_CHECK_MS);
  expect(large.ask("PING")).toBe("QUEUED");
  expect(large.ask("EXEC")).toMatch(/^-EXECABORT Transaction discarded: the node needed the memory/);
  expect(client.ask("EXEC")).toEqual(["OK"]);
  expect(connections.input.reservedBytes).toBe(others + 10 * (1_000 + TRANSACTION_ARGUMENT_OVERHEAD_BYTES));
  // A client whose watched keys were evicted must not write as if nothing had changed.
  connections.input.reserve(30_000);
  after(CLIENTS_CHECK_MS);
  expect(connections.input.reservedBytes).toBe(others + 30_000);
  watching.ask("MULTI");
  watching.ask("SET", "k", "y");
  expect(watching.ask("EXEC")).toMatch(/^-EXECABORT/);
  expect(watching.ask("GET", "k")).toBe("x".repeat(10_000));
  watching.ask("MULTI");
  expect(watching.ask("EXEC")).toEqual([]);
});

test("small transactions are not evicted when other clients use up the input budget", () => {
  const { connections, client, after } = world();
  client.ask("WATCH", "k");
  connections.input.reserve(Math.ceil(connections.input.bytesMax * SCARCITY_THRESHOLD));
  after(CLIENTS_CHECK_MS);
  client.ask("MULTI");
  expect(client.ask("EXEC")).toEqual([]);
});

test("a reused SHERD.ONCE number returns the earlier transaction's replies, whatever their count", () => {
  const { node, client } = world();
  for (const remembered of [0, 1, 3]) {
    node.reply = ({ spec }) =>
      spec.name === "exec" ? { type: "array", items: Array.from({ length: remembered }, () => OK) } : undefined;
    client.ask("MULTI");
    client.ask("SET", "{k}1", "a");
    client.ask("SET", "{k}2", "b");
    expect(client.ask("SHERD.ONCE", "1", "2", "2", "EXEC")).toEqual(Array.from({ length: remembered }, () => "OK"));
  }
});

test("a transaction that only publishes waits for the connection's earlier commands", () => {
  const { node, client } = world({ manual: true });
  client.pipeline(["MULTI"], ["SET", "k", "v"], ["PUBLISH", "c", "first"], ["EXEC"]);
  client.pipeline(["MULTI"], ["PUBLISH", "c", "second"], ["EXEC"]);
  expect(node.published).toEqual([]);
  node.answerAll();
  node.iterate();
  expect(node.published.map(({ message }) => message)).toEqual(["first", "second"]);
  expect(client.take().at(-1)).toEqual([0]);
});

test("CLIENT PAUSE WRITE holds a transaction that only publishes", () => {
  const { node, client, another } = world();
  const operator = another();
  operator.ask("CLIENT", "PAUSE", "100000", "WRITE");
  client.pipeline(["MULTI"], ["PUBLISH", "c", "x"], ["EXEC"]);
  expect(client.take()).toEqual(["OK", "QUEUED"]);
  operator.ask("CLIENT", "UNPAUSE");
  node.iterate();
  expect(client.take()).toEqual([[0]]);
});
