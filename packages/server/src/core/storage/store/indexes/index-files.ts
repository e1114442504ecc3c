import { coverageProbe, type GroupId, latin1, type PrefixId, type ReplicaId } from "../../../base/index.ts";
import { KEY_HEADER_BYTES, prefixStart, RowClass } from "../engine-format.ts";
import type { MemoryKeyspace } from "../memory-keyspace.ts";
import type { PrefixAllocator } from "../prefix-allocator.ts";
import { type PrefixRecord, PrefixStatus, putNextPrefix, putPrefixRecord } from "../prefix-records.ts";
import { forEachRow } from "../range-reader.ts";
import { putSystemRow } from "../system-row-format.ts";
import type { BatchWriter } from "../write-queue.ts";
import { BlockCache } from "./block-cache.ts";
import { BlockReader } from "./block-reader.ts";
import { type FrozenRoot, IndexRoot, segmentsListedIn } from "./index-root.ts";
import { SegmentFile, type SegmentFileDependencies } from "./segment-file.ts";

/** Prefixes for segments are recorded this many at a time, because each such write batch makes an SSTable. */
const RESERVED_PREFIXES = 16;

type Dependencies = Omit<SegmentFileDependencies, "cache" | "reader"> & { readonly allocator: PrefixAllocator };

/** The records of indexes name no replica, unless they are those of live roots. */
const recordOf = (prefix: PrefixId, status: PrefixStatus): PrefixRecord => ({
  prefix,
  status,
  group: 0 as GroupId,
  replica: 0 as ReplicaId,
  database: 0,
});

/** Creates, loads and deletes what the node's search indexes store (docs/formats/indexes.md). */
export class IndexFiles {
  readonly cache: BlockCache = new BlockCache();
  readonly reader: BlockReader;
  readonly #deps: Dependencies & SegmentFileDependencies;
  readonly #reserved: PrefixId[] = [];

  constructor(deps: Dependencies) {
    this.reader = new BlockReader(deps.env, deps.engine, deps.codec);
    this.#deps = { ...deps, cache: this.cache, reader: this.reader };
  }

  /** Gives the roots to their keyspaces. All that is damaged, or that no root refers to, becomes garbage. */
  load(records: readonly PrefixRecord[], keyspaces: readonly MemoryKeyspace[], done: () => void): void {
    const segments = new Set(
      records.filter(({ status }) => status === PrefixStatus.segment).map(({ prefix }) => prefix),
    );
    const loadFrom = ([record, ...others]: readonly PrefixRecord[]): void => {
      if (record === undefined) {
        for (const prefix of segments) this.#deps.gc.add(prefix);
        return done();
      }
      const owner = keyspaces.find(({ group, replica }) => group === record.group && replica === record.replica);
      this.#readRows(record.prefix, (rows) => {
        const listed = rows && segmentsListedIn(this.#deps.env, rows);
        if (owner !== undefined && rows !== undefined && listed?.every((prefix) => segments.has(prefix)) === true) {
          for (const prefix of listed) segments.delete(prefix);
          const files = listed.map((prefix) => new SegmentFile(this.#deps, prefix));
          owner.indexRoots.push(new IndexRoot(this.#deps.env, record.prefix, { rows, segments: files }));
        } else {
          coverageProbe("index: stored root discarded");
          this.#delete(new IndexRoot(this.#deps.env, record.prefix));
        }
        loadFrom(others);
      });
    };
    loadFrom(records.filter(({ status }) => status === PrefixStatus.indexRoot));
  }

  #readRows(prefix: PrefixId, done: (rows: Map<string, Uint8Array> | undefined) => void): void {
    const { engine, codec } = this.#deps;
    const rows = new Map<string, Uint8Array>();
    let isValid = true;
    const visit = (key: Uint8Array, value: Uint8Array): void => {
      const bytes = codec.readSlotless(key, value);
      if (bytes === undefined || key[KEY_HEADER_BYTES - 1] !== RowClass.system) isValid = false;
      else rows.set(latin1(key.subarray(KEY_HEADER_BYTES)), bytes);
    };
    const range = { from: prefixStart(prefix), to: prefixStart(prefix + 1) };
    forEachRow(engine, range, visit, (corruption) => done(isValid && corruption === undefined ? rows : undefined));
  }

  createRoot(keyspace: MemoryKeyspace): IndexRoot {
    const root = new IndexRoot(this.#deps.env, this.#deps.allocator.allocate());
    keyspace.indexRoots.push(root);
    return root;
  }

  /** Does nothing if the root has been dropped with its keyspace. */
  dropRoot({ indexRoots }: MemoryKeyspace, root: IndexRoot): void {
    if (!indexRoots.includes(root)) return;
    indexRoots.splice(indexRoots.indexOf(root), 1);
    if (root.hasRecord) this.#delete(root);
    else this.#deps.allocator.release(root.prefix);
  }

  #delete(root: IndexRoot): void {
    const { codec, writes, gc } = this.#deps;
    writes.addSmall({
      fill: (batch) => putPrefixRecord(codec, batch, recordOf(root.prefix, PrefixStatus.garbage)),
      written: () => {
        gc.add(root.prefix);
        root.releaseSegments();
      },
    });
  }

  /** Adds the row at `position` to a flush. The first one comes with the record of a new root. */
  putFrozen(batch: BatchWriter, { root, isNew, rows }: FrozenRoot, keyspace: MemoryKeyspace, position: number): void {
    const { codec, allocator } = this.#deps;
    if (isNew && position === 0) {
      const { group, replica } = keyspace;
      putPrefixRecord(codec, batch, { ...recordOf(root.prefix, PrefixStatus.indexRoot), group, replica });
      putNextPrefix(codec, batch, allocator.next);
    }
    const [name, bytes] = rows[position] as FrozenRoot["rows"][number];
    putSystemRow(codec, batch, root.prefix, name, bytes);
  }

  /** `done` may be called at once. A segment's table survives the loss of the engine's log, so its record must too. */
  createSegment(done: (file: SegmentFile) => void): void {
    const { codec, writes, allocator } = this.#deps;
    const prefix = this.#reserved.shift();
    if (prefix !== undefined) return done(new SegmentFile(this.#deps, prefix));
    const prefixes = Array.from({ length: RESERVED_PREFIXES }, () => allocator.allocate());
    writes.addSmall({
      needsTable: true,
      fill: (batch) => {
        for (const one of prefixes) putPrefixRecord(codec, batch, recordOf(one, PrefixStatus.segment));
        putNextPrefix(codec, batch, allocator.next);
      },
      written: () => {
        this.#reserved.push(...prefixes);
        this.createSegment(done);
      },
    });
  }
}
