/** Temporary nodes follow the manual's recipe, and leave no files. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { cpSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { execPath } from "node:process";
import { fileURLToPath } from "node:url";
import { freePorts, sherd } from "@sherd/testkit";
import { Redis } from "ioredis";
import { createClient } from "redis";
import type { EmbeddedNode, EmbeddedOptions } from "sherd";
import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { tryListen } from "../../packages/server/src/daemon/local-addresses.ts";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import { newDirectory } from "../harness/directory.ts";
import { run } from "../harness/external-programs.ts";
import { testRecipe } from "../harness/test-recipe.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
/** A node's thread runs only from the build. */
const { startNode } = createRequire(import.meta.url)(
  join(ROOT, "packages/server/program/index.cjs"),
) as typeof import("sherd");
const program = (body: string): string[] => [
  "--input-type=module",
  "--eval",
  `import { startNode } from "sherd";${body}`,
];
const START = "const node = await startNode({ temporary: true }); await node.ready;";

/** The directory in which this test's temporary nodes create theirs. */
let temporaryFiles: string;
let otherFiles: string;

beforeEach(() => {
  [temporaryFiles, otherFiles] = [newDirectory(), newDirectory()];
  vi.stubEnv("TMPDIR", temporaryFiles);
  return () => void vi.unstubAllEnvs();
});

async function startTemporary(options: EmbeddedOptions = {}): Promise<EmbeddedNode> {
  const node = await startNode({ temporary: true, ...options });
  onTestFinished(() => node.close());
  await node.ready;
  return node;
}

test("the manual's recipe passes in Vitest", async () => {
  symlinkSync(join(ROOT, "node_modules"), join(otherFiles, "node_modules"));
  writeFileSync(join(otherFiles, "recipe.test.mjs"), testRecipe("vitest"));
  const args = ["node_modules/vitest/vitest.mjs", "run", "--no-cache"];
  const { code, output } = await run(execPath, args, { cwd: otherFiles, env: { NO_COLOR: "1" } });
  expect(output).toMatch(/Tests +1 passed/);
  expect(code).toBe(0);
});

test("a temporary node has the preset, serves gRPC, admits no node, and leaves no files", async () => {
  const [peerPort] = (await freePorts(1)) as [number];
  const node = await startTemporary({ peerPort });
  expect(node.url).toBe(`redis://127.0.0.1:${node.respPort}`);
  const redis = new Redis(node.url);
  expect(await redis.config("GET", "resp-port-mode")).toEqual(["resp-port-mode", "single"]);
  await redis.set("greeting", "hello");
  const token = String(await redis.call("CLUSTER", "JOIN-TOKEN"));
  await redis.quit();
  const ports = ["resp", "cluster", "grpc", "peer", "http"].flatMap((name) => [`--${name}-port`, "0"]);
  const joining = ["--join", `127.0.0.1:${peerPort}`, "--join-token", token, "--name", "other", "--data", otherFiles];
  const [read, joined] = await Promise.all([
    sherd("get", "greeting", "--protocol", "grpc", "--port", `${node.grpcPort}`),
    sherd("node", ...joining, ...ports),
  ]);
  expect(read).toMatchObject({ code: 0, output: "hello" });
  expect(joined).toMatchObject({ code: 3, output: expect.stringContaining("is a temporary node") });
  expect(readdirSync(temporaryFiles)).toHaveLength(1);
  await node.close();
  expect(readdirSync(temporaryFiles)).toEqual([]);
});

test.for([
  { host: "::1", hasTls: false, start: "redis://[::1]" },
  { host: "127.0.0.1", hasTls: true, start: "rediss://127.0.0.1" },
])("three clients connect to $start", async ({ host, hasTls, start }, { skip }) => {
  if ((await tryListen(host, 0)) !== undefined) skip(`not run: this host lacks the address ${host}`);
  const files = await (await TestAuthority.create()).issue("node");
  const password = "secret";
  const node = await startTemporary({
    host,
    ...(hasTls && { tlsCert: files.cert, tlsKey: files.key, requirePass: password }),
  });
  expect(node.url).toBe(`${start}:${node.respPort}`);
  const ca = readFileSync(files.ca);
  const ioredis = new Redis(node.url, hasTls ? { password, tls: { ca } } : {});
  expect(await ioredis.incr("clients")).toBe(1);
  await ioredis.quit();
  const nodeRedis = await createClient({
    url: node.url,
    // With this feature, node-redis looks up an IPv6 address together with its brackets.
    ...(host === "::1" && { maintNotifications: "disabled" }),
    ...(hasTls && { password, socket: { tls: true, ca } }),
  }).connect();
  expect(await nodeRedis.incr("clients")).toBe(2);
  await nodeRedis.close();
  const url = JSON.stringify(hasTls ? node.url.replace("//", `//:${password}@`) : node.url);
  const own = program(`
    const client = await (await import("sherd/client")).connect(${url});
    console.log(await client.get("clients"));
    await client.close();`);
  const env = { NODE_EXTRA_CA_CERTS: files.ca };
  expect(await run(execPath, own, { cwd: ROOT, env })).toEqual({ code: 0, output: "2\n" });
});

test("a failed start and an exit without close leave no files", async () => {
  const { code, output } = await run(
    execPath,
    program(`
      await startNode({ temporary: true });
      await startNode({ temporary: true, aclFile: "missing.acl" }).catch(({ code }) => console.log(code));
      process.exit(7);`),
    { cwd: ROOT },
  );
  expect({ code, output }).toEqual({ code: 7, output: "SHERD_CONFIG_INVALID\n" });
  expect(readdirSync(temporaryFiles)).toEqual([]);
});

test("no node opens what a killed program has left, and the next temporary node removes it", async () => {
  const child = spawn(execPath, program(`${START} process.kill(process.pid, "SIGKILL");`), { cwd: ROOT });
  await once(child, "exit");
  const left = join(temporaryFiles, readdirSync(temporaryFiles).join());
  const real = { respPort: 0, clusterPort: 0, grpcPort: 0, peerPort: 0, httpPort: 0 };
  for (const data of [left, join(left, "node-1")])
    await expect(startNode({ ...real, data })).rejects.toMatchObject({ code: "SHERD_DATA_FOREIGN_FILE" });
  const cluster = join(otherFiles, "cluster.json");
  const ports = { respPort: 1, clusterPort: 2, grpcPort: 3, peerPort: 4, httpPort: 5 };
  const nodes = [{ name: "other", host: "127.0.0.1", ...ports }];
  writeFileSync(cluster, JSON.stringify({ cluster: "a".repeat(40), shards: 1, replicas: 1, nodes }));
  const refusal = { code: "SHERD_DATA_FORMAT", message: expect.stringContaining("belongs to a temporary node") };
  await expect(startNode({ ...real, cluster, name: "other", data: left })).rejects.toMatchObject(refusal);
  cpSync(join(left, "node-1", "identity.json"), join(otherFiles, "other", "identity.json"));
  await expect(startNode({ ...real, cluster, name: "other", data: otherFiles })).rejects.toMatchObject(refusal);
  await (await startTemporary()).close();
  expect(readdirSync(temporaryFiles)).toEqual([]);
});

test("a temporary node never syncs, and a real node in the same program does", async ({ skip }) => {
  if ((await run("strace", ["-o", "/dev/null", "true"])).code !== 0) skip("not run: strace is unavailable");
  const trace = join(otherFiles, "trace");
  const data = join(otherFiles, "real");
  const both = program(`
    import { connect } from "sherd/client";
    ${START}
    const real = await startNode({ data: ${JSON.stringify(data)}, shards: 1, respPort: 0 });
    await real.ready;
    for (const one of [node, real]) {
      const client = await connect(one.url);
      await client.put("greeting", "hello");
      await client.close();
      await one.close();
    }`);
  const tracing = ["-f", "-y", "--seccomp-bpf", "-o", trace, "-e", "trace=fsync,fdatasync,openat"];
  expect(await run("strace", [...tracing, execPath, ...both], { cwd: ROOT })).toEqual({ code: 0, output: "" });
  const calls = readFileSync(trace, "utf8").split("\n");
  const count = (path: string, call: RegExp): number =>
    calls.filter((line) => line.includes(path) && call.test(line)).length;
  expect(count(temporaryFiles, /openat/)).toBeGreaterThan(0);
  expect(count(temporaryFiles, /sync\(|O_D?SYNC/)).toBe(0);
  expect(count(join(data, "node-1/log/"), /O_DSYNC/)).toBeGreaterThan(0);
  expect(count(join(data, "node-1/store/"), /fdatasync\(/)).toBeGreaterThan(0);
  expect(count(join(data, "node-1/identity.json"), /fsync\(/)).toBeGreaterThan(0);
});
