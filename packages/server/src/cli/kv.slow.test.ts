import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { type AddressInfo, createServer } from "node:net";
import { Readable } from "node:stream";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { FakeServer } from "../../../client/src/testing/fake-server.ts";
import { REQUEST_LIMITS } from "../core/base/index.ts";
import { openTarget } from "../remote/index.ts";
import { readValue, register } from "./kv.ts";
import { type GrpcStore, grpcStore, respStore } from "./testing/fake-stores.ts";
import { type CliResult, runCli } from "./testing/run-cli.ts";

const map = new Map<string, string>();
let resp: FakeServer;
let grpc: GrpcStore;

beforeEach(async () => {
  map.clear();
  resp = await respStore(map);
  grpc = await grpcStore(map, (key) => (key === "refused" ? "CLUSTERDOWN no leader" : undefined));
});

afterEach(async () => {
  grpc.stop();
  await resp.stop();
});

const protocols = ["resp", "grpc"] as const;

function sherd(protocol: (typeof protocols)[number], ...args: readonly string[]): Promise<CliResult> {
  const port = protocol === "resp" ? resp.port : grpc.port;
  return runCli(register, [...args, "--protocol", protocol, "--port", `${port}`]);
}

test.each(protocols)("put, get and delete over %s", async (protocol) => {
  expect(await sherd(protocol, "put", "greeting", "hello")).toEqual({ code: 0, out: "", err: "" });
  expect(await sherd(protocol, "get", "greeting")).toEqual({ code: 0, out: "hello", err: "" });
  expect(await sherd(protocol, "delete", "greeting")).toEqual({ code: 0, out: "", err: "" });
  expect(await sherd(protocol, "get", "greeting")).toEqual({ code: 1, out: "", err: "" });
  expect(await sherd(protocol, "delete", "greeting")).toMatchObject({ code: 0 });
});

test("set and del are aliases of put and delete", async () => {
  expect(await sherd("resp", "set", "greeting", "hello")).toEqual({ code: 0, out: "", err: "" });
  expect([...map]).toEqual([["greeting", "hello"]]);
  expect(await sherd("resp", "del", "greeting")).toEqual({ code: 0, out: "", err: "" });
  expect(map.size).toBe(0);
});

test.each(protocols)("an empty value is not a missing one, over %s", async (protocol) => {
  await sherd(protocol, "put", "empty", "");
  expect(await sherd(protocol, "get", "empty")).toEqual({ code: 0, out: "", err: "" });
});

test("values are printed byte for byte", async () => {
  const value = String.fromCharCode(...Array.from({ length: 256 }, (_, at) => at));
  map.set("bytes", value);
  expect((await sherd("resp", "get", "bytes")).out).toBe(value);
});

test("an error of the store is printed unchanged, with exit code 2", async () => {
  const { code, err } = await sherd("grpc", "put", "refused", "x");
  expect(err).toContain('SHERD_OPERATION_FAILED: put of "refused": CLUSTERDOWN no leader.');
  expect(code).toBe(2);
  const failing = await FakeServer.start(() => "-WRONGTYPE it is a list\r\n");
  const result = await runCli(register, ["get", "k", "--port", `${failing.port}`]);
  await failing.stop();
  expect(result).toMatchObject({ code: 2, out: "" });
  expect(result.err).toContain("WRONGTYPE it is a list. `sherd get` reads only strings.");
  expect(result.err).not.toContain("a write");
});

test("a port that replies in another protocol is reported as the wrong kind of port", async () => {
  const http = await FakeServer.start(() => "HTTP/1.1 400 Bad Request\r\n\r\n");
  const { err } = await runCli(register, ["get", "k", "--port", `${http.port}`]);
  await http.stop();
  expect(err).toMatch(/^SHERD_UNREACHABLE: .* replied, but it speaks HTTP, not RESP\. Pass the node's RESP port/);
  expect((await runCli(register, ["get", "k", "--port", `${grpc.port}`])).err).toMatch(/RESP port .* not its .*gRPC/);
});

test("gRPC at a port that speaks RESP or HTTP is reported as the wrong kind of port", async () => {
  const respServer = createServer((socket) => {
    socket.on("error", () => socket.destroy());
    socket.once("data", () => socket.end("-NOAUTH Authentication required.\r\n"));
  });
  const messages = await Promise.all(
    [respServer, createHttpServer()].map(async (server) => {
      await once(server.listen(0, "127.0.0.1"), "listening");
      onTestFinished(() => void server.close());
      const { port } = server.address() as AddressInfo;
      return openTarget({ protocol: "grpc", host: "127.0.0.1", port }).catch((error: Error) => error.message);
    }),
  );
  expect(messages).toEqual([
    expect.stringMatching(/^SHERD_UNREACHABLE: .* speaks RESP, not gRPC\. Pass the node's gRPC port/),
    expect.stringMatching(/^SHERD_UNREACHABLE: .* speaks HTTP, not gRPC\. Pass the node's gRPC port/),
  ]);
});

test("an unreachable store is an error, not a missing key", async () => {
  expect(await runCli(register, ["get", "k", "--port", "1"])).toMatchObject({ code: 2, out: "" });
  const { code, err } = await runCli(register, ["get", "k", "--protocol", "grpc", "--port", "1"]);
  expect(err).toContain("SHERD_UNREACHABLE");
  expect(code).toBe(2);
});

test("bytes that are not UTF-8 are rejected before they are sent over gRPC", async () => {
  const stdin = Readable.from([Buffer.from([0xff, 0xfe])]);
  const original = Object.getOwnPropertyDescriptor(process, "stdin") as PropertyDescriptor;
  Object.defineProperty(process, "stdin", { value: stdin, configurable: true });
  try {
    const { code, err } = await sherd("grpc", "put", "k", "-");
    expect(err).toContain("not UTF-8. Use --protocol resp");
    expect(code).toBe(2);
  } finally {
    Object.defineProperty(process, "stdin", original);
  }
  expect(map.size).toBe(0);
});

test("a value from standard input is read byte for byte, up to the size limit", async () => {
  const bytes = await readValue(Readable.from([Buffer.from([0, 0xff]), Buffer.from("\n")]));
  expect([...bytes]).toEqual([0, 0xff, 10]);
  const { argumentBytesMax } = REQUEST_LIMITS;
  const whole = Buffer.alloc(argumentBytesMax);
  expect((await readValue(Readable.from([whole]))).length).toBe(argumentBytesMax);
  await expect(readValue(Readable.from([whole, Buffer.from("x")]))).rejects.toThrow(`longer than ${argumentBytesMax}`);
});
