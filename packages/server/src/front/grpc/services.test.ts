import http2 from "node:http2";
import { Client, credentials, type ServiceDefinition, type ServiceError, status } from "@grpc/grpc-js";
import { afterEach, expect, test, vi } from "vitest";
import { FakeNode } from "../../core/service/connection/testing/fake-node.ts";
import { startGrpc } from "./index.ts";
import { loadProto } from "./protos.ts";
import { kvStoreService } from "./service.ts";

const HOST = "127.0.0.1";
/** A timeout that suffices on a busy host. A passing test does not wait for it. */
const eventually = (check: () => void): Promise<void> => vi.waitFor(check, 10_000);
const SERVING = 1;
const NOT_SERVING = 2;
const SERVICE_UNKNOWN = 3;

const open: { close(): unknown }[] = [];
afterEach(async () => {
  for (const one of open.splice(0).reverse()) await one.close();
});

async function connect(node: FakeNode): Promise<{ client: Client; closeServer: () => Promise<void> }> {
  const front = await startGrpc(node, { host: HOST, port: 0 });
  const client = new Client(`${HOST}:${front.port}`, credentials.createInsecure());
  let closed: Promise<void> | undefined;
  const closeServer = (): Promise<void> => {
    closed ??= front.close();
    return closed;
  };
  open.push({ close: closeServer }, client);
  return { client, closeServer };
}

const HEALTH = loadProto("health.proto").services.get("grpc.health.v1.Health") as ServiceDefinition;
const REFLECTION = loadProto("reflection.proto").services.get(
  "grpc.reflection.v1.ServerReflection",
) as ServiceDefinition;

function check(client: Client, service: string): Promise<number> {
  const { path, requestSerialize, responseDeserialize } = HEALTH["Check"] as ServiceDefinition[string];
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest(path, requestSerialize, responseDeserialize, { service }, (error, reply) =>
      error === null ? resolve((reply as { status: number }).status) : reject(error),
    );
  });
}

/** Collects a watcher's messages, and `end` when the stream ends without an error. */
function watch(client: Client, service: string): (number | string)[] {
  const { path, requestSerialize, responseDeserialize } = HEALTH["Watch"] as ServiceDefinition[string];
  const told: (number | string)[] = [];
  const stream = client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, { service });
  stream.on("data", (reply: { status: number }) => told.push(reply.status));
  stream.on("end", () => told.push("end"));
  stream.on("error", (error: ServiceError) => told.push(status[error.code] as string));
  return told;
}

type Reply = Record<string, Record<string, unknown>>;

/** Sends all requests on one stream, and returns the replies in order. */
function reflect(client: Client, requests: readonly object[], version = "v1"): Promise<Reply[]> {
  const { path, requestSerialize, responseDeserialize } = REFLECTION[
    "ServerReflectionInfo"
  ] as ServiceDefinition[string];
  const stream = client.makeBidiStreamRequest(path.replace("v1", version), requestSerialize, responseDeserialize);
  const replies: Reply[] = [];
  return new Promise((resolve, reject) => {
    stream.on("data", (reply: Reply) => replies.push(reply));
    stream.on("end", () => resolve(replies));
    stream.on("error", reject);
    for (const request of requests) stream.write(request);
    stream.end();
  });
}

test("health: the node and its services serve when the node is ready; others are not known", async () => {
  const node = new FakeNode();
  const { client } = await connect(node);
  const names = ["", "KVStore", "sherd.v1.Store", "sherd.v1.Cluster"];
  const checked = (): Promise<number[]> => Promise.all(names.map((name) => check(client, name)));
  expect(await checked()).toEqual(names.map(() => SERVING));
  node.ready = false;
  expect(await checked()).toEqual(names.map(() => NOT_SERVING));
  await expect(check(client, "Other")).rejects.toMatchObject({ code: status.NOT_FOUND });
});

test("health: watchers get changes and the shutdown, which they do not delay", async () => {
  const node = new FakeNode();
  const { client, closeServer } = await connect(node);
  const told = watch(client, "KVStore");
  const other = watch(client, "Other");
  await eventually(() => expect(told).toEqual([SERVING]));
  node.ready = false;
  await eventually(() => expect(told).toEqual([SERVING, NOT_SERVING]));
  node.ready = true;
  await eventually(() => expect(told).toEqual([SERVING, NOT_SERVING, SERVING]));
  await closeServer();
  await eventually(() => expect(told).toEqual([SERVING, NOT_SERVING, SERVING, NOT_SERVING, "end"]));
  expect(other).toEqual([SERVICE_UNKNOWN, "end"]);
});

test.each(["v1", "v1alpha"])("reflection %s: the services, and the file of each symbol", async (version) => {
  const { client } = await connect(new FakeNode());
  const [list, ...files] = await reflect(
    client,
    [
      { list_services: "" },
      { file_containing_symbol: "KVStore" },
      { file_containing_symbol: ".KVStore.Get" },
      { file_containing_symbol: "KeyValuePair" },
      { file_by_filename: "root.proto" },
    ],
    version,
  );
  expect(list?.["list_services_response"]).toEqual({
    service: [
      "sherd.v1.Store",
      "sherd.v1.Cluster",
      "KVStore",
      "grpc.health.v1.Health",
      "grpc.reflection.v1.ServerReflection",
    ].map((name) => ({ name })),
  });
  const descriptor = Buffer.from(loadProto("kvstore.proto").descriptor);
  expect(files.map((reply) => reply["file_descriptor_response"])).toEqual(
    files.map(() => ({ file_descriptor_proto: [descriptor] })),
  );
});

test("reflection: an unknown symbol gets an error response, and the stream stays open", async () => {
  const { client } = await connect(new FakeNode());
  const replies = await reflect(client, [
    { file_containing_symbol: "constructor" },
    { file_by_filename: "../../etc/passwd" },
    { file_containing_extension: { containing_type: "KVStore", extension_number: 1 } },
    { all_extension_numbers_of_type: "String" },
    { all_extension_numbers_of_type: "Other" },
    {},
  ]);
  expect(replies.map((reply) => reply["error_response"]?.["error_code"])).toEqual([
    status.NOT_FOUND,
    status.NOT_FOUND,
    status.NOT_FOUND,
    undefined,
    status.NOT_FOUND,
    status.UNIMPLEMENTED,
  ]);
});

test("the server's schema and proto/kvstore.proto have the same wire format", () => {
  const published = loadProto("kvstore.proto").services.get("KVStore") as ServiceDefinition;
  const sample = { Data: "é", Key: "k\0", Value: "värde", Success: true, Exists: true, Error: "ERROR: x" };
  const bytes = Object.fromEntries(
    Object.entries(sample).map(([name, value]) => [name, typeof value === "string" ? Buffer.from(value) : value]),
  );
  expect(Object.keys(kvStoreService)).toEqual(Object.keys(published));
  for (const [name, method] of Object.entries(kvStoreService)) {
    const theirs = published[name] as ServiceDefinition[string];
    expect(method.path).toBe(theirs.path);
    expect(method.requestSerialize(bytes)).toEqual(theirs.requestSerialize(sample));
    expect(method.responseSerialize(bytes)).toEqual(theirs.responseSerialize(sample));
  }
});

test("a client moves to a new connection before its stream ids run out, and no call fails", async () => {
  const connects = vi.spyOn(http2, "connect");
  open.push({ close: () => connects.mockRestore() });
  const { client, closeServer } = await connect(new FakeNode());
  const told = watch(client, "");
  await eventually(() => expect(told).toEqual([SERVING]));
  (connects.mock.results[0]!.value as { setNextStreamID(id: number): void }).setNextStreamID(2 ** 31 - 201);
  const work = async (): Promise<void> => {
    for (let call = 0; call < 10; call += 1) expect(await check(client, "")).toBe(SERVING);
  };
  const workers: Promise<void>[] = [];
  // Some calls begin while the GOAWAY is on its way.
  for (; workers.length < 20; await new Promise(setImmediate)) workers.push(work());
  await Promise.all(workers);
  expect(connects).toHaveBeenCalledTimes(2);
  await closeServer();
  await eventually(() => expect(told).toEqual([SERVING, NOT_SERVING, "end"]));
});
