/** Runs nodes with a low limit on open files, on a new volume, and with the variables that tools leave behind. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { RespConnection, RespError } from "@sherd/client";
import { freePorts, SherdProcess } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { newDirectory } from "../harness/directory.ts";
import { startSingleNode } from "../harness/single-node.ts";

const host = "127.0.0.1";
const onLinux = test.runIf(process.platform === "linux");

async function startNode(...runner: readonly string[]) {
  const [respPort = 0, clusterPort = 0, grpcPort = 0, peerPort = 0, httpPort = 0] = await freePorts(5);
  const ports = { respPort, clusterPort, grpcPort, peerPort, httpPort };
  const data = newDirectory();
  const file = join(data, "cluster.json");
  const nodes = [{ name: "a", host, ...ports }];
  writeFileSync(file, JSON.stringify({ cluster: "a".repeat(40), shards: 1, replicas: 1, nodes }));
  const node = new SherdProcess(["node", "--supervised", "--cluster", file, "--name", "a", "--data", data], runner);
  onTestFinished(async () => void (await node.signal("SIGKILL")));
  await node.ready;
  const logs = join(data, "a", "logs");
  const logFiles = () => readdirSync(logs, { withFileTypes: true }).filter((entry) => entry.isFile());
  const log = (): string =>
    logFiles()
      .map(({ name }) => readFileSync(join(logs, name), "utf8"))
      .join("");
  return { node, log, ...ports };
}

/** Resolves with what the node has sent to a new connection before it closed it. */
const refusalAt = async (port: number): Promise<string> =>
  (await connect(port, host).toArray({ signal: AbortSignal.timeout(20_000) })).join("");

onLinux("idle connections on all ports leave descriptors for the store", async () => {
  const { node, log, ...ports } = await startNode("sh", "-c", 'ulimit -n 1024 && exec "$@"', "-");
  const client = await RespConnection.open({ host, port: ports.respPort });
  const call = async (line: string): Promise<string> => {
    const reply = await client.call(line.split(" "));
    return reply instanceof Uint8Array
      ? Buffer.from(reply).toString()
      : reply instanceof RespError
        ? reply.message
        : JSON.stringify(reply);
  };
  const idle: Socket[] = [];
  const closeIdle = (): void => {
    for (const socket of idle) socket.destroy();
  };
  onTestFinished(() => client.destroy());
  onTestFinished(closeIdle);
  const fill = async (port: number): Promise<string> => {
    for (let count = 0; count < 400; count += 1)
      await new Promise((resolve) =>
        idle.push(connect(port, host).on("connect", resolve).on("error", resolve).resume()),
      );
    return refusalAt(port);
  };

  expect(await call("INFO clients")).toContain("maxclients:314\r");
  expect(await call("CONFIG SET maxclients 315")).toContain("between 1 and 314");
  await expect.poll(log).toContain("lowers maxclients to 314");
  expect(await fill(ports.grpcPort)).toBe("");
  for (const port of [ports.respPort, ports.clusterPort])
    expect(await fill(port)).toBe("-ERR max number of clients reached\r\n");
  expect(await call("INFO stats")).toContain("rejected_connections:802\r");
  expect((await fetch(`http://${host}:${ports.httpPort}/healthz`)).status).toBe(200);
  for (const port of [ports.httpPort, ports.peerPort]) expect(await fill(port)).toBe("");
  expect(readdirSync(`/proc/${node.pid}/fd`).length).toBeLessThan(600);
  expect(await call("SET k v")).toBe('"OK"');
  expect(await call(`MIGRATE ${host} ${ports.respPort} k 1 1000`)).toContain("too many connections");

  closeIdle();
  await expect.poll(() => call(`MIGRATE ${host} ${ports.respPort} k 1 10000`)).toBe('"OK"');
});

onLinux("empty variables count as unset", async () => {
  const { node, log } = await startNode("env", "UV_THREADPOOL_SIZE=", "SHERD_CONFIG=\r");
  expect(readdirSync(`/proc/${node.pid}/task`).length).toBeGreaterThan(48);
  await node.signal("SIGTERM");
  expect(log()).not.toContain("thread pool");
  const create = new SherdProcess(["cluster", "create", "--storage-loc", "demo"], ["env", "SHERD_MACHINES="]);
  await create.exited;
  expect(create.output).toContain("required option '--machines");
});

onLinux("a node knows that a preloaded module has left it a small thread pool", async () => {
  const preload = join(newDirectory(), "preload.mjs");
  writeFileSync(preload, 'import { stat } from "node:fs/promises"; await stat(".");');
  const { node, log } = await startNode("env", "-u", "UV_THREADPOOL_SIZE", `NODE_OPTIONS=--import=${preload}`);
  await node.signal("SIGTERM");
  expect(log()).toContain("only 4 of 48 threads");
});

test("a cluster starts in the root of a new ext4 volume", async () => {
  const data = newDirectory();
  mkdirSync(join(data, "lost+found"));
  const { redis } = await startSingleNode(data, "--nodes", "1", "--shards", "1");
  expect(await redis.ping()).toBe("PONG");
});
