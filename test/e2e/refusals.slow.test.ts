import { spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import {
  chmodSync,
  closeSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { RespError } from "@sherd/client";
import { SherdProcess } from "@sherd/testkit";
import { expect, onTestFinished, test } from "vitest";
import { KEY_BYTES_MAX, MIB, REQUEST_LIMITS } from "../../packages/server/src/core/base/index.ts";
import { SEGMENT_HEADER_BYTES } from "../../packages/server/src/core/storage/wal/format.ts";
import { TestCluster } from "../harness/cluster.ts";
import { Load } from "../harness/load.ts";
import { eventually } from "../harness/wait.ts";

const REFUSED = 3;
const CLI = fileURLToPath(new URL("../../packages/server/bin/sherd.cjs", import.meta.url));
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Returns the output of a node that refuses to start. It fails immediately if the node does start. */
async function refusalOf(node: SherdProcess): Promise<string> {
  const end = await Promise.race([node.exited, node.ready.then(() => "it started")]);
  expect(end).toEqual({ code: REFUSED, signal: null });
  return node.output;
}

async function stopped(nodes = 1): Promise<{ cluster: TestCluster; load: Load }> {
  const cluster = await TestCluster.start({ nodes });
  const load = new Load(cluster);
  load.start();
  await load.acknowledge(200);
  await load.stop();
  await Promise.all(cluster.names.map((name) => cluster.terminate(name)));
  return { cluster, load };
}

test("a data directory of another cluster, of another node or of another format is refused; its data is unharmed", async () => {
  const { cluster, load } = await stopped();
  const original = cluster.file;

  cluster.writeFile({ ...original, cluster: "0".repeat(40) });
  const otherCluster = await refusalOf(cluster.spawn("node-1"));
  expect(otherCluster).toMatch(
    /SHERD_DATA_OTHER_CLUSTER: .*node-1 belongs to cluster .*\. Start with that cluster's file/s,
  );

  cluster.writeFile(original);
  renameSync(cluster.dataOf("node-1"), join(cluster.data, "moved"));
  cluster.writeFile({ ...original, nodes: original.nodes.map((node) => ({ ...node, name: "moved" })) });
  const otherNode = await refusalOf(cluster.spawn("moved"));
  expect(otherNode).toMatch(/SHERD_DATA_OTHER_NODE: .* belongs to node-1, not to moved/);
  renameSync(join(cluster.data, "moved"), cluster.dataOf("node-1"));
  cluster.writeFile(original);

  const identityPath = join(cluster.dataOf("node-1"), "identity.json");
  const identity = readFileSync(identityPath, "utf8");
  writeFileSync(identityPath, identity.replace(/"format": \d+/, '"format": 99'));
  const otherFormat = await refusalOf(cluster.spawn("node-1"));
  expect(otherFormat).toMatch(/SHERD_DATA_FORMAT: .*identity\.json has format 99; this version reads formats/);
  writeFileSync(identityPath, identity);

  await cluster.startAll();
  await load.verify(cluster.connect());
  expect(load.violations).toEqual([]);
});

test("a node whose disk has lost the last write of its identity returns at the second attempt", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1 });
  const identity = join(cluster.dataOf("node-2"), "identity.json");
  await cluster.kill("node-2");
  const old = readFileSync(identity);
  await cluster.start("node-2");
  await cluster.kill("node-2");
  writeFileSync(identity, old);
  expect(await refusalOf(cluster.spawn("node-2"))).toMatch(/identity\.json is outdated/);
  await cluster.start("node-2");
});

test("a copy from before a node's last start is refused at every start, and the original returns", async () => {
  const cluster = await TestCluster.start({ nodes: 3, shards: 1 });
  const [data, aside] = [cluster.dataOf("node-2"), join(cluster.directory, "aside")];
  const swap = (): void => {
    renameSync(data, `${aside}.swapped`);
    renameSync(aside, data);
    renameSync(`${aside}.swapped`, aside);
  };
  await cluster.kill("node-2");
  cpSync(data, aside, { recursive: true, filter: (path) => !statSync(path).isSocket() });
  await cluster.start("node-2");
  await cluster.kill("node-2");
  swap();
  for (const detail of [/runs on a copy of the directory of node node-2/, /at an earlier start/]) {
    const output = await refusalOf(cluster.spawn("node-2"));
    expect(output).toMatch(detail);
    expect(output).toMatch(/SHERD_DATA_COPIED: .*Leave this one stopped.*from a backup/s);
  }
  swap();
  await cluster.start("node-2");
});

test("files of another user are refused by the names of both users", (context) => {
  const parent = mkdtempSync(join(tmpdir(), "sherd-owners-"));
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const clusterFile = join(parent, "cluster.json");
  const nodes = [{ name: "a", host: "127.0.0.1" }];
  writeFileSync(clusterFile, JSON.stringify({ cluster: "a".repeat(40), shards: 1, replicas: 1, nodes }));
  const segment = join(parent, "a", "log", "00000001.segment");
  mkdirSync(dirname(segment), { recursive: true });
  writeFileSync(segment, "");
  for (const [path, mode] of [
    [parent, 0o755],
    [join(parent, "a"), 0o777],
    [dirname(segment), 0o777],
    [segment, 0],
  ] as const) {
    chmodSync(path, mode);
  }
  // Root bypasses file permissions, so in that case the node runs as the user `nobody`.
  const nobody = process.getuid?.() === 0 ? { uid: 65_534, gid: 65_534 } : {};
  const reads = spawnSync("test", ["-r", CLI], { ...nobody, cwd: "/" });
  if (reads.status === 1) context.skip(`the user nobody may not read ${CLI}`);
  const start = (name: string, data: string) => {
    const args = [CLI, "node", "--cluster", clusterFile, "--name", name, "--data", data];
    const { status, stderr } = spawnSync(process.execPath, args, { ...nobody, cwd: "/", encoding: "utf8" });
    return { status, stderr };
  };
  const found = start("a", parent);
  expect(found.status).toBe(REFUSED);
  expect(found.stderr).toMatch(
    /^a: SHERD_DATA_OWNER: \S+\.segment belongs to \S+ \(mode 0000\), and this process runs as \S+\. Start the node as/,
  );
  chmodSync(join(parent, "a"), 0o555);
  expect(start("a", join(parent, "a")).stderr).toMatch(
    /^a: SHERD_DATA_OWNER: \S+\/a\/a cannot be created: \S+\/a belongs to \S+ \(mode 0555\)/,
  );
});

test("a second process on the same directory is refused while the first serves", async () => {
  const cluster = await TestCluster.start({ nodes: 1 });
  const first = cluster.process("node-1");
  const second = new SherdProcess([
    "node",
    "--cluster",
    cluster.clusterFile,
    "--name",
    "node-1",
    "--data",
    cluster.data,
    "--supervised",
  ]);
  expect((await second.exited).code).not.toBe(0);
  expect(second.output).toMatch(new RegExp(`SHERD_DATA_IN_USE: Process ${first.pid} uses .*node-1`));
  expect(await cluster.connect().call(bytes("a"), ["SET", "a", "1"])).toBe("OK");
});

test("corruption in the middle of the WAL prevents the start and names file and offset; so does an emptied directory; other nodes are unaffected", async () => {
  const { cluster, load } = await stopped(3);
  const logDirectory = join(cluster.dataOf("node-2"), "log");
  const segment = readdirSync(logDirectory)
    .map((name) => join(logDirectory, name))
    .find((path) => statSync(path).size > 1024 && hasRecords(path)) as string;
  damageMiddle(segment);

  await Promise.all([cluster.start("node-1"), cluster.start("node-3")]);
  const damaged = await refusalOf(cluster.spawn("node-2"));
  expect(damaged).toMatch(/SHERD_LOG_DAMAGED: .*\d+/);
  expect(damaged).toContain("A lost node");

  // It does not come back under its old name.
  rmSync(cluster.dataOf("node-2"), { recursive: true });
  expect(await refusalOf(cluster.spawn("node-2"))).toMatch(/SHERD_DATA_EMPTIED/);
  await load.verify(cluster.connect());
  expect(load.violations).toEqual([]);
});

function damageMiddle(path: string): void {
  const content = readFileSync(path);
  const at = middleOfRecords(content);
  content[at] = (content[at] as number) ^ 0x40;
  writeFileSync(path, content);
}

const hasRecords = (path: string): boolean => middleOfRecords(readFileSync(path)) > SEGMENT_HEADER_BYTES;

/**
 * Returns the offset of a nonzero byte in the middle of the records. Recovery ignores the zeros after a header, between
 * frames, and in the preallocated part of a segment.
 */
function middleOfRecords(content: Uint8Array): number {
  let end = content.length;
  while (end > 0 && content[end - 1] === 0) end -= 1;
  let at = Math.floor((SEGMENT_HEADER_BYTES + end) / 2);
  while (at < end && content[at] === 0) at += 1;
  return at;
}

test("batches that the engine's WAL has lost in its middle are replayed from the node's WAL", async () => {
  const cluster = await TestCluster.start({ nodes: 1 });
  const store = join(cluster.dataOf("node-1"), "store");
  const log = (): string => join(store, readdirSync(store).findLast((name) => name.endsWith(".log")) as string);
  const values = new Map<string, Buffer>();
  const connections = cluster.connect();
  const batchBytes = 50 * 4_096;
  // The file needs a batch before the corruption, one with it and one after it. The engine starts a new file when it
  // reclaims the garbage in its first table, so that can take more than three batches.
  for (let batch = 1; statSync(log()).size < 3 * batchBytes; batch += 1) {
    expect(batch).toBeLessThan(10);
    const [file, before] = [log(), statSync(log()).size];
    for (let n = 0; n < 50; n += 1) {
      const key = `batch-${batch}-${n}`;
      values.set(key, randomBytes(4_096));
      expect(await connections.call(bytes(key), ["SET", key, values.get(key) as Buffer])).toBe("OK");
    }
    // An expired key makes the store flush within seconds.
    await connections.call(bytes("expires"), ["SET", "expires", "", "PX", "1"]);
    await eventually("the batch to be flushed", 60_000, () =>
      statSync(log()).size > (log() === file ? before : 0) + batchBytes ? true : undefined,
    );
  }
  await cluster.kill("node-1");
  const damaged = log();
  damageMiddle(damaged);
  await cluster.start("node-1");
  await expect.poll(() => cluster.log("node-1")).toContain(damaged);
  const again = cluster.connect();
  for (const [key, value] of values) {
    expect(value.equals((await again.call(bytes(key), ["GET", key])) as Uint8Array)).toBe(true);
  }
});

test("an oversized key or value gets a clear error and nothing else; the largest allowed ones work", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const connections = cluster.connect();
  const set = (key: string, value: Uint8Array) => connections.call(bytes(key), ["SET", key, value]);

  const longKey = await set("k".repeat(KEY_BYTES_MAX + 1), bytes("v"));
  expect(longKey).toBeInstanceOf(RespError);
  expect((longKey as RespError).message).toMatch(new RegExp(`${KEY_BYTES_MAX}`));
  // The error arrives while the value is still being sent, and until then that connection accepts no other command.
  const oversized = new Uint8Array(REQUEST_LIMITS.argumentBytesMax + 1);
  const longValue = await cluster.connect().call(bytes("k"), ["SET", "k", oversized]);
  expect(longValue).toBeInstanceOf(RespError);
  expect((longValue as RespError).message).toMatch(new RegExp(`${REQUEST_LIMITS.argumentBytesMax}`));
  expect(await connections.call(bytes("k"), ["EXISTS", "k"])).toBe(0);

  expect(await set("k".repeat(KEY_BYTES_MAX), bytes("v"))).toBe("OK");
  const largest = new Uint8Array(8 * MIB).fill(7);
  expect(await set("k", largest)).toBe("OK");
  const back = (await connections.call(bytes("k"), ["GET", "k"])) as Uint8Array;
  expect(back.length).toBe(largest.length);
  expect(Buffer.compare(back, largest)).toBe(0);
});

test.runIf(existsSync("/dev/full"))("a full disk under standard output is an error with exit code 2", () => {
  const full = openSync("/dev/full", "w");
  onTestFinished(() => closeSync(full));
  const { status, stderr } = spawnSync(process.execPath, [CLI, "plan", "--nodes", "a=127.0.0.1", "--preset", "redis"], {
    stdio: ["ignore", full, "pipe"],
    encoding: "utf8",
  });
  expect(stderr).toMatch(/^Standard output cannot be written: ENOSPC.*\n$/);
  expect(status).toBe(2);
});
