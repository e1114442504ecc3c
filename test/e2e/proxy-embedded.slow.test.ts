/** `startProxy`, from the bundles that programs import and require. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import type * as Sherd from "../../packages/server/src/index.ts";
import { newDirectory } from "../harness/directory.ts";
import { run } from "../harness/external-programs.ts";
import { clusterForFile } from "../harness/file-cluster.ts";
import { askRaw } from "../harness/proxy.ts";

const ROOT = fileURLToPath(new URL("../..", import.meta.url));
const { startProxy, SherdError } = (await import(join(ROOT, "packages/server/program/index.mjs"))) as typeof Sherd;
const cluster = clusterForFile({ nodes: 1, preset: "redis" });
const clusterUrl = (): string => `redis://127.0.0.1:${cluster().firstNode.respPort}`;

const PROGRAM = `(async () => {
  const proxy = await startProxy({ url: process.argv[1] });
  const redis = new Redis(proxy.url);
  console.log(await redis.incr("runs"));
  await redis.quit();
  await proxy.close();
})()`;

test("a program imports or requires it, gets no output from it, and exits by itself", async () => {
  const headers = [
    ["module", 'import { startProxy } from "sherd"; import { Redis } from "ioredis";'],
    ["commonjs", 'const { startProxy } = require("sherd"); const { Redis } = require("ioredis");'],
  ];
  for (const [at, [type, header]] of headers.entries()) {
    const args = [`--input-type=${type}`, "--eval", header + PROGRAM, clusterUrl()];
    expect(await run(process.execPath, args, { cwd: ROOT })).toEqual({ code: 0, output: `${at + 1}\n` });
  }
});

test("it serves while the program is busy, logs to a callback, and frees its addresses", async () => {
  const path = join(newDirectory(), "redis.sock");
  const lines: Sherd.ProxyLogLine[] = [];
  const listen = ["127.0.0.1:0", `unix:${path}`];
  const proxy = await startProxy({ url: clusterUrl(), listen, httpListen: "0", onLog: (line) => lines.push(line) });
  onTestFinished(() => proxy.close());
  await proxy.ready;
  expect(proxy.url).toMatch(/^redis:\/\/127\.0\.0\.1:[1-9]\d+$/);
  expect(lines).toContainEqual(expect.objectContaining({ level: "info", msg: expect.stringContaining(path) }));
  expect((await fetch(`http://127.0.0.1:${proxy.httpPort}/readyz`)).status).toBe(200);

  // This thread is blocked until the other process has its reply.
  const client = `const s = net.connect(process.argv[1]); s.write("INCR n\\r\\n"); s.on("data", (d) => { process.stdout.write(d); s.end(); })`;
  expect(spawnSync(process.execPath, ["--eval", client, path], { encoding: "utf8", timeout: 60_000 }).stdout).toBe(
    ":1\r\n",
  );
  expect(await askRaw(proxy.address, "INCR n")).toBe(":2");

  await proxy[Symbol.asyncDispose]();
  await proxy.ended;
  expect(existsSync(path)).toBe(false);
  await expect(askRaw(proxy.address, "PING")).rejects.toThrow("ECONNREFUSED");
});

test("a failed start rejects with a code, and leaves nothing behind", async () => {
  const path = join(newDirectory(), "redis.sock");
  const taken = `127.0.0.1:${cluster().firstNode.httpPort}`;
  const failure = startProxy({ url: clusterUrl(), listen: [path, taken] });
  await expect(failure).rejects.toBeInstanceOf(SherdError);
  await expect(failure).rejects.toMatchObject({ code: "SHERD_ADDRESS_IN_USE" });
  expect(existsSync(path)).toBe(false);
  await expect(startProxy({ url: `${clusterUrl()}/1` })).rejects.toThrow("url must not name a database");
  await expect(startProxy({ url: clusterUrl(), maxClients: 0 })).rejects.toThrow("maxClients must be an integer");
});

test("`ready` rejects if the proxy is closed before any node has served", async () => {
  // The peer port of a node never answers as a RESP port.
  const proxy = await startProxy({ url: `redis://127.0.0.1:${cluster().firstNode.peerPort}` });
  await proxy.close();
  await expect(proxy.ready).rejects.toMatchObject({ code: "SHERD_UNREACHABLE" });
});
