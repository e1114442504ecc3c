import { status } from "@grpc/grpc-js";
import { afterEach, expect, test, vi } from "vitest";
import { KEY_BYTES_MAX, LEVEL_2_VALUE_BYTES_MAX } from "../../../core/base/index.ts";
import { rulesForScripts, type User } from "../../../core/execution/acl/index.ts";
import { testSecrets } from "../../../core/execution/acl/testing/rules.ts";
import { errorReply, restrictedScript } from "../../../core/execution/commands/index.ts";
import type { Request } from "../../../core/node/index.ts";
import { Connections } from "../../../core/service/connection/index.ts";
import { FakeClient, testServerInfo } from "../../../core/service/connection/testing/fake-client.ts";
import { FakeNode } from "../../../core/service/connection/testing/fake-node.ts";
import { type CallOptions, type FinishedCall, startGrpc } from "../index.ts";
import { BATCH_IN_FLIGHT_MAX, BATCH_OPERATIONS_MAX, BATCHES_MAX } from "../limits.ts";
import { SherdClient } from "../testing/sherd-client.ts";

const HOST = "127.0.0.1";
/** A timeout that suffices on a busy host. A passing test does not wait for it. */
const eventually = (check: () => void): Promise<void> => vi.waitFor(check, 10_000);

const open: { close(): unknown }[] = [];
afterEach(async () => {
  for (const one of open.splice(0).reverse()) await one.close();
});

async function serve(node: FakeNode, options: CallOptions = {}): Promise<SherdClient> {
  const front = await startGrpc(node, { host: HOST, port: 0, ...options });
  const client = new SherdClient(`${HOST}:${front.port}`);
  open.push(front, client);
  return client;
}

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
const key = bytes("k\xff\0");

test("get, put, delete and increment accept any bytes and return the previous state", async () => {
  const client = await serve(new FakeNode());
  expect(await client.call("Get", { key })).toEqual({ found: false, value: bytes("") });
  expect(await client.call("Put", { key, value: bytes("\xfe") })).toEqual({ stored: true });
  expect(await client.call("Get", { key })).toEqual({ found: true, value: bytes("\xfe") });
  expect(await client.call("Delete", { key })).toEqual({ deleted: true });
  expect(await client.call("Delete", { key })).toEqual({ deleted: false });
  expect(await client.call("Increment", { key, by: "9007199254740993" })).toEqual({ value: "9007199254740993" });
  expect(await client.call("Increment", { key, by: -3 })).toEqual({ value: "9007199254740990" });
});

test("put supports conditions on the key's existence, and a TTL", async () => {
  const node = new FakeNode();
  const client = await serve(node);
  const value = bytes("v");
  expect(await client.call("Put", { key, value, only_if: "PRESENT" })).toEqual({ stored: false });
  expect(await client.call("Put", { key, value, only_if: "ABSENT", ttl_ms: 1_500 })).toEqual({ stored: true });
  expect(await client.call("Put", { key, value, only_if: "ABSENT" })).toEqual({ stored: false });
  expect(node.rows.get("k\xff\0")?.expiresAtMs).toBe(1_500);
  expect(await client.call("Put", { key, value, only_if: "PRESENT" })).toEqual({ stored: true });
  expect(node.rows.get("k\xff\0")?.expiresAtMs).toBe(0);
  await expect(client.call("Put", { key, value, only_if: 9 })).rejects.toMatchObject({ code: status.INVALID_ARGUMENT });
});

test("any command can be run, also with keys of several shards, and returns its reply", async () => {
  const client = await serve(new FakeNode({ shards: 3 }));
  const run = async (...words: string[]) => (await client.call("Command", { words: words.map(bytes) }))["value"];
  const data = (text: string) => ({ data: bytes(text) });
  expect(await run("mset", "a", "1", "b", "2", "c", "3")).toEqual(data("OK"));
  expect(await run("MGET", "a", "none", "c")).toMatchObject({ list: { values: [data("1"), {}, data("3")] } });
  expect(await run("DBSIZE")).toEqual({ integer: "3" });
  expect(await run("OBJECT", "ENCODING", "a")).toEqual(data("int"));
  await expect(run("SUBSCRIBE", "a")).rejects.toMatchObject({ code: status.INVALID_ARGUMENT });
  await expect(run("NONE")).rejects.toMatchObject({ code: status.INVALID_ARGUMENT, details: /unknown command 'NONE'/ });
  await expect(run()).rejects.toMatchObject({ code: status.INVALID_ARGUMENT });
});

test("a failure has a gRPC status, and the RESP error kind in its details", async () => {
  const node = new FakeNode();
  const client = await serve(node, { defaultDeadlineMs: 60 });
  const failed = async (message: object = { key }) => {
    const error = await client.call("Increment", { ...message }).catch((thrown: unknown) => thrown);
    const { code, details, metadata } = error as { code: status; details: string; metadata: Map<string, Buffer[]> };
    const info = metadata.get("grpc-status-details-bin")?.[0]?.toString("latin1") ?? "";
    return [status[code], details, /google\.rpc\.ErrorInfo.{4}(\w+)..sherd$/s.exec(info)?.[1]];
  };
  const long = Buffer.alloc(KEY_BYTES_MAX + 1);
  expect(await failed({ key: long })).toEqual([
    "INVALID_ARGUMENT",
    expect.stringMatching(/^key is 16385 bytes/),
    "ERR",
  ]);
  await client.call("Put", { key, value: bytes("x") });
  expect(await failed()).toEqual(["FAILED_PRECONDITION", "value is not an integer or out of range", "ERR"]);
  for (const [kind, name] of [
    ["CLUSTERDOWN", "UNAVAILABLE"],
    ["INDETERMINATE", "UNKNOWN"],
    ["MISCONF", "RESOURCE_EXHAUSTED"],
    ["OOM", "RESOURCE_EXHAUSTED"],
    ["WRONGTYPE", "FAILED_PRECONDITION"],
  ] as const) {
    node.reply = () => errorReply(kind, "because");
    expect(await failed()).toEqual([name, `${kind} because`, kind]);
  }
  node.manual = true;
  expect(await failed()).toEqual(["UNKNOWN", expect.stringMatching(/^INDETERMINATE no answer/), "INDETERMINATE"]);
  await expect(client.call("Get", { key })).rejects.toMatchObject({ code: status.DEADLINE_EXCEEDED });
});

test("a script is checked against its user's ACL rules", async () => {
  const node = new FakeNode();
  const connections = new Connections(node, { ...testServerInfo, secrets: testSecrets });
  new FakeClient(connections).ask("ACL", "SETUSER", "app", "on", ">secret", "~a*", "+eval", "+get");
  const client = await serve(node, { access: connections.access });
  const given: Request[] = [];
  node.reply = (request) => {
    given.push(request);
    return { type: "nil" };
  };
  const words = ["EVAL", "return redis.call('get', 'b1')", "1", "a1"].map(bytes);
  await client.call("Command", { words });
  const metadata = { authorization: `Basic ${Buffer.from("app:secret").toString("base64")}` };
  await client.call("Command", { words }, { metadata });
  const [free, restricted] = given as [Request, Request];
  expect(free.args).toHaveLength(3);
  const app = connections.access.authenticate(bytes("app"), bytes("secret")) as User;
  const script = restrictedScript(free.spec, free.args, rulesForScripts(app));
  expect(restricted.spec).toBe(script.spec);
  expect(restricted.args.map(String)).toEqual(script.args.map(String));
  expect(restricted.spec).not.toBe(free.spec);
});

test("a batch: operations are independent, and results are in order whatever the concurrency", async () => {
  const client = await serve(new FakeNode());
  const put = (n: number) => ({ put: { key: bytes(`${n}`), value: bytes(`v${n}`) } });
  const many = Array.from({ length: BATCH_OPERATIONS_MAX }, (_, n) => put(n));
  const { results } = await client.call<{ results: unknown[] }>("Batch", { operations: many });
  expect(results).toEqual(many.map(() => ({ put: { stored: true } })));
  const operations = [
    { get: { key: bytes("7") } },
    { increment: { key: bytes("7"), by: 1 } },
    {},
    { delete: { key: bytes("8") } },
  ];
  expect(await client.call("Batch", { operations })).toEqual({
    results: [
      { get: { found: true, value: bytes("v7") } },
      {
        error: { code: status.FAILED_PRECONDITION, reason: "ERR", message: "value is not an integer or out of range" },
      },
      { error: { code: status.INVALID_ARGUMENT, reason: "ERR", message: expect.stringContaining("does not support") } },
      { delete: { deleted: true } },
    ],
  });
  expect(await client.call("Batch", {})).toEqual({ results: [] });
  await expect(client.call("Batch", { operations: [...many, put(0)] })).rejects.toMatchObject({
    code: status.INVALID_ARGUMENT,
  });
});

test("a batch: operations in flight are limited, and none starts after the client cancels", async () => {
  const node = new FakeNode({ manual: true });
  const finished: FinishedCall[] = [];
  const client = await serve(node, { onCall: (call) => finished.push(call) });
  const operations = Array.from({ length: BATCH_IN_FLIGHT_MAX + 10 }, () => ({ delete: { key } }));
  const gone = client.call("Batch", { operations }, { deadline: Date.now() + 2_000 });
  await eventually(() => expect(node.waiting).toHaveLength(BATCH_IN_FLIGHT_MAX));
  await expect(gone).rejects.toMatchObject({ code: status.DEADLINE_EXCEEDED });
  await eventually(() => expect(finished).toHaveLength(1));
  node.answerAll();
  expect(node.executed).toHaveLength(BATCH_IN_FLIGHT_MAX);
});

test("concurrent batches are limited, and the others queue within their deadlines", async () => {
  const node = new FakeNode({ manual: true });
  const finished: FinishedCall[] = [];
  const client = await serve(node, { defaultDeadlineMs: 60_000, onCall: (call) => finished.push(call) });
  const batch = () => client.call("Batch", { operations: [{ delete: { key } }] });
  const running = Array.from({ length: BATCHES_MAX }, batch);
  await eventually(() => expect(node.waiting).toHaveLength(BATCHES_MAX));
  const impatient = client.call("Batch", { operations: [{ get: { key } }] }, { deadline: Date.now() + 1_000 });
  // Either the server or the client library reports the error, whichever happens first.
  await expect(impatient).rejects.toMatchObject({ code: expect.toBeOneOf([4, 8]) });
  await eventually(() => expect(finished).toHaveLength(1));
  const next = batch();
  node.answer();
  await eventually(() => expect(node.executed).toHaveLength(BATCHES_MAX + 1));
  node.answerAll();
  expect(await Promise.all([...running, next])).toHaveLength(BATCHES_MAX + 1);
  expect(node.executed).not.toContain("get");
});

test("a batch: values that do not fit into the reply fail, and the others are returned", async () => {
  const client = await serve(new FakeNode());
  const large = Buffer.alloc(LEVEL_2_VALUE_BYTES_MAX / 2, "x");
  for (const name of ["a", "b", "c"]) await client.call("Put", { key: bytes(name), value: large });
  const operations = ["a", "b", "c", "none"].map((name) => ({ get: { key: bytes(name) } }));
  const { results } = await client.call<{ results: object[] }>("Batch", { operations });
  expect(results.map((result) => Object.keys(result)[0])).toEqual(["get", "get", "error", "get"]);
  expect(results[2]).toMatchObject({ error: { code: status.RESOURCE_EXHAUSTED } });
});

test("ACL: calls, batch operations and streams need the permissions of their commands", async () => {
  const node = new FakeNode();
  const connections = new Connections(node, { ...testServerInfo, secrets: testSecrets });
  const admin = new FakeClient(connections);
  admin.ask("ACL", "SETUSER", "admin", "on", "nopass", "+@all");
  admin.ask("AUTH", "admin", "");
  admin.ask("ACL", "SETUSER", "default", "off");
  admin.ask("ACL", "SETUSER", "reader", "on", ">secret", "~a*", "+get", "+cluster|shards");
  const finished: FinishedCall[] = [];
  const { access } = connections;
  const client = await serve(node, { access, onCall: (call) => finished.push(call) });
  const metadata = { authorization: `Basic ${Buffer.from("reader:secret").toString("base64")}` };
  const [mine, other] = [{ key: bytes("a1") }, { key: bytes("b1") }];
  await expect(client.call("Get", mine)).rejects.toMatchObject({ code: status.UNAUTHENTICATED });
  expect(finished).toMatchObject([{ method: "sherd.v1.Store/Get", result: "UNAUTHENTICATED" }]);
  expect(await client.call("Get", mine, { metadata })).toMatchObject({ found: false });
  const denied = { code: status.PERMISSION_DENIED };
  await expect(client.call("Get", other, { metadata })).rejects.toMatchObject(denied);
  await expect(client.call("OpenSession", {}, { metadata })).rejects.toMatchObject(denied);
  const operations = [{ get: mine }, { get: other }, { delete: mine }];
  expect(await client.call("Batch", { operations }, { metadata })).toMatchObject({
    results: [{ get: { found: false } }, { error: denied }, { error: denied }],
  });
  const ended = (service: string, name: string): Promise<unknown> =>
    new Promise((resolve) => client.stream(service, name, {}, { metadata }).on("error", resolve).resume());
  expect(await ended("Store", "Scan")).toMatchObject(denied);
  // The user may watch until the ACL rules change.
  const watching = ended("Cluster", "Watch");
  await eventually(() => expect(finished.at(-1)).toMatchObject({ method: "sherd.v1.Store/Scan" }));
  admin.ask("ACL", "SETUSER", "reader", "-cluster|shards");
  expect(await watching).toMatchObject(denied);
});
