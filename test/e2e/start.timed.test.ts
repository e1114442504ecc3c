import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { credentials, loadPackageDefinition, type ServiceClientConstructor } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { sherd } from "@sherd/testkit";
import { Cluster, Redis } from "ioredis";
import { expect, test } from "vitest";
import { start, temporaryData } from "../harness/launcher.ts";

/**
 * A start is mostly computation, so its duration depends on the host and on the version of Node. A start that waits for
 * a timeout shows in the time in which all processes sleep, which depends on neither.
 */
const ASLEEP_MS_MAX = 2_000;
/** The whole start may take this long on an idle host with two fast cores. */
const SERVING_MS_MAX = 4_000;
/** On a slower host, it may take as long as this many runs of `sherd --version`. It usually takes fewer than 20. */
const SERVING_RUNS_MAX = 40;
const PROTO = fileURLToPath(new URL("../../packages/server/proto/kvstore.proto", import.meta.url));
test("a new user's first minutes: start, three clients, check, status, Ctrl-C, and a second start finds the data", async () => {
  const data = temporaryData();
  const shortestFromMs = performance.now();
  await sherd("--version");
  const shortestMs = performance.now() - shortestFromMs;
  const { launcher, ports, tookMs, asleepMs } = await start(data);
  expect(launcher.output).toContain("Starting a new cluster");
  expect(launcher.output).toMatch(/Try:\n.*redis-cli.*\n.*get greeting.*\n.*status/);
  const [took, asleep, shortest] = [tookMs, asleepMs, shortestMs].map(Math.round);
  console.log(`serving after ${took} ms, ${asleep} ms of them asleep; sherd --version takes ${shortest} ms`);
  expect(asleepMs).toBeLessThan(ASLEEP_MS_MAX);
  expect(tookMs).toBeLessThan(Math.max(SERVING_MS_MAX, SERVING_RUNS_MAX * shortestMs));

  const check = await sherd("check", "--port", `${ports.resp}`, "--iterations", "300");
  expect(check.output).not.toMatch(/SHERD_/);
  expect(check.code).toBe(0);

  const redis = new Redis({ host: "127.0.0.1", port: ports.resp });
  expect(await redis.set("one", "1")).toBe("OK");
  expect(await redis.get("one")).toBe("1");
  redis.disconnect();
  const cluster = new Cluster([{ host: "127.0.0.1", port: ports.cluster }]);
  for (let n = 0; n < 50; n += 1) await cluster.set(`c${n}`, `${n}`);
  for (let n = 0; n < 50; n += 1) expect(await cluster.get(`c${n}`)).toBe(`${n}`);
  expect(await cluster.del("c0")).toBe(1);
  cluster.disconnect();
  await grpcSmoke(ports.grpc);
  redisCliSmoke(ports);

  const status = await sherd("status", "--http-port", `${ports.http}`);
  expect(status.code).toBe(0);
  expect(status.output).toContain("Every shard has a leader.");

  expect(await launcher.signal("SIGINT")).toEqual({ code: 0, signal: null });
  expect(launcher.output).toContain("Stopped.");
  const again = await start(data);
  expect(again.launcher.output).toContain("Starting the cluster in");
  const kept = new Redis({ host: "127.0.0.1", port: again.ports.resp });
  expect(await kept.get("one")).toBe("1");
  expect(await kept.get("c0")).toBeNull();
  expect(await kept.get("c49")).toBe("49");
  kept.disconnect();
});

async function grpcSmoke(port: number): Promise<void> {
  // The client is generated from the .proto file at run time, as a third-party client would be.
  const { KVStore } = loadPackageDefinition(loadSync(PROTO, { keepCase: true }));
  const client = new (KVStore as ServiceClientConstructor)(`127.0.0.1:${port}`, credentials.createInsecure());
  const call = (name: string, request: object): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const method = client[name] as (request: object, done: (error: Error | null, reply: unknown) => void) => void;
      method.call(client, request, (error, reply) => (error === null ? resolve(reply) : reject(error)));
    });
  expect(await call("Put", { Key: "g", Value: "7" })).toEqual({ Success: true, Error: "" });
  expect(await call("Get", { Data: "g" })).toEqual({ Success: true, Exists: true, Data: "7" });
  expect(await call("Delete", { Data: "g" })).toEqual({ Success: true, Error: "" });
  expect(await call("Get", { Data: "g" })).toMatchObject({ Success: true, Exists: false });
  client.close();
}

function redisCliSmoke(ports: { resp: number; cluster: number }): void {
  const cli = (...args: string[]) => spawnSync("redis-cli", args, { encoding: "utf8", timeout: 10_000 });
  const version = cli("--version");
  if (version.error !== undefined) {
    console.warn("redis-cli is not installed here: not tested");
    return;
  }
  expect(cli("-p", `${ports.resp}`, "set", "cli", "x").stdout).toBe("OK\n");
  expect(cli("-c", "-p", `${ports.cluster}`, "get", "cli").stdout).toBe("x\n");
  expect(cli("-c", "-p", `${ports.cluster + 1}`, "del", "cli").stdout).toBe("1\n");
}

test("a second start on the same data, a busy port, and another shape are refused before anything is started", async () => {
  const data = temporaryData();
  const { ports } = await start(data, "--nodes", "1");
  const second = await sherd("start", "--data", data, "--resp-port", "12000");
  expect(second.code).not.toBe(0);
  expect(second.output).toMatch(/SHERD_DATA_IN_USE/);

  const other = temporaryData();
  const busy = await sherd("start", "--data", other, "--nodes", "1", "--grpc-port", `${ports.grpc}`);
  expect(busy.code).not.toBe(0);
  expect(busy.output).toMatch(
    new RegExp(`SHERD_ADDRESS_IN_USE: 127\\.0\\.0\\.1:(${ports.grpc}|\\d+) \\(node-1; --\\S+\\) is in use`),
  );
  expect(existsSync(join(other, "node-1"))).toBe(false);
});
