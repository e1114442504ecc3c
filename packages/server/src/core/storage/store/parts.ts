import { FETCHED_BYTES_MAX, FLUSH_BYTES, SMALL_VALUE_BYTES_MAX } from "../../base/index.ts";
import type { Engine, Env } from "../../env/index.ts";
import { DeferredTasks } from "./deferred-tasks.ts";
import type { RowCodec } from "./engine-format.ts";
import { ExpiryIndexReader } from "./expiry-index.ts";
import { Fetches } from "./fetches.ts";
import { Flusher } from "./flusher.ts";
import { IncomingSnapshots } from "./incoming-snapshots.ts";
import { IndexFiles } from "./indexes/index-files.ts";
import { KeyIndexLoader } from "./key-index-loader.ts";
import { Keyspaces } from "./keyspaces.ts";
import { ENGINE_READ_BYTES, KEY_INDEX_BYTES_MAX, SNAPSHOT_CHUNK_BYTES, SNAPSHOT_CHUNKS_PER_TABLE } from "./limits.ts";
import { PausedCompactions } from "./paused-compactions.ts";
import { PrefixAllocator } from "./prefix-allocator.ts";
import { PrefixGc } from "./prefix-gc.ts";
import { Prefixes } from "./prefixes.ts";
import { KeyIndexShrinker } from "./rows/key-index-shrinker.ts";
import { MemoryRows } from "./rows/memory-rows.ts";
import { KeyScanner } from "./scans/key-scanner.ts";
import { KeyViews } from "./scans/key-views.ts";
import { ReplacedRows } from "./size/replaced-rows.ts";
import { SizeScanner } from "./size/size-scanner.ts";
import { SlotSizes } from "./slot-sizes.ts";
import type { StoreMetadata } from "./store-metadata.ts";
import type { StoreOptions } from "./types.ts";
import { WriteQueue } from "./write-queue.ts";

/** The parts of the store. A node has one of each, which all of its replicas share. */
export interface StoreParts {
  readonly env: Env;
  readonly engine: Engine;
  /** Encodes rows for the engine, and decodes them. */
  readonly codec: RowCodec;
  /** The memtable, the row cache, and the hash tables that find a key's row in them. */
  readonly rows: MemoryRows;
  /** Frees memory of those hash tables. */
  readonly keyIndexShrinker: KeyIndexShrinker;
  /** The list of keyspaces, one per replica. */
  readonly keyspaces: Keyspaces;

  // --- reading from the engine
  /** Reads rows into the cache after a cache miss. */
  readonly fetches: Fetches;
  /** Loads the set of existing keys, where that saves lookups. */
  readonly keyIndexLoader: KeyIndexLoader;
  /** Lists keys in order, for commands such as SCAN. */
  readonly keyScanner: KeyScanner;
  /** Keeps the keys of one moment, for KEYS. */
  readonly keyViews: KeyViews;
  /** Finds expired keys. */
  readonly expiryIndexReader: ExpiryIndexReader;
  /** Estimates the bytes in ranges of slots. */
  readonly sizes: SlotSizes;
  /** Reads the logical sizes of pages that were replaced without having been read. */
  readonly replacedRows: ReplacedRows;
  /** Counts the logical bytes of databases whose size is unknown. */
  readonly sizeScanner: SizeScanner;

  // --- writing to the engine
  /** Runs the write batches of all other parts, one at a time. */
  readonly writes: WriteQueue;
  /** Writes the memtable to the engine. */
  readonly flusher: Flusher;
  /** Deletes the rows of cleared databases and dropped keyspaces. */
  readonly gc: PrefixGc;
  readonly deferred: DeferredTasks;
  readonly allocator: PrefixAllocator;
  /** Writes the snapshots that this node's replicas receive from their leaders. */
  readonly incomingSnapshots: IncomingSnapshots;
  /** Writes, reads and caches the segments of search indexes. */
  readonly indexFiles: IndexFiles;
  /** Handles the engine's compactions that have met corrupt data. */
  readonly pausedCompactions: PausedCompactions;
}

const snapshotTableBytes = ({
  snapshotChunkBytes = SNAPSHOT_CHUNK_BYTES,
  flushBytes = FLUSH_BYTES,
}: StoreOptions): number => Math.min(SNAPSHOT_CHUNKS_PER_TABLE * snapshotChunkBytes, flushBytes);

const createRows = (env: Env, options: StoreOptions): MemoryRows =>
  new MemoryRows({
    seeds: [env.random32(), env.random32()],
    fingerprintSeeds: options.fingerprintSeeds ?? [env.random32(), env.random32(), env.random32(), env.random32()],
    smallValueBytesMax: options.smallValueBytesMax ?? SMALL_VALUE_BYTES_MAX,
    keyIndexBytesMax: options.keyIndexBytesMax ?? KEY_INDEX_BYTES_MAX,
    keyIndexShrinkAboveBytes: options.keyIndexShrinkAboveBytes,
    keyFilterBytesMax: options.keyFilterBytesMax,
    spareBytesMax: options.flushBytes ?? FLUSH_BYTES,
    overwritesFreedBlocks: options.overwritesFreedBlocks === true,
    ...(options.blockWords !== undefined && { blockWords: options.blockWords }),
  });

/** Creates the parts and connects them to each other and to the engine. The list of keyspaces is still empty. */
export function createParts(
  env: Env,
  engine: Engine,
  codec: RowCodec,
  options: StoreOptions,
  metadata: StoreMetadata,
): StoreParts {
  const rows = createRows(env, options);
  const keyIndexLoader: KeyIndexLoader = new KeyIndexLoader(env, engine, codec, rows, () => keyspaces.all, options);
  const fetches = new Fetches(env, engine, codec, rows, keyIndexLoader, {
    cacheBytesMax: options.cacheBytesMax,
    bytesOverMax: options.fetchedBytesMax ?? FETCHED_BYTES_MAX,
    readBytes: options.engineReadBytes ?? ENGINE_READ_BYTES,
  });
  const writes = new WriteQueue(env, engine, codec, metadata.lastBatchNumber);
  const recorded = metadata.records.map(({ prefix }) => prefix);
  const allocator = new PrefixAllocator(engine, metadata.nextPrefix, recorded);
  const gc = new PrefixGc(env, engine, codec, writes, (prefix) => allocator.release(prefix));
  const prefixes = new Prefixes(codec, gc, allocator);
  const replacedRows = new ReplacedRows(env, engine, codec);
  const tableBytes = snapshotTableBytes(options);
  const writing = { env, engine, codec, writes, prefixes };
  // Several segments may be written at once.
  const indexFiles = new IndexFiles({ ...writing, gc, allocator, tableBytes: tableBytes / 4 });
  const keyspaces = new Keyspaces({ ...writing, rows, fetches, keyIndexLoader, replacedRows, indexFiles });
  const flusher = new Flusher({ ...writing, rows, keyspaces, replacedRows, indexFiles }, options);
  const deferred = new DeferredTasks(env);
  const incomingSnapshots = new IncomingSnapshots({ ...writing, keyspaces, deferred, tableBytes });
  const pausedCompactions = new PausedCompactions({ env, flusher, writes, incomingSnapshots });
  const keyScanner = new KeyScanner(env, engine, codec, rows.arena);
  engine.watch({
    onFlushedToTables: (engineLogNumber) => flusher.onFlushedToTables(engineLogNumber),
    onCorruption: (corruptions, resume) => pausedCompactions.add({ corruptions, resume }),
  });
  return {
    env,
    engine,
    codec,
    rows,
    keyspaces,
    fetches,
    keyIndexLoader,
    keyIndexShrinker: new KeyIndexShrinker(rows.keyIndexes),
    keyScanner,
    keyViews: new KeyViews({ env, engine, rows, keyScanner, pausedCompactions }),
    expiryIndexReader: new ExpiryIndexReader(env, engine, codec),
    sizes: new SlotSizes(engine, rows, () => keyspaces.all),
    replacedRows,
    sizeScanner: new SizeScanner(env, engine, codec, flusher),
    writes,
    flusher,
    gc,
    deferred,
    allocator,
    incomingSnapshots,
    indexFiles,
    pausedCompactions,
  };
}
