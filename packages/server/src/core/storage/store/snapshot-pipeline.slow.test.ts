import { expect, test } from "vitest";
import type { IncomingSnapshot, Keyspace, SnapshotReader } from "./index.ts";
import { type Chunk, decodeChunk, decompressBody, encodeChunk } from "./snapshot-format.ts";
import { flush, makeKeyspace, put, read, restOf } from "./testing/steps.ts";
import { World } from "./testing/world.ts";

/** Keys that start with `@` are in a second database. */
const KEYS = Array.from({ length: 120 }, (_, at) => `${at < 80 ? "k" : "@k"}${100 + at}`);
const VALUES = KEYS.map((key) => key.repeat(20));

function opened(world = new World(undefined, undefined, 1_000)): World {
  world.open(undefined, undefined, { snapshotChunkBytes: 400 });
  return world;
}

function sender(): { world: World; keyspace: Keyspace; open: () => SnapshotReader } {
  const world = opened();
  const keyspace = makeKeyspace(world);
  put(keyspace, 1, Object.fromEntries(KEYS.map((key, at) => [key, VALUES[at] as string])));
  flush(world);
  return {
    world,
    keyspace,
    open: () => world.get((done) => world.store?.openSnapshot(keyspace, done)),
  };
}

function allChunks(): Uint8Array[] {
  const { world, open } = sender();
  return restOf(world, open());
}

const receive = (world: World, old: Keyspace = makeKeyspace(world)): IncomingSnapshot =>
  world.get((done) => world.store?.receiveSnapshot(old, "snapshot", done));

/** Adds each remaining chunk when the previous one is acknowledged. */
function feed(incoming: IncomingSnapshot, chunks: readonly Uint8Array[], done: (isValid: boolean) => void): void {
  const chunk = chunks[incoming.chunks];
  if (chunk === undefined) done(true);
  else incoming.add(chunk, (isValid) => (isValid ? feed(incoming, chunks, done) : done(false)));
}

function install(world: World, incoming: IncomingSnapshot, chunks: readonly Uint8Array[]): unknown[] {
  expect(world.get((done) => feed(incoming, chunks, done))).toBe(true);
  world.done((done) => incoming.commit(done));
  return read(world, incoming.keyspace, ...KEYS);
}

const prefixesIn = (world: World): number =>
  new Set([...world.engine.copy().rows.keys()].map((key) => key.slice(0, 4))).size;

test("several chunks are written together", () => {
  const [world, chunks] = [opened(), allChunks()];
  const incoming = receive(world);
  const ingest = world.engine.ingest.bind(world.engine);
  let tables = 0;
  world.engine.ingest = (prefix) => {
    tables += 1;
    return ingest(prefix);
  };
  expect(install(world, incoming, chunks)).toEqual(VALUES);
  expect(tables).toBeLessThan(chunks.length / 4);
});

test.each([0, 1, 1_000])("a transfer continues after a crash at any step that loses %i write batches", (lost) => {
  const chunks = allChunks();
  const resumedAt = new Set<number>();
  for (let steps = 0, isOver = false; !isOver; steps += 1) {
    const world = opened();
    const old = makeKeyspace(world);
    world.done((done) => world.engine.writeMemtable(done));
    feed(receive(world, old), chunks, () => undefined);
    for (let step = 0; step < steps; step += 1) isOver = !world.step();
    const after = opened(world.crash(undefined, lost));
    const dropping = opened(new World(undefined, after.engine.copy()));
    const incoming = receive(after, after.store?.keyspaces[0]);
    resumedAt.add(incoming.chunks);
    expect(install(after, incoming, chunks)).toEqual(VALUES);
    // No row is left without a prefix record.
    dropping.done((done) => dropping.store?.dropKeyspace(dropping.store.keyspaces[0] as Keyspace, done));
    dropping.elapse(200);
    expect(prefixesIn(dropping)).toBe(1);
  }
  expect(resumedAt.size).toBeGreaterThan(1);
});

test("a transfer that is dropped at any step leaves no rows", () => {
  const chunks = allChunks();
  for (let steps = 0, isOver = false; !isOver; steps += 1) {
    const world = opened();
    const incoming = receive(world);
    const before = prefixesIn(world);
    feed(incoming, chunks, () => undefined);
    for (let step = 0; step < steps; step += 1) isOver = !world.step();
    incoming.drop();
    world.elapse(200);
    expect(prefixesIn(world)).toBe(before);
  }
});

test("no more than two tables of chunks are accepted while the engine stalls", () => {
  const world = opened();
  const incoming = receive(world);
  world.engine.writeMemtable = () => undefined;
  feed(incoming, allChunks(), () => undefined);
  world.runUntilIdle();
  expect(incoming.chunks).toBeGreaterThan(8);
  expect(incoming.chunks).toBeLessThanOrEqual(16);
});

test("chunks end among tombstones, and are reproduced after a compaction has removed those", () => {
  const { world, keyspace, open } = sender();
  world.engine.tombstonesPerStep = 1;
  put(keyspace, 2, Object.fromEntries(KEYS.slice(2, 70).map((key) => [key, null])));
  const reader = open();
  const chunks = restOf(world, reader);
  expect(decodeChunk(world.env, chunks[1] as Uint8Array)?.rows).toBe(0);
  world.engine.tombstonesPerStep = undefined;
  for (const from of [0, 2, 9]) {
    // The second seek overtakes a read ahead.
    reader.seek(5);
    world.done((done) =>
      reader.next(() => {
        reader.seek(from);
        done();
      }),
    );
    expect(restOf(world, reader)).toEqual(chunks.slice(from));
  }
  const other = opened();
  expect(install(other, receive(other), chunks)).toEqual(
    VALUES.map((value, at) => (at < 2 || at >= 70 ? value : null)),
  );
});

test("a body that is corrupt under a valid checksum is rejected", () => {
  const { env } = new World();
  const chunk = decodeChunk(env, allChunks()[0] as Uint8Array) as Chunk;
  let plain: Uint8Array = new Uint8Array(0);
  decompressBody(env, chunk, (bytes) => (plain = bytes as Uint8Array));
  const accepts = (change: Partial<Chunk>): boolean => {
    const world = opened();
    const incoming = receive(world);
    return world.get((done) => incoming.add(encodeChunk(env, { ...chunk, ...change }), done));
  };
  expect([accepts({}), accepts({ body: plain })]).toEqual([true, true]);
  const changes = [
    { body: chunk.body.subarray(0, -1) },
    { body: chunk.body.map(() => 0xff) },
    { body: plain.with(5, 0xff) },
    { body: plain.with(50, 0xff) },
    { plainBytes: chunk.plainBytes - 1 },
    { plainBytes: 2 ** 31 },
    { rows: chunk.rows + 1 },
  ];
  expect(changes.filter(accepts)).toEqual([]);
});

test("garbage collection drops whole tables, and deletes only the other rows one by one", () => {
  const writtenBytes = (rowsPerTable: number): number => {
    const { world, keyspace } = sender();
    world.engine.rowsPerTable = rowsPerTable;
    world.done((done) => world.store?.dropKeyspace(keyspace, done));
    const before = world.store?.stats.engineWrittenBytes as number;
    world.elapse(200);
    expect(prefixesIn(world)).toBe(1);
    return (world.store?.stats.engineWrittenBytes as number) - before;
  };
  expect(writtenBytes(10)).toBeLessThan(0.6 * writtenBytes(1_000));
});

test("a nearly full disk drops the chunks of an interrupted transfer", () => {
  const world = opened();
  const old = makeKeyspace(world);
  const incoming = receive(world, old);
  expect(world.get((done) => feed(incoming, allChunks().slice(0, 3), done))).toBe(true);
  incoming.keep();
  world.store?.tick(false);
  expect(world.store?.keptChunks(old, "snapshot")).toBe(3);
  world.store?.tick(true);
  expect(world.store?.keptChunks(old, "snapshot")).toBeUndefined();
});
