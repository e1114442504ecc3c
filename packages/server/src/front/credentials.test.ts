import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { gzipSync } from "node:zlib";
import { Client, credentials, Metadata, type ServiceError, status } from "@grpc/grpc-js";
import { afterEach, expect, test, vi } from "vitest";
import { AUTH_FAILURES_MAX, LEADER_WAIT_MS } from "../core/base/index.ts";
import { testSecrets } from "../core/execution/acl/testing/rules.ts";
import { errorReply } from "../core/execution/commands/index.ts";
import { Connections } from "../core/service/connection/index.ts";
import { FakeClient, testServerInfo } from "../core/service/connection/testing/fake-client.ts";
import { FakeNode } from "../core/service/connection/testing/fake-node.ts";
import { startGrpc } from "./grpc/index.ts";
import { UNAUTHENTICATED_MESSAGE_BYTES_MAX } from "./grpc/limits.ts";
import { startHttp } from "./http/index.ts";

const HOST = "127.0.0.1";
const closing: (() => unknown)[] = [];
afterEach(async () => {
  for (const close of closing.splice(0).reverse()) await close();
});

const basic = (user: string, password: string): string =>
  `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}`;

interface World {
  readonly node: FakeNode;
  readonly admin: FakeClient;
  readonly grpcPort: number;
  http(path: string, authorization?: string): Promise<number>;
  /** Returns the status of a call of the service, or OK. */
  grpc(method: "Get" | "Put" | "Delete", key: string, authorization?: string): Promise<string>;
}

const start = (...users: string[]): Promise<World> => startOn(new FakeNode({ shards: 1 }), ...users);

async function startOn(node: FakeNode, ...users: string[]): Promise<World> {
  const connections = new Connections(node, { ...testServerInfo, secrets: testSecrets });
  const admin = new FakeClient(connections);
  for (const user of users) expect(admin.ask("ACL", "SETUSER", ...user.split(" "))).toBe("OK");
  const { access } = connections;
  const http = await startHttp(node, { host: HOST, port: 0, access });
  const grpc = await startGrpc(node, { host: HOST, port: 0, access });
  const client = new Client(`${HOST}:${grpc.port}`, credentials.createInsecure());
  closing.push(
    () => http.close(),
    () => grpc.close(),
    () => client.close(),
  );
  return {
    node,
    admin,
    grpcPort: grpc.port,
    async http(path, authorization) {
      const headers: Record<string, string> = authorization === undefined ? {} : { authorization };
      return (await fetch(`http://${HOST}:${http.port}${path}`, { headers })).status;
    },
    grpc(method, key, authorization) {
      const metadata = new Metadata();
      if (authorization !== undefined) metadata.set("authorization", authorization);
      // The first field of each request is a string, the key.
      const request = Buffer.concat([Buffer.from([0x0a, key.length]), Buffer.from(key)]);
      const bytes = (value: Buffer): Buffer => value;
      return new Promise((resolve) => {
        client.makeUnaryRequest(`/KVStore/${method}`, bytes, bytes, request, metadata, (error: ServiceError | null) =>
          resolve(error === null ? "OK" : (status[error.code] as string)),
        );
      });
    },
  };
}

test("without users, no password is required", async () => {
  const { grpc, http } = await start();
  expect(await grpc("Put", "a")).toBe("OK");
  expect([await http("/status"), await http("/healthz")]).toEqual([200, 200]);
  expect(await grpc("Get", "a", basic("nobody", "x"))).toBe("UNAUTHENTICATED");
});

test("gRPC: the same users, passwords and rules as a connection's", async () => {
  const { grpc, node, admin } = await start("alice on >pw ~app:* +get +set", "default >secret");
  expect(await grpc("Get", "app:1")).toBe("UNAUTHENTICATED");
  expect(await grpc("Get", "app:1", basic("alice", "wrong"))).toBe("UNAUTHENTICATED");
  expect(await grpc("Get", "app:1", "Bearer abc")).toBe("UNAUTHENTICATED");
  expect(await grpc("Get", "app:1", basic("alice", "pw"))).toBe("OK");
  expect(await grpc("Put", "app:1", basic("alice", "pw"))).toBe("OK");
  expect(await grpc("Get", "other", basic("alice", "pw"))).toBe("PERMISSION_DENIED");
  expect(await grpc("Delete", "app:1", basic("alice", "pw"))).toBe("PERMISSION_DENIED");
  expect(await grpc("Delete", "app:1", basic("default", "secret"))).toBe("OK");
  expect([...node.rows.keys()]).toEqual([]);
  expect(node.warnings[0]).toMatchObject({ user: "alice", address: HOST, protocol: "gRPC" });
  const entries = admin.ask("ACL", "LOG") as unknown[][];
  expect(entries.map((entry) => [entry[3], entry[7], entry[9]])).toEqual([
    ["command", "del", "alice"],
    ["key", "other", "alice"],
    ["auth", "gRPC", "(unknown user)"],
    ["auth", "gRPC", "alice"],
  ]);
  expect(admin.ask("ACL", "SETUSER", "alice", "off")).toBe("OK");
  expect(await grpc("Get", "app:1", basic("alice", "pw"))).toBe("UNAUTHENTICATED");
});

test("gRPC: an unauthenticated call is rejected before its message arrives", async () => {
  const { grpcPort, grpc } = await start("default >secret");
  const session = connectHttp2(`http://${HOST}:${grpcPort}`);
  closing.push(() => session.destroy());
  for (const authorization of [undefined, basic("default", "wrong")]) {
    const stream = session.request({
      ":method": "POST",
      ":path": "/KVStore/Put",
      "content-type": "application/grpc",
      te: "trailers",
      ...(authorization !== undefined && { authorization }),
    });
    // 8 MiB are announced and never sent.
    stream.write(Buffer.from([0, 0, 0x80, 0, 0, 0x0a]));
    const [headers] = (await once(stream, "response")) as [Record<string, unknown>];
    expect(headers["grpc-status"]).toBe(String(status.UNAUTHENTICATED));
    stream.close();
  }
  expect(await grpc("Get", "a", basic("default", "secret"))).toBe("OK");
});

test("gRPC: health and reflection accept only small messages", async () => {
  const { grpcPort } = await start();
  const session = connectHttp2(`http://${HOST}:${grpcPort}`);
  closing.push(() => session.destroy());
  const health = "/grpc.health.v1.Health/Check";
  for (const path of [health, "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo"]) {
    const stream = session.request({
      ":method": "POST",
      ":path": path,
      "content-type": "application/grpc",
      te: "trailers",
    });
    const prefix = Buffer.alloc(5);
    prefix.writeUInt32BE(UNAUTHENTICATED_MESSAGE_BYTES_MAX + 1, 1);
    // The message itself never comes.
    stream.write(prefix);
    const [headers] = (await once(stream, "response")) as [Record<string, unknown>];
    expect(headers["grpc-status"]).toBe(String(status.RESOURCE_EXHAUSTED));
    stream.close();
  }
  // The message is small when compressed.
  const stream = session.request({
    ":method": "POST",
    ":path": health,
    "content-type": "application/grpc",
    "grpc-encoding": "gzip",
    te: "trailers",
  });
  const compressed = gzipSync(Buffer.alloc(UNAUTHENTICATED_MESSAGE_BYTES_MAX + 1));
  const prefix = Buffer.from([1, 0, 0, 0, 0]);
  prefix.writeUInt32BE(compressed.length, 1);
  stream.end(Buffer.concat([prefix, compressed]));
  const [headers] = (await once(stream, "response")) as [Record<string, unknown>];
  expect(headers["grpc-status"]).toBe(String(status.RESOURCE_EXHAUSTED));
});

test("gRPC: as in RESP, too many wrong passwords in a row close the connection", async () => {
  const { grpcPort } = await start("alice on >pw ~* +@all", "default >secret");
  const session = connectHttp2(`http://${HOST}:${grpcPort}`);
  session.on("error", () => {});
  closing.push(() => session.destroy());
  const closed = once(session, "close");
  const call = async (password: string): Promise<unknown> => {
    const stream = session.request({
      ":method": "POST",
      ":path": "/KVStore/Get",
      "content-type": "application/grpc",
      te: "trailers",
      authorization: basic("alice", password),
    });
    stream.end(Buffer.from([0, 0, 0, 0, 3, 0x0a, 1, 0x61]));
    stream.resume();
    const [headers] = (await once(stream, "response")) as [Record<string, unknown>];
    return headers["grpc-status"] ?? "message";
  };
  const wrong = String(status.UNAUTHENTICATED);
  for (let n = 1; n < AUTH_FAILURES_MAX; n += 1) expect(await call("guess")).toBe(wrong);
  // A correct password, as from another user behind the same proxy.
  expect(await call("pw")).toBe("message");
  for (let n = 1; n < AUTH_FAILURES_MAX; n += 1) expect(await call("guess")).toBe(wrong);
  expect(session.closed).toBe(false);
  // The reply may be lost when the connection closes.
  await Promise.race([call("guess"), closed]);
  await closed;
});

test("gRPC and HTTP: while the users are loading, calls wait briefly and then get a retryable error", async () => {
  const list = [{ name: "alice", rules: `on #${testSecrets.sha256Hex(Buffer.from("pw"))} ~* &* +@all` }];
  const node = new FakeNode({ shards: 1, mapIsCurrent: false, users: { version: 5, list } });
  const { grpc, http } = await startOn(node);
  const waited = grpc("Get", "a");
  // This user is known from the last run, so the call does not wait. Its reply shows that the earlier call has arrived.
  expect(await grpc("Get", "a", basic("alice", "pw"))).toBe("OK");
  expect(await grpc("Get", "a", basic("alice", "other"))).toBe("UNAVAILABLE");
  expect(node.warnings).toEqual([]);
  node.tick(1_000);
  node.tick(1_000 + LEADER_WAIT_MS);
  expect(await waited).toBe("UNAVAILABLE");
  expect(await grpc("Put", "a")).toBe("UNAVAILABLE");
  expect([...node.rows.keys()]).toEqual([]);
  // The status stays available to the users who could see it before the restart.
  expect([await http("/status"), await http("/healthz")]).toEqual([200, 200]);
  expect(await http("/status", basic("alice", "other"))).toBe(503);
  node.hearOfMap();
  expect(await grpc("Put", "a")).toBe("OK");
});

test("gRPC: a waiting call is admitted if no password turns out to be required", async () => {
  const node = new FakeNode({ shards: 1, mapIsCurrent: false });
  const { grpc } = await startOn(node);
  const waited = grpc("Put", "a");
  expect(await grpc("Get", "a", basic("nobody", "x"))).toBe("UNAVAILABLE");
  node.hearOfMap();
  expect(await waited).toBe("OK");
});

test("gRPC: a retried call is checked against the current rules", async () => {
  const { grpc, node, admin } = await start("alice on >pw ~* +@all", "default >secret");
  node.reply = () => errorReply("TRYAGAIN", "not now");
  const call = grpc("Put", "a", basic("alice", "pw"));
  await vi.waitFor(() => expect(node.executed).toContain("set"), 20_000);
  expect(admin.ask("AUTH", "secret")).toBe("OK");
  expect(admin.ask("ACL", "SETUSER", "alice", "-set")).toBe("OK");
  node.reply = undefined;
  expect(await call).toBe("PERMISSION_DENIED");
  expect(node.rows.size).toBe(0);
});

test("HTTP: health needs no password, and status needs the permission for INFO", async () => {
  const { http } = await start("prometheus on >pw +info", "alice on >pw ~* +get", "default >secret");
  expect(await http("/servingz")).toBe(200);
  expect([await http("/healthz"), await http("/readyz"), await http("/nothing")]).toEqual([200, 200, 404]);
  expect(await http("/status")).toBe(401);
  expect(await http("/metrics")).toBe(401);
  expect(await http("/status", basic("prometheus", "wrong"))).toBe(401);
  expect(await http("/status", basic("prometheus", "pw"))).toBe(200);
  expect(await http("/status", basic("alice", "pw"))).toBe(403);
  expect(await http("/status", "Basic ???")).toBe(401);
});

test("gRPC calls on keys need database 0", async () => {
  const { grpc } = await start("first on >pw ~* +@all db=0", "second on >pw ~* +@all db=1");
  expect(await grpc("Put", "k", basic("first", "pw"))).toBe("OK");
  expect(await grpc("Get", "k", basic("second", "pw"))).toMatch(/^PERMISSION_DENIED/);
});
