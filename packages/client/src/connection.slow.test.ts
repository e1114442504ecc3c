import { once } from "node:events";
import { connect } from "node:net";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { Worker } from "node:worker_threads";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { type CommandResult, RespConnection, type RespConnectionOptions } from "./connection.ts";
import { ClientError } from "./errors.ts";
import { RespError, RespPush } from "./protocol/index.ts";
import { bulk, type FakeHandler, FakeServer, OK } from "./testing/fake-server.ts";

const servers: FakeServer[] = [];
const connections: RespConnection[] = [];

afterEach(async () => {
  for (const connection of connections.splice(0)) connection.destroy();
  await Promise.all(servers.splice(0).map((server) => server.stop()));
});

async function serve(handler: FakeHandler): Promise<FakeServer> {
  const server = await FakeServer.start(handler);
  servers.push(server);
  return server;
}

function dial(port: number, options: Partial<RespConnectionOptions> = {}): RespConnection {
  const connection = new RespConnection({ host: "127.0.0.1", port, ...options });
  connections.push(connection);
  return connection;
}

const results = (connection: RespConnection, count: number, args: readonly string[]): Promise<CommandResult[]> =>
  Promise.all(
    Array.from({ length: count }, () => new Promise<CommandResult>((resolve) => connection.send(args, resolve))),
  );

const echo: FakeHandler = (args) => bulk(args[1] ?? "");
const silent: FakeHandler = () => undefined;

async function freePort(): Promise<number> {
  const server = await FakeServer.start(silent);
  await server.stop();
  return server.port;
}

test("replies match commands in order, and commands of one event-loop iteration arrive together", async () => {
  const server = await serve(echo);
  const connection = dial(server.port);
  await connection.whenOpen();
  const replies = await Promise.all(Array.from({ length: 100 }, (_, at) => connection.call(["ECHO", `${at}`])));
  expect(replies.map((reply) => Buffer.from(reply as Uint8Array).toString())).toEqual(
    Array.from({ length: 100 }, (_, at) => `${at}`),
  );
  expect(server.chunks).toBe(1);
});

test("commands may be sent before the connection is open", async () => {
  const server = await serve(echo);
  expect(await dial(server.port).call(["ECHO", "early"])).toEqual(new Uint8Array(Buffer.from("early")));
});

test("an error reply is a value and leaves the connection open", async () => {
  const server = await serve((args) => (args[0] === "BAD" ? "-ERR no\r\n" : OK));
  const connection = dial(server.port);
  const [bad, good] = await Promise.all([connection.call(["BAD"]), connection.call(["GOOD"])]);
  expect(bad).toBeInstanceOf(RespError);
  expect(good).toBe("OK");
});

test("a value larger than any buffer arrives intact", async () => {
  const big = "\u0000\r\n\u00ff".repeat(300_000);
  const server = await serve(() => bulk(big));
  const reply = await dial(server.port).call(["GET", "k"]);
  expect(Buffer.from(reply as Uint8Array).toString("latin1")).toBe(big);
});

test("RESP3 is negotiated first, and push messages are not taken for replies", async () => {
  const pushes: RespPush[] = [];
  const server = await serve((args) => (args[0] === "HELLO" ? "%1\r\n+proto\r\n:3\r\n" : `>2\r\n+note\r\n:1\r\n${OK}`));
  const connection = dial(server.port, { resp: 3, onPush: (push) => pushes.push(push) });
  await connection.whenOpen();
  expect(await connection.call(["PING"])).toBe("OK");
  expect(pushes).toEqual([new RespPush(["note", 1])]);
  expect(server.commands).toEqual(["HELLO 3", "PING"]);
});

test("the connection closes if the server does not support RESP3", async () => {
  const server = await serve(() => "-NOPROTO unsupported protocol version\r\n");
  await expect(dial(server.port, { resp: 3 }).whenOpen()).rejects.toMatchObject({ code: "SHERD_CLIENT_HANDSHAKE" });
});

test("a refused connection fails the command as not-done", async () => {
  const connection = dial(await freePort());
  const [result] = await results(connection, 1, ["SET", "k", "v"]);
  expect(result).toMatchObject({ code: "SHERD_CLIENT_CONNECT", outcome: "not-done" });
  await expect(connection.whenOpen()).rejects.toMatchObject({ code: "SHERD_CLIENT_CONNECT" });
  const [later] = await results(connection, 1, ["SET", "k", "v"]);
  expect(later).toMatchObject({ outcome: "not-done" });
});

test("on a lost connection, sent commands are unknown and unsent commands are not-done", async () => {
  const closed: ClientError[] = [];
  const server = await serve((_, connection) => {
    connection.close();
    return undefined;
  });
  const connection = dial(server.port, { onClosed: (reason) => closed.push(reason) });
  await connection.whenOpen();
  const sent = results(connection, 2, ["SET", "k", "v"]);
  expect(await sent).toMatchObject([
    { code: "SHERD_CLIENT_LOST", outcome: "unknown" },
    { code: "SHERD_CLIENT_LOST", outcome: "unknown" },
  ]);
  expect(closed).toHaveLength(1);
  expect(connection.closed).toBe(true);
});

test("destroy distinguishes unsent commands from sent ones", async () => {
  const server = await serve(silent);
  const connection = dial(server.port);
  await connection.whenOpen();
  const sent = results(connection, 1, ["SET", "a", "1"]);
  await expect.poll(() => server.commands.length).toBe(1);
  const unsent = results(connection, 1, ["SET", "b", "2"]);
  connection.destroy();
  expect(await sent).toMatchObject([{ code: "SHERD_CLIENT_CLOSED", outcome: "unknown" }]);
  expect(await unsent).toMatchObject([{ code: "SHERD_CLIENT_CLOSED", outcome: "not-done" }]);
});

test("the reply timeout closes a connection with commands in flight, but not an idle one", async () => {
  const server = await serve((args) => (args[0] === "PING" ? "+PONG\r\n" : undefined));
  const connection = dial(server.port, { replyTimeoutMs: 300 });
  expect(await connection.call(["PING"])).toBe("PONG");
  await new Promise((resolve) => setTimeout(resolve, 500));
  expect(connection.closed).toBe(false);
  const [result] = await results(connection, 1, ["HANG"]);
  expect(result).toMatchObject({ code: "SHERD_CLIENT_TIMEOUT", outcome: "unknown" });
});

test("each reply resets the reply timeout of a slow pipeline", async () => {
  const server = await serve((_, connection) => {
    const place = server.commands.length;
    setTimeout(() => connection.send(OK), place * 120);
    return undefined;
  });
  const connection = dial(server.port, { replyTimeoutMs: 900 });
  expect(await results(connection, 10, ["SET", "k", "v"])).toEqual(Array.from({ length: 10 }, () => "OK"));
});

/** A worker thread that listens but never accepts. Two connections fill its backlog, after which connects hang. */
const NEVER_ACCEPTS = `
const { createServer } = require("node:net");
const { parentPort } = require("node:worker_threads");
const server = createServer().listen({ port: 0, host: "127.0.0.1", backlog: 1 }, () => {
  parentPort.postMessage(server.address().port);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
});`;

test("a connect that hangs times out", async () => {
  const standing = new Worker(NEVER_ACCEPTS, { eval: true });
  onTestFinished(async () => void (await standing.terminate()));
  const [port] = (await once(standing, "message")) as [number];
  for (let n = 0; n < 2; n += 1) await dial(port).whenOpen();
  await expect(dial(port, { connectTimeoutMs: 50 }).whenOpen()).rejects.toMatchObject({
    code: "SHERD_CLIENT_CONNECT",
    outcome: "not-done",
    message: expect.stringContaining("did not answer within 50 ms"),
  });
});

test("a command beyond inflightMax fails immediately and is not sent", async () => {
  const server = await serve(silent);
  const connection = dial(server.port, { inflightMax: 3 });
  await connection.whenOpen();
  const held = results(connection, 3, ["SET", "k", "v"]);
  const [refused] = await results(connection, 1, ["SET", "k", "v"]);
  expect(refused).toMatchObject({ code: "SHERD_CLIENT_BUSY", outcome: "not-done" });
  await expect.poll(() => server.commands.length).toBe(3);
  connection.destroy();
  await held;
});

test("a command beyond unsentBytesMax fails, unless the send buffer is empty", async () => {
  const server = await serve(() => OK);
  const connection = dial(server.port, { unsentBytesMax: 100 });
  await connection.whenOpen();
  const value = "v".repeat(1_000);
  const [first, second] = await results(connection, 2, ["SET", "k", value]);
  expect(first).toBe("OK");
  expect(second).toMatchObject({ code: "SHERD_CLIENT_BUSY" });
  expect(await connection.call(["SET", "k", value])).toBe("OK");
});

test("invalid RESP and unsolicited replies close the connection", async () => {
  const garbage = await serve(() => "HTTP/1.1 400 Bad Request\r\n\r\n");
  const [result] = await results(dial(garbage.port), 1, ["PING"]);
  expect(result).toMatchObject({ code: "SHERD_CLIENT_PROTOCOL", outcome: "unknown" });

  const closed: ClientError[] = [];
  const chatty = await serve(() => OK + OK);
  const connection = dial(chatty.port, { onClosed: (reason) => closed.push(reason) });
  expect(await connection.call(["PING"])).toBe("OK");
  await expect.poll(() => closed).toHaveLength(1);
  expect(closed[0]).toMatchObject({ code: "SHERD_CLIENT_PROTOCOL" });
});

test("close waits for outstanding replies", async () => {
  let result: (() => void) | undefined;
  const server = await serve((_, connection) => {
    result = () => connection.send(OK);
    return undefined;
  });
  const connection = dial(server.port);
  const owed = connection.call(["SET", "k", "v"]);
  await expect.poll(() => server.commands.length).toBe(1);
  connection.close();
  const [late] = await results(connection, 1, ["SET", "k", "v"]);
  expect(late).toMatchObject({ code: "SHERD_CLIENT_CLOSED", outcome: "not-done" });
  result?.();
  expect(await owed).toBe("OK");
  expect(connection.closed).toBe(true);
});

test("a handler that destroys the connection is not called twice", async () => {
  const server = await serve(() => OK + OK);
  const connection = dial(server.port);
  const seen: CommandResult[] = [];
  await new Promise<void>((resolve) => {
    connection.send(["A"], (result) => {
      seen.push(result);
      connection.destroy();
      resolve();
    });
    connection.send(["B"], (result) => seen.push(result));
  });
  expect(seen).toEqual(["OK", expect.any(ClientError)]);
});

test("a clean close by the peer also counts as a lost connection", async () => {
  const server = await serve((_, connection) => {
    connection.close();
    return undefined;
  });
  // The fake is a real server, so a plain socket also sees the connection close.
  await new Promise<void>((resolve) => {
    const plain = connect(server.port, "127.0.0.1", () => plain.write("*1\r\n$4\r\nPING\r\n"));
    plain.on("close", () => resolve());
  });
  const [result] = await results(dial(server.port), 1, ["PING"]);
  expect(result).toMatchObject({ code: "SHERD_CLIENT_LOST" });
});

test("AUTH is sent first, and a rejected password closes the connection", async () => {
  const server = await FakeServer.start((args) => {
    if (args[0] === "AUTH" || args[0] === "HELLO") return args.includes("pw") ? OK : "-WRONGPASS no\r\n";
    return OK;
  });
  const to = { host: "127.0.0.1", port: server.port };
  const connection = await RespConnection.open({ ...to, username: "alice", password: "pw" });
  expect(await connection.call(["PING"])).toBe("OK");
  const newer = await RespConnection.open({ ...to, resp: 3, password: "pw" });
  await expect(RespConnection.open({ ...to, password: "wrong" })).rejects.toMatchObject({
    code: "SHERD_CLIENT_HANDSHAKE",
    message: expect.stringContaining("WRONGPASS no"),
  });
  expect(server.commands).toEqual(["AUTH alice pw", "PING", "HELLO 3 AUTH default pw", "AUTH default wrong"]);
  connection.destroy();
  newer.destroy();
  await server.stop();
});

test("a completed command can be garbage-collected while later ones are pending", async () => {
  const server = await serve(([name]) => (name === "SET" ? OK : undefined));
  const connection = dial(server.port);
  const answered = ((): { readonly value: WeakRef<object>; readonly reply: Promise<unknown> } => {
    const value = { held: "by the handler" };
    const reply = new Promise((resolve) =>
      connection.send(["SET", "k", "v"], (result) => resolve([result, value.held])),
    );
    return { value: new WeakRef(value), reply };
  })();
  const waiting = connection.call(["GET", "k"]);
  await answered.reply;
  setFlagsFromString("--expose-gc");
  const collect = runInNewContext("gc") as () => void;
  await expect
    .poll(() => {
      collect();
      return answered.value.deref();
    })
    .toBeUndefined();
  connection.destroy();
  await expect(waiting).rejects.toMatchObject({ code: "SHERD_CLIENT_CLOSED" });
});

test("no command runs in database 0 because SELECT has failed", async () => {
  const server = await serve((args) => (args.join(" ") === "SELECT 3" ? "-BUSY a script is running\r\n" : OK));
  const failed = dial(server.port, { database: 3 }).call(["FLUSHDB"]);
  await expect(failed).rejects.toMatchObject({ code: "SHERD_CLIENT_HANDSHAKE", outcome: "not-done" });
  expect(await dial(server.port, { database: 4 }).call(["PING"])).toBe("OK");
  expect(server.commands).toEqual(["SELECT 3", "SELECT 4", "PING"]);
});
