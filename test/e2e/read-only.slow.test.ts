import { fileURLToPath } from "node:url";
import { credentials, loadPackageDefinition, type ServiceClientConstructor } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { connect as connectClient, RespConnection, RespError, type RespValue } from "@sherd/client";
import { sherd } from "@sherd/testkit";
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from "vitest";
import { TestCluster } from "../harness/cluster.ts";

const PROTO = fileURLToPath(new URL("../../packages/server/proto/kvstore.proto", import.meta.url));
const LIBRARY = `#!lua name=lib
redis.register_function('put', function() return redis.call('set', 'a', 'x') end)
redis.register_function{function_name='peek', callback=function() return redis.call('get', 'a') end, flags={'no-writes'}}`;
/** The keys a and b are in different shards. */
const WRITES = [
  "SET a x",
  "MSET a x b x",
  "DEL a b",
  "RENAME a b",
  "GETEX a PX 1",
  "BLPOP list 0",
  "XGROUP CREATE s g $ MKSTREAM",
  "JSON.SET j $ 1",
  "FLUSHALL",
  "FLUSHDB",
  "SWAPDB 0 1",
  "FT.CREATE new SCHEMA t TAG",
  "FT.ALTER i SCHEMA ADD u TAG",
  "FT.ALIASUPDATE a i",
  "FT.DROPINDEX i",
  "SCRIPT FLUSH",
  "FUNCTION FLUSH",
  "FCALL put 0",
  "EVAL redis.call('set','a','x') 1 a",
  "EVAL redis.call('mset','a','x','b','x') 0",
  "EVAL redis.call('flushall') 0",
];
const READ = "EVAL return(redis.call('mget','a','b')) 1 a";
const CREATE_INDEX = "FT.CREATE i PREFIX 1 doc: SCHEMA t TAG";
const REFUSED = expect.stringContaining("READONLY You can't write");
const END_LOAD = "SHERD.STANDBY REPORT 1 DOUBTFUL";
const WAIT = { timeout: 20_000 };

let cluster: TestCluster;

function plain(value: RespValue): unknown {
  if (value instanceof RespError) return value.message;
  if (value instanceof Uint8Array) return Buffer.from(value).toString();
  return Array.isArray(value) ? value.map(plain) : value;
}

/** The returned function sends a pipeline, and returns its last reply. */
async function connect(port = cluster.firstNode.respPort) {
  const connection = await RespConnection.open({ host: "127.0.0.1", port });
  onTestFinished(() => connection.destroy());
  return async (...lines: string[]) =>
    (await Promise.all(lines.map((line) => connection.call(line.split(" ")).then(plain)))).at(-1);
}

async function callGrpc(method: string, request: object): Promise<string> {
  const KvStore = loadPackageDefinition(loadSync(PROTO))["KVStore"] as ServiceClientConstructor;
  const grpc = new KvStore(`127.0.0.1:${cluster.firstNode.grpcPort}`, credentials.createInsecure());
  onTestFinished(() => grpc.close());
  return JSON.stringify(await new Promise((done) => grpc[method]?.(request, (...all: unknown[]) => done(all))));
}

beforeAll(async () => {
  cluster = await TestCluster.shared({ nodes: 1, replicas: 1, shards: 2 });
  const connection = await RespConnection.open({ host: "127.0.0.1", port: cluster.firstNode.respPort });
  await connection.call(["FUNCTION", "LOAD", LIBRARY]);
  connection.destroy();
});
afterAll(() => cluster.dispose());
beforeEach(async () => {
  const send = await connect();
  expect(await send(END_LOAD, "CONFIG SET read-only no", "RPUSH list x", CREATE_INDEX, "MSET a 1 b 2")).toBe("OK");
});

test.each(["CONFIG SET read-only yes", "SHERD.STANDBY FENCE"])("after %s, only reads work", async (command) => {
  const [send, blocked, queued] = [await connect(), await connect(), await connect()];
  const pop = blocked("BLPOP empty 0");
  await send("HSET doc:1 t x");
  await queued("MULTI", "SET a x");
  await expect.poll(() => send("INFO clients"), WAIT).toContain("blocked_clients:1");
  await send(command);
  expect([await pop, await queued("EXEC")]).toEqual([REFUSED, REFUSED]);
  for (const line of WRITES) expect(await send(line), line).toEqual(REFUSED);
  expect(await send("MULTI", "SET a x")).toEqual(REFUSED);
  expect(await send("EXEC")).toContain("EXECABORT");
  expect(await send("MULTI", READ, "FCALL put 0", "EXEC")).toEqual([["1", "2"], REFUSED]);
  expect([await send(READ), await send("FCALL peek 0")]).toEqual([["1", "2"], "1"]);
  expect(await send("FT.SEARCH i @t:{x} NOCONTENT")).toEqual([1, "doc:1"]);
  expect(await send(`SHERD.ONCE 1 1 1 ${READ}`)).toEqual(REFUSED);
  expect(await send("XREAD BLOCK 100 STREAMS s $")).toBeNull();
  expect(await send("SHERD.EXPIRY RESUME")).toBe("OK");
  expect(await send("ACL SETUSER u on nopass ~a +@all", "AUTH u any", READ)).toMatch(/permission|access/);

  expect(await callGrpc("Put", { Key: "a", Value: "x" })).toContain("read only");
  expect(await send("GET a")).toBe("1");
});

test("the follower's connection is exempt from the setting until RESET, but not from a fence", async () => {
  const [send, onClusterPort] = [await connect(), await connect(cluster.firstNode.clusterPort)];
  expect(await send("SHERD.STANDBY WRITER", "SHERD.STANDBY FENCE")).toHaveLength(4);
  for (const line of WRITES) expect(await send(line), line).toEqual(REFUSED);
  expect(await onClusterPort("SHERD.STANDBY WRITER", "FLUSHALL")).toEqual(REFUSED);
  expect(await send("SET a x", "GET a")).toBe("1");
  expect(await send("SHERD.STANDBY BEGIN", "MULTI", "INCR a", "INCR b", "EXEC")).toEqual([2, 3]);
  expect(await send(`SHERD.STANDBY REPORT ${Date.now()}`, "RESET", "INCR a")).toEqual(REFUSED);
  expect(await send(`EVALSHA ${String(await send("SCRIPT LOAD return(7)"))} 0`)).toBe(7);
});

test("the lag of a standby grows without reports, also after a restart, and ends with the promotion", async () => {
  const { name, httpPort } = cluster.firstNode;
  const status = async () => (await sherd("status", "--url", `127.0.0.1:${cluster.firstNode.respPort}`)).output;
  const lag = async (): Promise<number> => {
    const metrics = await (await fetch(`http://127.0.0.1:${httpPort}/metrics`)).text();
    return Number(/^sherd_standby_lag_seconds (.*)/m.exec(metrics)?.[1]);
  };
  const report = (agoMs: number): string => `SHERD.STANDBY REPORT ${Date.now() - agoMs}`;
  const send = await connect();
  await send("SHERD.STANDBY BEGIN", "SHERD.EXPIRY SUSPEND 9");
  expect(await status()).toContain("read-only standby. It is incomplete");
  await send(report(1_000_000), report(-1_000_000));
  await expect.poll(async () => (await cluster.status()).standby?.isLoading, WAIT).toBe(false);
  await expect.poll(lag, WAIT).toBeGreaterThanOrEqual(1_000);
  const before = await lag();
  await cluster.kill(name);
  await cluster.start(name);
  await expect.poll(lag, WAIT).toBeGreaterThan(before);
  const text = await status();
  expect(text).toMatch(/It is 1\d{3}\.\d s behind its source/);
  expect(text).toContain("more than 2 minutes behind");
  expect(text).not.toContain("migration");
  expect(await (await connect())("CONFIG SET read-only no", report(0), "SET a x")).toBe("OK");
  await expect.poll(lag, WAIT).toBeNaN();
});

test("a standby hides expired keys and fields from reads, until its follower renews them", async () => {
  const [follower, send] = [await connect(), await connect()];
  const reads = ["GET a", "PEXPIRETIME a", "EXISTS a b", "HEXISTS h f", "KEYS a", "FCALL peek 0", READ];
  const replies = () => Promise.all(reads.map((line) => send(line)));
  await follower("FLUSHALL", "SHERD.EXPIRY SUSPEND", "SHERD.STANDBY WRITER", "SHERD.STANDBY BEGIN");
  await follower("SET a 1 PXAT 5", "SET b 2 PXAT 5", "HSETEX h PXAT 5 FIELDS 1 f 1", reportNow());
  expect(await replies()).toEqual([null, -2, 0, 0, [], null, [null, null]]);
  expect([await send("SCAN 0"), await send("DBSIZE")]).toEqual([["0", ["h"]], 3]);
  expect(await callGrpc("Get", { Data: "a" })).not.toContain('"Exists":true');

  const laterMs = Date.now() + 3_600_000;
  const renewals = [`PEXPIREAT a ${laterMs}`, "HPERSIST h FIELDS 1 f", "RENAME b c"];
  expect(await follower("MULTI", ...renewals, "EXEC")).toEqual([1, [1], "OK"]);
  expect(await replies()).toEqual(["1", laterMs, 1, 1, ["a"], "1", ["1", null]]);
  expect(await callGrpc("Get", { Data: "a" })).toContain('"Exists":true');
  expect(await follower("SHERD.EXPIRY RESUME", "CONFIG SET read-only no", "EXISTS a c")).toBe(1);
});

test("a standby hides expired keys and fields from searches too, but a migration does not", async () => {
  const [follower, send] = [await connect(), await connect()];
  const search = () => send("FT.SEARCH i @t:{x} SORTBY t LIMIT 0 0");
  await follower("FLUSHALL", CREATE_INDEX, "SHERD.EXPIRY SUSPEND", "SHERD.STANDBY WRITER");
  await follower("HSET doc:1 t x", "PEXPIREAT doc:1 5", "HSET doc:2 u x", "HSETEX doc:2 PXAT 5 FIELDS 1 t x");
  expect([await search(), await send("HGET doc:1 t"), await send("HGET doc:2 t")]).toEqual([[2], "x", "x"]);
  await follower("SHERD.STANDBY BEGIN", reportNow());
  expect([await search(), await send("HGET doc:1 t"), await send("HGET doc:2 t")]).toEqual([[0], null, null]);
  expect(await send("FT.SEARCH i *")).toEqual([1, "doc:2", ["u", "x"]]);
  await follower("SHERD.STANDBY FENCE");
  expect([await search(), await send("HGET doc:1 t")]).toEqual([[0], null]);
  await follower("SHERD.STANDBY BEGIN", reportNow());
  expect(await follower("MULTI", "PERSIST doc:1", "HPERSIST doc:2 FIELDS 1 t", "EXEC")).toEqual([1, [1]]);
  expect(await search()).toEqual([2]);
});

const READS = [
  "GET a",
  "MGET a b",
  "SUNION x y a",
  "OBJECT ENCODING a",
  "SCAN 0",
  "KEYS *",
  "DBSIZE",
  "RANDOMKEY",
  "FT.SEARCH i *",
  "FT.INFO i",
  "FT.TAGVALS i t",
  "FT._LIST",
  "FCALL peek 0",
  "FUNCTION DUMP",
  "SHERD.SNAPSHOT OPEN",
  READ,
];
const LOADING = expect.stringMatching(/^LOADING /);
const reportNow = (): string => `SHERD.STANDBY REPORT ${Date.now()}`;
const problems = async () => (await cluster.status()).nodes.flatMap((node) => node.problems.map(({ kind }) => kind));

test("during a load, only the follower sees data, and the node stays ready", async () => {
  const { clusterPort, httpPort } = cluster.firstNode;
  const [follower, send, blocked, queued] = [await connect(), await connect(), await connect(), await connect()];
  expect(await follower("SHERD.STANDBY REPORT 0")).toContain("not a standby");
  await follower("SHERD.STANDBY WRITER", "SHERD.STANDBY BEGIN", reportNow());
  const read = blocked("XREAD BLOCK 0 STREAMS stream $");
  expect(await queued("MULTI", "GET a", "GET b")).toBe("QUEUED");
  await expect.poll(() => send("INFO clients"), WAIT).toContain("blocked_clients:1");
  expect(await follower("SHERD.STANDBY REPORT 0", "XADD stream * f v", "SET a 5", "GET a")).toBe("5");
  expect([await read, await queued("EXEC")]).toEqual([LOADING, LOADING]);
  for (const line of READS) expect(await send(line), line).toEqual(LOADING);
  expect(await (await connect(clusterPort))("READONLY", "GET a")).toEqual(LOADING);
  for (const line of ["PING", "CONFIG GET read-only", "ACL LIST", "SHERD.ARCHIVE MAP", "SHERD.EXPIRY STATUS"])
    expect(String(await send(line)), line).not.toMatch(/^(LOADING|ERR)/);
  expect(await callGrpc("Get", { Data: "a" })).toContain("is loading");
  expect(await send("INFO")).toContain("\nloading:1");
  expect(await problems()).toContain("standby-loading");
  for (const path of ["readyz", "servingz"])
    expect((await fetch(`http://127.0.0.1:${httpPort}/${path}`)).status).toBe(200);
  await follower(`${reportNow()} DOUBTFUL`);
  expect(await send("GET a")).toBe("5");
  expect(await problems()).toContain("standby-doubtful");
  await follower(reportNow());
  expect((await problems()).join()).not.toContain("standby");
  await follower("SHERD.STANDBY REPORT 0");
  expect(await send("CONFIG SET read-only no")).toMatch(/^ERR this standby is being loaded/);
  expect(await send("GET a")).toEqual(LOADING);
  expect(await send(END_LOAD, "CONFIG SET read-only no", "GET a")).toBe("5");
  expect(String(await send("SHERD.ARCHIVE MAP"))).toContain('"wasStandby":true');
  expect(String(await send("SHERD.STANDBY BEGIN", "SHERD.ARCHIVE MAP"))).not.toContain("wasStandby");
});

test("opening resumes expiry only on a standby, and leaves the checkpoint to a promotion", async () => {
  const [promotion, send] = [await connect(), await connect()];
  const checkpoint = "sherd-copy:checkpoint:standby";
  await send("SHERD.EXPIRY SUSPEND 5", `SET ${checkpoint} x`, "SHERD.STANDBY FENCE", "CONFIG SET read-only no");
  expect([await send("SHERD.EXPIRY STATUS"), await send(`GET ${checkpoint}`)]).toEqual([[5], "x"]);
  await promotion("SHERD.STANDBY WRITER", "SHERD.STANDBY BEGIN", "SHERD.STANDBY FENCE", "CONFIG SET read-only no");
  expect([await send("SHERD.EXPIRY STATUS"), await send(`GET ${checkpoint}`)]).toEqual([[], "x"]);
  await send("SHERD.EXPIRY SUSPEND 5", "SHERD.STANDBY BEGIN", "SHERD.STANDBY FENCE", "CONFIG SET read-only no");
  expect([await send("SHERD.EXPIRY STATUS"), await promotion(`GET ${checkpoint}`)]).toEqual([[5], "x"]);
  await send(END_LOAD, "CONFIG SET read-only no");
  expect([await send("SHERD.EXPIRY STATUS"), await send(`GET ${checkpoint}`)]).toEqual([[], null]);
});

test("a delayed report does not end a later load, and a load does not lift a fence", async () => {
  const [old, send] = [await connect(), await connect()];
  await old("SHERD.STANDBY BEGIN", reportNow());
  await send("SHERD.STANDBY REPORT 0");
  expect(await old(reportNow())).toContain("TRYAGAIN");
  expect(await send("GET a")).toEqual(LOADING);
  expect(await old(reportNow(), "GET a")).toBe("1");
  expect(await send("SHERD.STANDBY FENCE", "SHERD.STANDBY REPORT 0")).toContain("has fenced this standby");
});

test("the client fails writes at once, keeps its session, and waits for the end of a load", async () => {
  const send = await connect();
  await send("SHERD.STANDBY BEGIN");
  const client = await connectClient({ addresses: [`127.0.0.1:${cluster.firstNode.respPort}`] });
  onTestFinished(() => client.destroy());
  const refused = { code: "SHERD_CLIENT_REFUSED", outcome: "not-done", message: REFUSED };
  await expect(client.increment("a")).rejects.toMatchObject(refused);
  await expect(client.transaction(async (transaction) => transaction.put("a", "x"))).rejects.toMatchObject(refused);
  await send("CONFIG RESETSTAT");
  const read = client.get("a");
  await expect.poll(() => send("INFO errorstats"), WAIT).toContain("LOADING");
  await send(END_LOAD, "CONFIG SET read-only no");
  expect([await read, await client.increment("a")]).toEqual(["1", 2]);
});
