/**
 * Objects, exports, imports and dated backups work in an S3 bucket, with multipart uploads and paged listings (needs
 * SeaweedFS' `weed`).
 */
import { randomBytes, randomUUID } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { AbortMultipartUploadCommand, ListMultipartUploadsCommand, ListPartsCommand } from "@aws-sdk/client-s3";
import { sherd } from "@sherd/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { checkExport } from "../../packages/server/src/transfer/data/export-file/read-file.ts";
import { type Sink, writeExport } from "../../packages/server/src/transfer/data/index.ts";
import { type ObjectStore, openObjectStore } from "../../packages/server/src/transfer/objects/index.ts";
import { S3Requests } from "../../packages/server/src/transfer/objects/s3-requests.ts";
import { copy } from "../../packages/server/src/transfer/objects/s3-upload.ts";
import { namesIn, testObjectStore } from "../../packages/server/src/transfer/objects/testing/contract.ts";
import { TestCluster } from "../harness/cluster.ts";
import { hasSeaweedFs, type SeaweedFs, startSeaweedFs } from "../harness/seaweedfs.ts";
import { dial } from "../harness/users.ts";
import { eventually } from "../harness/wait.ts";

const MIB = 1024 * 1024;
const UPLOAD_MS_MAX = 30_000;
const Bucket = "bucket";
let server: SeaweedFs;

async function open(prefix: string = randomUUID()): Promise<ObjectStore> {
  const store = await openObjectStore(`${server.url}/${prefix}`);
  onTestFinished(() => store.close());
  return store;
}

const uploads = async () => (await server.client.send(new ListMultipartUploadsCommand({ Bucket }))).Uploads ?? [];

async function expectRun(code: number, text: string, ...args: string[]): Promise<void> {
  expect(await sherd(...args)).toEqual({ code, output: expect.stringContaining(text) as string });
}

async function giveMib(sink: Sink, count: number): Promise<void> {
  for (let at = 0; at < count; at += 1)
    await sink.take([
      { database: 0, key: Buffer.from(`k${at}`), value: Buffer.alloc(MIB, "v"), expiresAtMs: undefined },
    ]);
}

async function startCluster() {
  const cluster = await TestCluster.start({ nodes: 1 });
  const node = await dial(cluster, "node-1");
  expect(await node.call(["MSET", "a", "1", "b", "2"])).toBe("OK");
  return { node, port: `--port=${cluster.firstNode.respPort}` };
}

function testLimits(): void {
  test("a listing of more than one page is complete", async () => {
    const store = await open();
    const names = Array.from({ length: 1_050 }, (_, at) => `f/${10_000 + at}`);
    for (let at = 0; at < names.length; at += 25)
      await Promise.all(names.slice(at, at + 25).map((name) => store.put(name, Buffer.alloc(0))));
    expect(await namesIn(store, "f/", names[9])).toEqual(names.slice(10));
    await store.remove(names.slice(0, 40));
    expect(await namesIn(store, "f/")).toEqual(names.slice(40));
  });

  test("a large object is copied in parts, also after the store has hung", async () => {
    const [store, bytes] = [await open("copy"), randomBytes(11 * MIB)];
    await store.put("a +%ü", bytes);
    const s3 = await S3Requests.open({ idleMs: 1_000, retryMs: 60_000 });
    onTestFinished(() => s3.close());
    server.pause();
    setTimeout(() => server.resume(), 2_000);
    await copy(s3, { Bucket, Key: "copy/a +%ü" }, { Bucket, Key: "copy/b" }, 5 * MIB);
    expect(bytes.equals(await buffer(store.read("b")))).toBe(true);
  });

  test("a failed export leaves nothing behind, and an incomplete one replaces no complete one", async () => {
    const store = await open();
    const url = store.locationOf("keys");
    const failingSource = (sink: Sink) => giveMib(sink, 18).then(() => Promise.reject(new Error("no source")));
    const failingStore = async (sink: Sink): Promise<void> => {
      await giveMib(sink, 20);
      const { Key, UploadId } = await eventually("the upload", UPLOAD_MS_MAX, async () => (await uploads())[0]);
      const upload = { Bucket, Key, UploadId };
      // S3 does not define the reply to a part that is in flight during the abort.
      const firstPart = async () => (await server.client.send(new ListPartsCommand(upload))).Parts?.[0];
      await eventually("the first part", UPLOAD_MS_MAX, firstPart);
      await server.client.send(new AbortMultipartUploadCommand(upload));
      await giveMib(sink, 40);
    };
    await expect(writeExport(url, failingSource)).rejects.toThrow("no source");
    expect([await namesIn(store, ""), await uploads()]).toEqual([[], []]);
    await writeExport(url, (sink) => giveMib(sink, 17));
    await expect(writeExport(url, failingStore)).rejects.toThrow(/SHERD_STORAGE_REFUSED.*NoSuchUpload/);
    await writeExport(url, (sink) => sink.leaveOut({ database: 0, key: Buffer.from("k"), reason: "too large" }));
    expect(await namesIn(store, "")).toEqual(["keys", "keys.incomplete"]);
    expect(await checkExport(url)).toMatchObject({ keys: 17 });
  });
}

function testCommands(): void {
  test.for(["jsonl", "rdb"])("an export as %s is imported, even after an empty one has replaced it", async (format) => {
    const [{ node, port }, store] = [await startCluster(), await open()];
    const url = store.locationOf("my keys.gz");
    await expectRun(2, `${url} does not exist`, "import", url, port);
    await expectRun(0, "exported 2 keys", "export", url, "--format", format, port);
    await node.call(["FLUSHALL"]);
    await expectRun(0, `is kept as ${url}.before-`, "export", url, "--format", format, port);
    const names = await namesIn(store, "");
    expect(names).toHaveLength(2);
    await expectRun(0, "imported 2 keys", "import", store.locationOf(names[1]), port);
    expect(await node.call(["INCR", "b"])).toBe(3);
  });

  test("dated backups are rotated and verified, and survive a collapse of the key count", async () => {
    const [{ node, port }, store] = [await startCluster(), await open()];
    const url = store.locationOf();
    await store.put("notes", Buffer.from("x"));
    for (const text of ["verified", "verified", "removed sherd-"])
      await expectRun(0, text, "backup", url, "--keep=2", port);
    const names = await namesIn(store, "");
    expect(names.map((name) => name.split(".").at(-1))).toEqual(["notes", "gz", "sha256", "gz", "sha256"]);
    await node.call(["FLUSHALL"]);
    await expectRun(0, "has fallen from 2", "backup", `${url}/`, "--keep=1", port);
    await expectRun(0, `verified ${url}/${names[1]}: 2 keys`, "backup", url, "--verify");
    await store.put(names[1] as string, (await store.get(names[3] as string)) as Uint8Array);
    await expectRun(1, `FAILED ${url}/${names[1]}: its SHA-256`, "backup", url, "--verify");
    await expectRun(2, "SHERD_BACKUP_CORRUPT", "import", `${url}/${names[1]}`, port);
    await expectRun(0, "imported 2 keys", "import", `${url}/${names[3]}`, port);
    await expectRun(0, names[3] as string, "restore", url, "--list");
  });

  test("a wrong bucket and wrong or missing credentials are named", async () => {
    onTestFinished(useServer);
    vi.stubEnv("AWS_REGION", undefined);
    await expectRun(2, "NoSuchBucket", "backup", "s3://other", "--verify");
    vi.stubEnv("AWS_SECRET_ACCESS_KEY", "wrong");
    await expectRun(2, "SignatureDoesNotMatch", "backup", server.url, "--verify");
    vi.stubEnv("AWS_SECRET_ACCESS_KEY", "");
    await expectRun(2, "Could not load credentials", "backup", server.url, "--verify");
  });
}

function useServer(): void {
  for (const [name, value] of Object.entries(server.env)) vi.stubEnv(name, value);
}

describe.skipIf(!hasSeaweedFs)("S3 on SeaweedFS", () => {
  beforeAll(async () => {
    server = await startSeaweedFs();
    useServer();
    return () => server.stop();
  });
  afterAll(() => void vi.unstubAllEnvs());

  testObjectStore(open, [0, 3, MIB, 16 * MIB, 32 * MIB + 1]);
  testLimits();
  testCommands();
});
