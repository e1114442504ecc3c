/**
 * Measures the store on its LevelDB engine, as a node uses it, but without Raft, the write-ahead log or the network.
 *
 *   node packages/bench/dist/store.js [--keys 1000000] [--value-bytes 80] [--cache-mib 64] [--data DIR]
 *     [--ttl] [--load-only] [--write-buffer-mib N]
 *
 * With --ttl (or its older name, --ends), every key has a TTL, and therefore a second row in the key expiry index. A
 * directory given with --data is kept. A later run with the same --keys reuses it, which measures a restart with cold
 * caches.
 *
 * For each phase, the output shows operations per second, CPU time per operation for the main thread and the whole
 * process, and memory use. Run it on an otherwise idle host, and compare only numbers from the same run.
 */

import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { monitorEventLoopDelay } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { crc32, deflateRaw, inflateRaw } from "node:zlib";
import { mainThreadCpuSeconds, memoryMib } from "@sherd/testkit";
import { groupId, index, latin1Bytes, replicaId, type Slot, slot } from "sherd/core/base";
import type { Engine, Env } from "sherd/core/env";
import {
  type Keyspace,
  openStore,
  type Pins,
  type RowKey,
  RowKind,
  type SnapshotReader,
  type Store,
} from "sherd/core/storage/store";
import { openLevelEngine } from "sherd/platform/leveldb";

const { values: options } = parseArgs({
  options: {
    keys: { type: "string", default: "1000000" },
    "value-bytes": { type: "string", default: "80" },
    "cache-mib": { type: "string", default: "64" },
    data: { type: "string" },
    ttl: { type: "boolean", default: false },
    ends: { type: "boolean", default: false },
    "load-only": { type: "boolean", default: false },
    "write-buffer-mib": { type: "string" },
  },
});
const KEYS = Number(options.keys);
const VALUE_BYTES = Number(options["value-bytes"]);
const CACHE_BYTES = Number(options["cache-mib"]) << 20;
const WRITE_BUFFER =
  options["write-buffer-mib"] === undefined ? {} : { writeBufferBytes: Number(options["write-buffer-mib"]) << 20 };
/** The expiry time of the keys, or 0 for none. This benchmark never deletes expired keys. */
const EXPIRES_AT_MS = options.ttl || options.ends ? 2_000_000_000_000 : 0;
/** The number of keyspaces, one per shard replica on a node. The slots are spread over them. */
const SPACES = 5;
const SLOTS = 16_384;
/** The number of batches (log entries) whose rows are being fetched concurrently. */
const WINDOW = 4;

const made = options.data === undefined;
const data = options.data ?? mkdtempSync(join(tmpdir(), "sherd-bench-store-"));

/** A node's event loop: iterations on request, and a tick every 50 ms. */
class Loop {
  store: Store | undefined;
  #requested = false;
  readonly env: Env = {
    monotonicMs: () => performance.now(),
    wallMs: () => Date.now(),
    random32: () => Math.floor(Math.random() * 0x1_0000_0000),
    checksum: (bytes, seed = 0) => crc32(bytes, seed),
    latin1: (bytes) => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1"),
    deflate: (bytes, done) => deflateRaw(bytes, { level: 1 }, (_, compressed) => done(compressed)),
    setTimer: (ms, done) => void setTimeout(done, ms),
    inflate: (bytes, maxOutputLength, done) =>
      inflateRaw(bytes, { maxOutputLength }, (error, plain) => done(error === null ? plain : undefined)),
    requestIteration: () => {
      if (this.#requested) return;
      this.#requested = true;
      setImmediate(this.#pass);
    },
    fatal: (error) => {
      console.error(error);
      process.exit(1);
    },
    log: () => undefined,
  };
  readonly #timer = setInterval(() => this.store?.tick(), 50);

  readonly #pass = (): void => {
    this.#requested = false;
    this.store?.runIteration();
  };

  async open(): Promise<{ readonly engine: Engine; readonly store: Store }> {
    const engine = await openLevelEngine(this.env, { path: join(data, "store"), ...WRITE_BUFFER });
    const store = await new Promise<Store>((done) => openStore(this.env, engine, { cacheBytesMax: CACHE_BYTES }, done));
    this.store = store;
    return { engine, store };
  }

  async close(): Promise<void> {
    await new Promise<void>((done) => this.store?.close(done));
    this.store = undefined;
  }

  end(): void {
    clearInterval(this.#timer);
  }
}

/** Maps consecutive numbers to distant hashes, as with real keys. */
const hash = (n: number): number => (Math.imul(n, 2_654_435_761) ^ (n >>> 7)) >>> 0;
const slotOf = (n: number): Slot => slot(hash(n) % SLOTS);
const spaceOf = (n: number): number => slotOf(n) % SPACES;
/** Builds the key from bytes, as a node does. A concatenated string would be larger and slower to look up. */
const nameOf = (n: number): string =>
  Buffer.from(`user:${hash(n).toString(16).padStart(8, "0")}:${String(n).padStart(12, "0")}:profile`).toString(
    "latin1",
  );
const keyOf = (n: number): RowKey => ({ slot: slotOf(n), key: nameOf(n) });

const noise = new Uint8Array(1 << 16).map((_, i) => (Math.imul(i, i + 40_503) >>> 4) & 0xff);
/** Returns a value of which half is compressible. */
function payloadOf(n: number): Uint8Array {
  const payload = new Uint8Array(VALUE_BYTES);
  payload.set(noise.subarray(hash(n) % 60_000).subarray(0, VALUE_BYTES >> 1));
  return payload;
}

interface Cpu {
  readonly wallMs: number;
  readonly allMs: number;
  readonly mainMs: number;
}

/** Samples CPU time. The main thread's time comes from /proc, in ticks of 10 ms. */
function cpu(): Cpu {
  const { user, system } = process.cpuUsage();
  return {
    wallMs: performance.now(),
    allMs: (user + system) / 1000,
    mainMs: mainThreadCpuSeconds() * 1000,
  };
}

/** Samples memory use. With `node --expose-gc`, garbage is collected first. */
function memory(): Record<"anonymousMib" | "mappedMib" | "heapMib" | "buffersMib", number> {
  globalThis.gc?.();
  const { heapUsed, arrayBuffers } = process.memoryUsage();
  return {
    anonymousMib: Math.round(memoryMib(process.pid, "RssAnon")),
    mappedMib: Math.round(memoryMib(process.pid, "RssFile")),
    heapMib: heapUsed >> 20,
    buffersMib: arrayBuffers >> 20,
  };
}

const COLUMNS = [
  "phase",
  "operations",
  "ops/s",
  "main µs/op",
  "all µs/op",
  "anon MiB",
  "mapped MiB",
  "heap MiB",
  "buffers MiB",
];

function print(cells: readonly (string | number)[]): void {
  console.log(cells.map((cell, i) => (i === 0 ? String(cell).padEnd(40) : String(cell).padStart(11))).join(" "));
}

async function phase(name: string, operations: number, run: () => Promise<void>): Promise<void> {
  const before = cpu();
  await run();
  const after = cpu();
  const each = (ms: number): string => ((ms * 1000) / operations).toFixed(2);
  const { anonymousMib, mappedMib, heapMib, buffersMib } = memory();
  const rate = Math.round((operations * 1000) / (after.wallMs - before.wallMs));
  print([
    name,
    operations,
    rate,
    each(after.mainMs - before.mainMs),
    each(after.allMs - before.allMs),
    anonymousMib,
    mappedMib,
    heapMib,
    buffersMib,
  ]);
}

const fetchRows = (space: Keyspace, keys: readonly RowKey[]): Promise<Pins> =>
  new Promise((done) => space.fetch(keys, done));

/**
 * Processes keys in batches, as one log entry per keyspace: fetch the rows, call `apply`, and advance the applied
 * index.
 */
async function entries(
  store: Store,
  total: number,
  batch: number,
  pick: (i: number) => number,
  apply: (space: Keyspace, n: number) => void,
): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < total) {
      while (store.full) await new Promise((resolve) => setImmediate(resolve));
      const bySpace = new Map<Keyspace, number[]>();
      for (let i = 0; i < batch && next < total; i += 1, next += 1) {
        const n = pick(next);
        const space = store.keyspaces[spaceOf(n)] as Keyspace;
        bySpace.set(space, [...(bySpace.get(space) ?? []), n]);
      }
      await Promise.all(
        [...bySpace].map(async ([space, numbers]) => {
          const pins = await fetchRows(space, numbers.map(keyOf));
          for (const n of numbers) apply(space, n);
          space.setAppliedIndex(index(space.appliedIndex + 1));
          pins.release();
        }),
      );
    }
  };
  await Promise.all(Array.from({ length: WINDOW }, worker));
}

const put = (space: Keyspace, n: number): void => {
  space.put(slotOf(n), latin1Bytes(nameOf(n)), {
    kind: RowKind.string,
    version: 1,
    expiresAtMs: EXPIRES_AT_MS,
    payload: payloadOf(n),
  });
};

const read = (space: Keyspace, n: number): void => {
  if (space.get(slotOf(n), latin1Bytes(nameOf(n))) === undefined) throw new Error("a fetched row is not in memory");
};

const flush = (store: Store): Promise<void> => new Promise((done) => store.flush(done));

/** Measures the main-thread time of a single call on rows that are in memory. */
function resident(store: Store): void {
  const count = 20_000;
  const space = store.keyspaces[0] as Keyspace;
  const keys = Array.from({ length: count }, (_, i) => keyOf(KEYS * 9 + i));
  const names = keys.map(({ key }) => latin1Bytes(key));
  const rows = keys.map((_, i) => ({ kind: RowKind.string, version: 1, expiresAtMs: 0, payload: payloadOf(i) }));
  const time = (name: string, rounds: number, call: (i: number) => void): void => {
    for (let i = 0; i < count; i += 1) call(i);
    const before = cpu();
    for (let round = 0; round < rounds; round += 1) for (let i = 0; i < count; i += 1) call(i);
    const after = cpu();
    const calls = rounds * count;
    const us = ((after.mainMs - before.mainMs) * 1000) / calls;
    print([name, calls, Math.round((calls * 1000) / (after.wallMs - before.wallMs)), us.toFixed(3)]);
  };
  time("put, resident", 100, (i) => {
    const { slot } = keys[i] as RowKey;
    space.put(slot, names[i] as Uint8Array, rows[i] as (typeof rows)[number]);
  });
  time("get, resident", 100, (i) => {
    const { slot } = keys[i] as RowKey;
    space.get(slot, names[i] as Uint8Array);
  });
  space.setAppliedIndex(index(space.appliedIndex + 1));
}

const random = (): number => Math.floor(Math.random() * KEYS);

async function load(store: Store): Promise<void> {
  for (let i = 0; i < SPACES; i += 1) {
    await new Promise((done) => store.createKeyspace(groupId(i + 1), replicaId(i + 1), new Map(), done));
  }
  let bytesMade = 0;
  await phase("making keys and values, for comparison", KEYS >> 1, async () => {
    for (let n = 0; n < KEYS >> 1; n += 1) bytesMade += keyOf(n).key.length + payloadOf(n).length + nameOf(n).length;
  });
  if (bytesMade === 0) throw new Error("nothing was made");
  await phase("load new keys, 64 per entry", KEYS, async () => {
    await entries(store, KEYS, 64, (i) => i, put);
    await flush(store);
  });
}

/** Opens the store and reads one row. This is the cost of a restart, excluding the write-ahead log. */
async function measureOpen(loop: Loop, name: string): Promise<{ readonly engine: Engine; readonly store: Store }> {
  const start = performance.now();
  const found = await loop.open();
  const space = found.store.keyspaces[0];
  if (space !== undefined) (await fetchRows(space, [keyOf(5)])).release();
  const { anonymousMib, mappedMib, heapMib, buffersMib } = memory();
  const took = `${(performance.now() - start).toFixed(0)} ms`;
  print([name, "", took, "", "", anonymousMib, mappedMib, heapMib, buffersMib]);
  return found;
}

async function main(): Promise<void> {
  const loop = new Loop();
  console.log(
    `${KEYS} keys of ${nameOf(0).length} bytes, values of ${VALUE_BYTES}, cache ${CACHE_BYTES >> 20} MiB, ${data}`,
  );
  print(COLUMNS);
  const { engine, store } = await measureOpen(loop, "open");
  if (store.keyspaces.length === 0) await load(store);
  if (!options["load-only"]) await used(store);
  const bytes = await sizeBytes(engine);
  await loop.close();
  const again = await measureOpen(loop, "open again");
  console.log(`${(bytes / 2 ** 20).toFixed(0)} MiB on disk in ${readdirSync(join(data, "store")).length} files`);
  if (made) await measureClear(again.engine, again.store);
  await loop.close();
  loop.end();
  if (made) rmSync(data, { recursive: true });
}

const sizeBytes = (engine: Engine): Promise<number> => new Promise((done) => engine.sizeBytes(done));

async function used(store: Store): Promise<void> {
  resident(store);
  await flush(store);
  const some = Math.min(KEYS, 300_000);
  await phase("update random keys, 64 per entry", some, async () => {
    await entries(store, some, 64, random, put);
    await flush(store);
  });
  for (const batch of [1, 16, 128]) {
    const reads = Math.max(5_000, some >> (batch === 1 ? 4 : 1));
    await phase(`read random keys, ${batch} per entry`, reads, () => entries(store, reads, batch, random, read));
    await phase(`read absent keys, ${batch} per entry`, reads, () =>
      entries(store, reads, batch, (i) => KEYS * (2 + batch) + i, read),
    );
  }
  await phase("snapshot of one space, rows", Math.floor(KEYS / SPACES), () => readSnapshot(store));
}

/**
 * The range of the keyspaces' metadata records: keyspace 0, slot 0xffff, class 0x52. A record is deleted together with
 * the last row of its keyspace.
 */
const SPACE_RECORDS = {
  from: Uint8Array.of(0, 0, 0, 0, 0xff, 0xff, 0x52),
  to: Uint8Array.of(0, 0, 0, 0, 0xff, 0xff, 0x53),
  rowsMax: 100,
  bytesMax: 1 << 20,
  values: false,
};

/** Clears all keyspaces as FLUSHALL does, and waits until the background deletion has finished. */
async function measureClear(engine: Engine, store: Store): Promise<void> {
  const delays = monitorEventLoopDelay({ resolution: 1 });
  delays.enable();
  await phase("reclaim the space of all keys", KEYS, async () => {
    for (const space of store.keyspaces) {
      space.clear();
      space.setAppliedIndex(index(space.appliedIndex + 1));
    }
    await flush(store);
    const records = (): Promise<number> =>
      new Promise((done) => engine.range(SPACE_RECORDS, ({ rows }) => done(rows.length)));
    while ((await records()) > SPACES) await sleep(50);
  });
  delays.disable();
  const ms = (ns: number): string => (ns / 1e6).toFixed(1);
  console.log(
    `event-loop delay meanwhile: p50 ${ms(delays.percentile(50))}, p99 ${ms(delays.percentile(99))}, max ${ms(delays.max)} ms`,
  );
  console.log(`${((await sizeBytes(engine)) / 2 ** 20).toFixed(0)} MiB on disk are left`);
}

async function readSnapshot(store: Store): Promise<void> {
  const reader = await new Promise<SnapshotReader>((done) => store.openSnapshot(store.keyspaces[0] as Keyspace, done));
  while ((await new Promise((done) => reader.next(done))) !== undefined);
  reader.close();
}

await main();
