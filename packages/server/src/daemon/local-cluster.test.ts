import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { encodeMap, membershipOf, SAVED_MAP_FILE } from "../core/replication/cluster/index.ts";
import { formatClusterFile, readClusterFile } from "../planning/cluster-file.ts";
import { bootstrapPlan } from "../planning/plan.ts";
import { hasBootstrapPermit, removeBootstrapPermit } from "./bootstrap-permit.ts";
import { bootstrapEvidence } from "./earlier-bootstrap.ts";
import { type LocalCluster, type LocalClusterOptions, openLocalCluster } from "./local-cluster.ts";
import { checkPortsFree } from "./ports.ts";

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "sherd-local-"));
});
afterEach(() => rmSync(root, { recursive: true }));

const data = (): string => join(root, "data");
const open = (options: Partial<LocalClusterOptions> = {}): Promise<LocalCluster> =>
  openLocalCluster({ data: data(), ports: {}, ...options });

async function begin(options: Partial<LocalClusterOptions> = {}): Promise<LocalCluster> {
  const cluster = await open(options);
  await cluster.save();
  await cluster.release();
  return cluster;
}

test("the first start creates three nodes with consecutive ports, and the second start reuses them", async () => {
  const first = await begin();
  expect(first.created).toBe(true);
  expect(first.file).toMatchObject({ preset: "redis", shards: 1, replicas: 3 });
  expect(first.file.nodes.map(({ name, host, respPort }) => [name, host, respPort])).toEqual([
    ["node-1", "127.0.0.1", 6379],
    ["node-2", "127.0.0.1", 6380],
    ["node-3", "127.0.0.1", 6381],
  ]);
  const second = await begin();
  expect(second.created).toBe(false);
  expect(second.file).toEqual(first.file);
});

test("only the start that creates the cluster permits it to form, also if its file did not say `begun`", async () => {
  const { file, path } = await begin();
  const refusal = (): string | undefined => bootstrapEvidence(readClusterFile(path), { data: data() });
  // The first start was killed before a node had bootstrapped.
  await begin();
  expect(refusal()).toBeUndefined();
  removeBootstrapPermit(data(), file);
  writeFileSync(path, formatClusterFile({ ...file, begun: undefined }));
  await begin();
  expect(refusal()).toContain("has no permit");
});

test("a start that was killed between the permit and the cluster file is repeated", async () => {
  rmSync((await begin()).path);
  const { created, file } = await begin();
  expect([created, hasBootstrapPermit(data(), file)]).toEqual([true, true]);
});

test("a later start may change the ports, and the change persists", async () => {
  const first = await begin();
  const moved = await begin({ host: "127.0.0.5", ports: { respPort: 7_600 } });
  expect(moved.file.cluster).toBe(first.file.cluster);
  expect(moved.file.nodes[2]).toEqual({ ...first.file.nodes[2], host: "127.0.0.5", respPort: 7_602 });
  expect((await begin()).file).toEqual(moved.file);
});

test("a single node gets one replica, and requesting more replicas than nodes is an error", async () => {
  await expect(open({ nodes: 1, replicas: 3 })).rejects.toThrow(
    /replicas: 3 replicas need 3 nodes, but there are only 1/,
  );
  expect((await begin({ nodes: 1 })).file).toMatchObject({ replicas: 1, shards: 1 });
});

test("the error for an invalid host names the option, and no directory is created", async () => {
  await expect(open({ host: "local host" })).rejects.toMatchObject({
    code: "SHERD_CONFIG_INVALID",
    detail: '--host "local host": a host name or an IP address.',
  });
  expect(readdirSync(root)).toEqual([]);
});

test.each([
  ["nodes", { nodes: 2 }, "has 3 nodes, not 2"],
  ["shards", { shards: 6 }, "was created with --shards 1, so it cannot start with --shards 6"],
  ["replicas", { replicas: 1 }, "was created with --replicas 3, so it cannot start with --replicas 1"],
])("changing the %s of an existing cluster is rejected", async (_, options, message) => {
  await begin();
  await expect(open(options)).rejects.toThrow(message);
  expect((await begin({ nodes: 3, shards: 1, replicas: 3 })).created).toBe(false);
});

test("after the number of replicas has changed, a start accepts the original number and the current one", async () => {
  const plan = bootstrapPlan((await begin({ replicas: 1 })).file);
  const map = { ...plan, version: 9, membership: { ...membershipOf(plan), copies: 3 } };
  mkdirSync(join(data(), "node-1"));
  writeFileSync(join(data(), "node-1", SAVED_MAP_FILE), encodeMap(map));
  for (const replicas of [1, 3])
    expect(await begin({ replicas })).toMatchObject({ replicas: 3, file: { replicas: 1 } });
  await expect(open({ replicas: 2 })).rejects.toThrow(/has 3 now.*`sherd cluster replicas 2`/);
});

test("a second start on the same data is refused while the first runs", async () => {
  const first = await open();
  await expect(open()).rejects.toThrow(/SHERD_DATA_IN_USE/);
  await first.release();
  await (await open()).release();
});

test("a directory with foreign files is rejected and left unchanged", async () => {
  writeFileSync(join(root, "letter.txt"), "dear sir");
  await expect(open({ data: root })).rejects.toThrow(/SHERD_DATA_FOREIGN_FILE: .* contains letter\.txt/);
  expect(readdirSync(root)).toEqual(["letter.txt"]);
});

test("the error for colliding ports names them", async () => {
  await expect(open({ ports: { respPort: 7_099 } })).rejects.toThrow(/127\.0\.0\.1:7100 is already/);
});

test("a port in use is reported with its node and option before anything starts", async () => {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const { port } = server.address() as { port: number };
  try {
    const { file } = await begin({ nodes: 1, ports: { grpcPort: port } });
    await expect(
      checkPortsFree({
        ...file,
        nodes: file.nodes.map((node) => ({ ...node, respPort: 0, clusterPort: 0, peerPort: 0, httpPort: 0 })),
      }),
    ).rejects.toThrow(`SHERD_ADDRESS_IN_USE: 127.0.0.1:${port} (node-1; --grpc-port) is in use.`);
  } finally {
    server.close();
  }
});

test("with the preset cluster, the mode single is remembered until another mode is given, and other modes are not", async () => {
  const modes = [];
  for (const respPortMode of ["single", undefined, undefined, "standalone", undefined] as const)
    modes.push((await begin({ preset: "cluster", respPortMode })).respPortMode);
  expect(modes).toEqual(["single", "single", "single", "standalone", undefined]);
});

test("a preset is kept for later starts, and so is a mode that overrides it", async () => {
  await begin({ preset: "redis", respPortMode: "cluster" });
  expect(await begin()).toMatchObject({ file: { preset: "redis" }, shards: 1, respPortMode: "cluster" });
});

test("a preset does not change an existing cluster", async () => {
  const { file } = await begin({ preset: "cluster" });
  expect(file).toMatchObject({ shards: 5 });
  expect((await begin({ preset: "redis" })).file).toEqual(file);
  expect((await begin()).file).toEqual(file);
});

const WITH_PROXY = { proxy: { inNewCluster: true } };
const respPortsOf = ({ file }: LocalCluster) => [file.proxyPort, ...file.nodes.map(({ respPort }) => respPort)];

test.each<[Partial<LocalClusterOptions>, (number | undefined)[]]>([
  [{}, [6379, 6380, 6381, 6382]],
  [{ ports: { respPort: 6400 } }, [6400, 6401, 6402, 6403]],
  [{ preset: "cluster", respPortMode: "single" }, [6379, 6380, 6381, 6382]],
  [{ preset: "cluster" }, [undefined, 6379, 6380, 6381]],
  [{ respPortMode: "cluster" }, [undefined, 6379, 6380, 6381]],
  [{ proxy: { inNewCluster: false } }, [undefined, 6379, 6380, 6381]],
])("a new cluster with %j has the RESP ports %j, also at later starts", async (options, ports) => {
  expect(respPortsOf(await begin({ ...WITH_PROXY, ...options }))).toEqual(ports);
  expect(respPortsOf(await begin(WITH_PROXY))).toEqual(ports);
  expect(respPortsOf(await begin({ ...WITH_PROXY, ports: options.ports ?? { respPort: 6379 } }))).toEqual(ports);
  expect(respPortsOf(await begin({ proxy: { inNewCluster: false } }))).toEqual(ports);
});

test("the proxy moves with the RESP port, and stays in front of nodes that are added", async () => {
  await begin(WITH_PROXY);
  const moved = await begin({ ...WITH_PROXY, nodes: 4, ports: { respPort: 6500 } });
  expect(respPortsOf(moved)).toEqual([6500, 6501, 6502, 6503, 6504]);
});

test("a port that a node needs only because of the proxy is refused with that reason", async () => {
  const ports = { respPort: 6400, clusterPort: 6401 };
  await expect(open({ ...WITH_PROXY, nodes: 1, ports })).rejects.toThrow(/after the proxy's.*6401 is already/);
});

test("the port 0 gives the proxy a free port of its own, which it keeps", async () => {
  const ports = respPortsOf(await begin({ ...WITH_PROXY, ports: { respPort: 0 } }));
  expect(new Set(ports.filter((port) => (port ?? 0) > 1023)).size).toBe(4);
  expect(respPortsOf(await begin(WITH_PROXY))).toEqual(ports);
});

test("a caller without a proxy gives its RESP port to the node", async () => {
  await begin({ ...WITH_PROXY, nodes: 1 });
  expect(respPortsOf(await begin({ ports: { respPort: 6379 } }))).toEqual([undefined, 6379]);
});
