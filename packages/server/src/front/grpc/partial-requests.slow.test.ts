import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import { status } from "@grpc/grpc-js";
import { afterEach, expect, test, vi } from "vitest";
import { PARTIAL_COMMAND_CHECK_MS } from "../../core/base/index.ts";
import { FakeNode } from "../../core/service/connection/testing/fake-node.ts";
import { startGrpc } from "./index.ts";
import { PARTIAL_BYTES_MAX, RECEIVE_BYTES_MAX } from "./limits.ts";
import { kvStoreService } from "./service.ts";

const HOST = "127.0.0.1";
const open: { close(): unknown }[] = [];
afterEach(async () => {
  for (const one of open.splice(0).reverse()) await one.close();
  vi.useRealTimers();
});

async function session(): Promise<ClientHttp2Session> {
  const front = await startGrpc(new FakeNode(), { host: HOST, port: 0 });
  const client = connect(`http://${HOST}:${front.port}`, { maxSessionMemory: 2_000 });
  open.push(front, client);
  return client;
}

interface Put {
  readonly stream: ClientHttp2Stream;
  /** Resolves to the gRPC status once the stream is closed, even if the client never ends it. */
  readonly status: Promise<number>;
}

function put(client: ClientHttp2Session): Put {
  const headers = { ":method": "POST", ":path": "/KVStore/Put", "content-type": "application/grpc", te: "trailers" };
  const stream = client.request(headers);
  let code = -1;
  stream.on("response", (response) => {
    code = Number(response["grpc-status"] ?? code);
  });
  stream.on("trailers", (trailers) => {
    code = Number(trailers["grpc-status"]);
  });
  stream.resume();
  return { stream, status: new Promise((resolve) => stream.once("close", () => resolve(code))) };
}

function message(bytes: Uint8Array, length = bytes.length): Buffer {
  const header = Buffer.alloc(5);
  header.writeUInt32BE(length, 1);
  return Buffer.concat([header, bytes]);
}

const whole = (): Buffer => message(kvStoreService["Put"]?.requestSerialize({ Key: Buffer.from("k") }) as Buffer);

test("partial messages share one limit, so that a connection cannot fill the memory", async () => {
  const client = await session();
  const bytes = RECEIVE_BYTES_MAX / 16;
  const part = message(Buffer.alloc(bytes - 1), bytes);
  const most = Math.floor(PARTIAL_BYTES_MAX / part.length);
  const puts = Array.from({ length: most + 1 }, () => put(client));
  for (const { stream } of puts) stream.write(part);
  expect(await Promise.race(puts.map((each) => each.status))).toBe(status.RESOURCE_EXHAUSTED);

  // A small message is still accepted, and the memory of the others is released when they end.
  const small = put(client);
  small.stream.end(whole());
  expect(await small.status).toBe(status.OK);
  for (const { stream } of puts) stream.destroy();
  const again = Array.from({ length: most - 1 }, () => put(client));
  for (const { stream } of again) stream.end(part);
  for (const each of again) expect(await each.status).not.toBe(status.RESOURCE_EXHAUSTED);
});

test("a call whose message stalls is cancelled, and its stream closed", async () => {
  vi.useFakeTimers({ toFake: ["setInterval"] });
  const client = await session();
  const stopped = put(client);
  stopped.stream.write(message(Buffer.alloc(100), 200));
  const other = put(client);
  other.stream.end(whole());
  expect(await other.status).toBe(status.OK);
  vi.advanceTimersByTime(2 * PARTIAL_COMMAND_CHECK_MS);
  expect(await stopped.status).toBe(status.DEADLINE_EXCEEDED);
});
