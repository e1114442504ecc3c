import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { FakeServer, OK } from "../../../client/src/testing/fake-server.ts";
import { dataPaths } from "../daemon/identity.ts";
import { lockDirectory } from "../platform/disk/index.ts";
import { register } from "./check.ts";
import { type GrpcStore, grpcStore, respStore, storeHandler } from "./testing/fake-stores.ts";
import { type CliResult, runCli } from "./testing/run-cli.ts";

const map = new Map<string, string>();
let resp: FakeServer;
let grpc: GrpcStore;
const others: FakeServer[] = [];

beforeEach(async () => {
  map.clear();
  resp = await respStore(map);
  grpc = await grpcStore(map);
});

afterEach(async () => {
  grpc.stop();
  await Promise.all([resp, ...others.splice(0)].map((server) => server.stop()));
});

const check = (...args: readonly string[]): Promise<CliResult> =>
  runCli(register, ["check", "--iterations", "200", ...args]);

test("a correct store passes over RESP", async () => {
  const { code, out, err } = await check("--port", `${resp.port}`, "--seed", "5");
  expect(out).toMatch(/^ok: 400 replies match the reference model \(.*seed 5\)\n$/);
  expect(err).toContain("check: 100 % (400 of 400)");
  expect(code).toBe(0);
});

test("--url names the store, and --json reports a success or the difference", async () => {
  const passed = await check("--url", `redis://127.0.0.1:${resp.port}`, "--seed", "5", "--json");
  expect(JSON.parse(passed.out)).toMatchObject({ ok: true, seed: 5, operations: 400 });
  const handler = storeHandler(map);
  const wrong = await FakeServer.start((args, connection) =>
    args[0] === "SET" ? "-ERR broken\r\n" : handler(args, connection),
  );
  others.push(wrong);
  const failed = await check("--url", `redis://127.0.0.1:${wrong.port}`, "--json");
  expect(JSON.parse(failed.out)).toMatchObject({
    ok: false,
    difference: { operation: 1, action: "put", key: expect.stringMatching(/^sherd-check:/) },
  });
  expect([passed.code, failed.code]).toEqual([0, 1]);
});

test("a correct store passes over gRPC", async () => {
  const { code, out } = await check("--protocol", "grpc", "--port", `${grpc.port}`);
  expect(out).toContain("ok: 400 replies");
  expect(code).toBe(0);
});

test("existing keys are untouched, and the check's keys are deleted", async () => {
  map.set("theirs", "value");
  for (const args of [
    ["--port", `${resp.port}`],
    ["--protocol", "grpc", "--port", `${grpc.port}`],
  ]) {
    expect(await check(...args)).toMatchObject({ code: 0 });
    expect([...map]).toEqual([["theirs", "value"]]);
  }
  const written = resp.commands.filter((command) => !command.startsWith("PING"));
  expect(written.filter((command) => !/^(SET|GET|DEL) sherd-check:\w+:\{[A-Z0-9]{30,50}\}/.test(command))).toEqual([]);
});

test("keys left by a killed check with the same seed do not affect the next check", async () => {
  const handler = storeHandler(map);
  let deletes = true;
  const forgetful = await FakeServer.start((args, connection) =>
    args[0] === "DEL" && !deletes ? "-ERR going down\r\n" : handler(args, connection),
  );
  others.push(forgetful);
  deletes = false;
  const first = await check("--port", `${forgetful.port}`, "--seed", "5");
  expect(first.err).toMatch(
    /Some keys with the prefix sherd-check:\w+: could not be removed: an error: ERR going down/,
  );
  expect(map.size).toBeGreaterThan(100);
  deletes = true;
  expect(await check("--port", `${forgetful.port}`, "--seed", "5")).toMatchObject({ code: 0 });
});

test("every connection authenticates, including the first", async () => {
  const handler = storeHandler(map);
  const known = new Set<unknown>();
  const guarded = await FakeServer.start((args, connection) => {
    if (args.join(" ") === "AUTH me secret") known.add(connection);
    else if (!known.has(connection)) return "-NOAUTH Authentication required.\r\n";
    else return handler(args, connection);
    return OK;
  });
  others.push(guarded);
  const { code, out, err } = await check("--port", `${guarded.port}`, "--user", "me", "--password", "secret");
  expect(err).not.toContain("NOAUTH");
  expect(out).toContain("ok: 400 replies");
  expect(code).toBe(0);
});

test("the first difference is printed with the command that reproduces it", async () => {
  const handler = storeHandler(map);
  const wrong = await FakeServer.start((args, connection) =>
    wrong.commands.length === 300 ? "-ERR broken\r\n" : handler(args, connection),
  );
  others.push(wrong);
  const { code, out } = await check("--port", `${wrong.port}`, "--seed", "5");
  expect(code).toBe(1);
  // A PING came before the operations.
  expect(out).toContain("SHERD_CHECK_FAILED: Operation 299 of 400 got a wrong reply.");
  expect(out).toMatch(/\n {2}key {8}sherd-check:\w+:\{[A-Z0-9]{30,50}\}\n/);
  expect(out).toContain("\n  got        an error: ERR broken\n");
  expect(out).toContain(
    `repeat     sherd check --protocol resp --host 127.0.0.1 --port ${wrong.port} --iterations 200 --seed 5\n`,
  );
});

test("an unreachable store is reported immediately", async () => {
  const { code, err } = await check("--port", "1");
  expect(err).toMatch(/^SHERD_UNREACHABLE: 127\.0\.0\.1:1: the connection was refused.* the cluster is running/);
  expect(code).toBe(2);
});

test("a directory without a node's data is rejected", async () => {
  const { code, err } = await check("--data", "/nowhere");
  expect(err).toContain("SHERD_CONFIG_INVALID: /nowhere is not the data directory of a node.");
  expect(code).toBe(2);
});

test("the errors for a parent directory and for a running node's directory say what to do", async () => {
  const parent = mkdtempSync(join(tmpdir(), "sherd-check-"));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const node = join(parent, "node-1");
  mkdirSync(dataPaths(node).store, { recursive: true });
  writeFileSync(dataPaths(node).identity, "");
  expect((await check("--data", parent)).err).toContain(`node directories in it, such as ${node}.`);
  const lock = await lockDirectory(node);
  const { err } = await runCli(register, ["check", "--data", node]);
  await lock.release();
  expect(err).toMatch(/^SHERD_DATA_IN_USE: Process \d+ uses \S+ Stop the node first/);
});

test("the error for an invalid option names the option", async () => {
  const { code, err } = await check("--iterations", "none");
  expect(err).toContain("option '--iterations <number>' argument 'none' is invalid. Expected an integer from 1");
  expect(code).toBe(2);
  expect((await check("--protocol", "http")).err).toContain("Allowed choices are resp, grpc");
});
