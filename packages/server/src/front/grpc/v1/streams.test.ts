import type { ClientReadableStream } from "@grpc/grpc-js";
import { afterEach, expect, test, vi } from "vitest";
import { errorReply } from "../../../core/execution/commands/index.ts";
import { KEY_SCAN } from "../../../core/execution/state-machine/index.ts";
import { FakeNode, hexId } from "../../../core/service/connection/testing/fake-node.ts";
import { startGrpc } from "../index.ts";
import { SherdClient } from "../testing/sherd-client.ts";

const HOST = "127.0.0.1";
const open: { close(): unknown }[] = [];
afterEach(async () => {
  for (const one of open.splice(0).reverse()) await one.close();
});

async function serve(node: FakeNode): Promise<SherdClient> {
  const front = await startGrpc(node, { host: HOST, port: 0, defaultDeadlineMs: 100 });
  const client = new SherdClient(`${HOST}:${front.port}`);
  open.push(front, client);
  return client;
}

interface Page {
  readonly keys: readonly Buffer[];
  readonly next: string;
}

/** The messages until the stream ends, or breaks. */
function pagesOf(stream: ClientReadableStream<Page>): Promise<{ pages: Page[]; error: unknown }> {
  const pages: Page[] = [];
  return new Promise((resolve) => {
    stream.on("data", (page: Page) => pages.push(page));
    stream.on("end", () => resolve({ pages, error: undefined }));
    stream.on("error", (error) => resolve({ pages, error }));
  });
}

const keysIn = (pages: readonly Page[]): string[] => pages.flatMap(({ keys }) => keys.map(String)).sort();

test("scan: covers all shards, and resumes an interrupted stream after its last message", async () => {
  const node = new FakeNode({ shards: 3 });
  const client = await serve(node);
  const names = Array.from({ length: 2_000 }, (_, n) => `key:${n}`).sort();
  const operations = names.map((name) => ({ put: { key: Buffer.from(name) } }));
  for (let at = 0; at < names.length; at += 1_000)
    await client.call("Batch", { operations: operations.slice(at, at + 1_000) }, { deadline: Date.now() + 60_000 });
  const scan = (from: string) => pagesOf(client.stream<Page>("Store", "Scan", { from }));
  expect(keysIn((await scan("0")).pages)).toEqual(names);

  let reads = 0;
  node.reply = ({ spec }) => {
    if (spec === KEY_SCAN) reads += 1;
    return reads > 2 ? errorReply("CLUSTERDOWN", "The shard has no leader") : undefined;
  };
  const broken = await scan("0");
  expect(broken.error).toMatchObject({ details: "CLUSTERDOWN The shard has no leader" });
  node.reply = undefined;
  const rest = await scan(broken.pages.at(-1)?.next ?? "0");
  expect(rest.error).toBeUndefined();
  expect(rest.pages.length).toBeGreaterThan(0);
  expect(keysIn([...broken.pages, ...rest.pages])).toEqual(names);
});

test("scan: glob characters in a prefix are matched literally", async () => {
  const node = new FakeNode();
  const patterns: string[] = [];
  node.reply = ({ spec, args }) => {
    if (spec === KEY_SCAN) patterns.push(Buffer.from(args.at(-1) as Uint8Array).toString("latin1"));
    return undefined;
  };
  const client = await serve(node);
  await pagesOf(client.stream<Page>("Store", "Scan", { prefix: Buffer.from("a*[b]?\\") }));
  expect(patterns).toEqual([expect.stringContaining("a\\*\\[b]\\?\\\\*")]);
});

test("scan: a huge prefix is rejected without being escaped", async () => {
  const client = await serve(new FakeNode());
  const from = vi.spyOn(Array, "from");
  const prefix = Buffer.alloc(1024 * 1024, "a");
  const { error } = await pagesOf(client.stream<Page>("Store", "Scan", { prefix }));
  expect(error).toMatchObject({ details: expect.stringContaining("the pattern is longer than") });
  const isEscaped = from.mock.calls.some(([items]) => items instanceof Uint8Array && items.length === prefix.length);
  from.mockRestore();
  expect(isEscaped).toBe(false);
});

test("watch: the map now, and again when a shard has another leader", async () => {
  const node = new FakeNode({ shards: 2, nodes: [{ clusterPort: 1 }, { clusterPort: 2, host: "::1" }] });
  const client = await serve(node);
  const maps: unknown[] = [];
  const watching = client.stream("Cluster", "Watch", {});
  watching.on("data", (map) => maps.push(map));
  const ended = new Promise((resolve) => watching.on("end", resolve));
  const told = (count: number): Promise<void> => vi.waitFor(() => expect(maps).toHaveLength(count), 10_000);
  await told(1);
  const shard = { replicas: ["node-1", "node-2"] };
  expect(maps[0]).toEqual({
    nodes: [
      { name: "node-1", address: "127.0.0.1:7000" },
      { name: "node-2", address: "[::1]:7001" },
    ],
    shards: [
      { ...shard, id: 1, slots: [{ first: 0, last: 8191 }], leader: "node-1" },
      { ...shard, id: 2, slots: [{ first: 8192, last: 16383 }], leader: "node-2" },
    ],
  });
  vi.spyOn(node, "isUp").mockImplementation((id) => id !== hexId(2));
  await told(2);
  expect(maps[1]).toMatchObject({ shards: [{ leader: "node-1" }, { leader: "" }] });
  await open[0]?.close();
  await ended;
  expect(maps).toHaveLength(2);
});
