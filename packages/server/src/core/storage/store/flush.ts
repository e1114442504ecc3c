import { coverageProbe, type Slot } from "../../base/index.ts";
import { RowClass, type RowCodec } from "./engine-format.ts";
import { type FrozenDatabase, freeze, needsFlush } from "./freeze.ts";
import type { IndexFiles } from "./indexes/index-files.ts";
import type { FrozenRoot } from "./indexes/index-root.ts";
import type { Keyspaces } from "./keyspaces.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import type { Prefixes } from "./prefixes.ts";
import type { Block } from "./rows/block-pool.ts";
import type { FrozenRows, StaleExpiry } from "./rows/frozen-rows.ts";
import type { MemoryRows } from "./rows/memory-rows.ts";
import { DELETED, expiryAt, FIRST_WORD, Flag, keyAt, kindIn, sizeAt, slotIn, Word } from "./rows/row-layout.ts";
import type { DatabaseSize } from "./size/database-size.ts";
import type { ReplacedRows } from "./size/replaced-rows.ts";
import { putAppliedRow, putSystemRow } from "./system-row-format.ts";
import type { FieldExpiry } from "./types.ts";
import type { BatchWriter, WriteJob } from "./write-queue.ts";

export interface FlushDependencies {
  readonly codec: RowCodec;
  readonly rows: MemoryRows;
  readonly keyspaces: Keyspaces;
  readonly prefixes: Prefixes;
  readonly replacedRows: ReplacedRows;
  readonly indexFiles: IndexFiles;
}

/**
 * One flush: it writes the changes of all keyspaces to the engine as one atomic write batch.
 *
 * 1. `begin` runs between two commands. It *freezes* the memtable, the system rows and the applied indexes: the flush
 *    will write them as they are at that moment.
 * 2. `fill` encodes the frozen rows over several event-loop iterations. Commands meanwhile write to a new memtable.
 * 3. `written` turns the frozen rows into cached rows, and tells each replica which applied index is durable.
 *
 * The flush also updates two indexes in the engine, which are sorted by time so that expiry needs no scan:
 * - The *key expiry index* has a row for each key with an expiry time, even if that is the placeholder NEVER_MS.
 * - The *field expiry index* has a row for each hash with field TTLs, under the earliest expiry time of its fields.
 *
 * Everything that was frozen is written, even if its keyspace is dropped meanwhile. The drop becomes durable only after
 * this flush, so a restart in between still finds the keyspace, and its rows must match its applied index.
 */
export class FlushJob implements WriteJob {
  readonly #codec: RowCodec;
  readonly #rows: MemoryRows;
  readonly #keyspaces: Keyspaces;
  readonly #prefixes: Prefixes;
  readonly #replacedRows: ReplacedRows;
  readonly #indexFiles: IndexFiles;
  /** True after the freeze. Later changes belong to the next flush. */
  started = false;
  /** These callbacks run when everything that was applied before `begin` is durable. */
  readonly waiters: (() => void)[] = [];
  readonly freezeListeners: (() => void)[] = [];
  #frozenRows: FrozenRows = { blocks: [], staleExpiries: [] };
  #databases: FrozenDatabase[] = [];
  readonly #roots: (readonly [FrozenRoot, MemoryKeyspace])[] = [];
  rowsWritten = 0;
  // The following fields are the position at which `fill` resumes in the next event-loop iteration.
  #nextStaleExpiry = 0;
  #nextBlock = 0;
  #nextWord = FIRST_WORD;
  #nextDatabase = 0;
  #nextSystemRow = 0;
  #nextRoot = 0;
  #nextRootRow = 0;
  /** Iterates over the current database's changes to the field expiry index, once `fill` has reached them. */
  #fieldExpiries: Iterator<readonly [string, FieldExpiry]> | undefined;

  constructor({ codec, rows, keyspaces, prefixes, replacedRows, indexFiles }: FlushDependencies) {
    this.#indexFiles = indexFiles;
    this.#codec = codec;
    this.#rows = rows;
    this.#keyspaces = keyspaces;
    this.#prefixes = prefixes;
    this.#replacedRows = replacedRows;
  }

  /** Returns false if there is nothing to write. */
  begin(): boolean {
    this.started = true;
    for (const listener of this.freezeListeners) listener();
    const sizes = new Map<DatabaseSize, Uint8Array>();
    for (const keyspace of this.#keyspaces.all) {
      if (!needsFlush(keyspace)) continue;
      // The owner is the keyspace's replica. It now saves its in-memory state, such as its sessions, to system rows.
      keyspace.lifecycle.owner?.onFreeze();
      if (keyspace.corruption === undefined) keyspace.size.save(sizes);
      this.#databases.push(...freeze(keyspace, "changed"));
      for (const root of keyspace.indexRoots) this.#roots.push([root.freeze(), keyspace]);
    }
    if (this.#databases.length === 0) {
      this.#notifyWaiters();
      return false;
    }
    this.#frozenRows = this.#rows.freeze();
    this.#replacedRows.onFreeze(sizes);
    return true;
  }

  get mustWait(): boolean {
    return this.#replacedRows.delaysFlush;
  }

  /** Adds rows until `batch.full` says that this iteration has done its share. Returns true once all are added. */
  fill(batch: BatchWriter): boolean {
    return this.#fillRows(batch) && this.#fillDatabases(batch) && this.#fillRoots(batch);
  }

  /** Writes the frozen keys and pages. Like the other `#fill` methods, it returns false if it has to pause. */
  #fillRows(batch: BatchWriter): boolean {
    const { blocks, staleExpiries } = this.#frozenRows;
    // A stale expiry is the row in the key expiry index for a key's previous expiry time. The key's expiry time may
    // have changed back since, and the next loop then puts that same row. The deletes must therefore come first.
    for (; this.#nextStaleExpiry < staleExpiries.length; this.#nextStaleExpiry += 1) {
      if (batch.full) return false;
      const { keyIndex, slot, key, expiresAtMs } = staleExpiries[this.#nextStaleExpiry] as StaleExpiry;
      this.#codec.buildExpiryKey(keyIndex.prefix, slot, key, expiresAtMs);
      batch.delete(this.#codec.key);
    }
    // The memtable consists of blocks of 32-bit words, in which the rows lie one after the other. `at` is the offset of
    // a row in its block, and `block.top` is the end of the last row.
    for (; this.#nextBlock < blocks.length; this.#nextBlock += 1) {
      const block = blocks[this.#nextBlock] as Block;
      for (;;) {
        const at = this.#rows.nextFrozen(block, this.#nextWord);
        if (at >= block.top) break;
        if (batch.full) return false;
        this.#putRow(batch, block, at);
        this.#nextWord = at + sizeAt(block.words, at);
      }
      this.#nextWord = FIRST_WORD;
    }
    return true;
  }

  /** Writes one row. For a key with an expiry time, it also writes the row in the key expiry index. */
  #putRow(batch: BatchWriter, block: Block, at: number): void {
    const codec = this.#codec;
    const { words } = block;
    // `keyIndex` is the in-memory index that lists the row. It provides the key prefix of the row's database.
    const keyIndex = this.#rows.keyIndexOf(block, at);
    this.rowsWritten += 1;
    // The `build` methods leave their result in `codec.key` and `codec.value`. The arena is the set of all blocks.
    codec.buildFromArena(keyIndex, block, at);
    if (kindIn(words[at + Word.flags] as number) === DELETED) return batch.delete(codec.key);
    batch.put(codec.key, codec.value);
    const expiresAtMs = expiryAt(words, at);
    // The key expiry index needs no new row if the key has no expiry time, or if an earlier flush wrote that row.
    if (expiresAtMs === 0 || ((words[at + Word.flags] as number) & Flag.expiryIndexed) !== 0) return;
    codec.buildExpiry(keyIndex.prefix, slotIn(words[at + Word.flags] as number) as Slot, keyAt(block, at), expiresAtMs);
    batch.put(codec.key, codec.value);
  }

  /** Writes the rest of each frozen database: system rows, changes to the field expiry index, and the applied index. */
  #fillDatabases(batch: BatchWriter): boolean {
    for (; this.#nextDatabase < this.#databases.length; this.#nextDatabase += 1) {
      const frozen = this.#databases[this.#nextDatabase] as FrozenDatabase;
      for (; this.#nextSystemRow < frozen.systemRows.length; this.#nextSystemRow += 1) {
        if (batch.full) return false;
        const [name, bytes] = frozen.systemRows[this.#nextSystemRow] as (typeof frozen.systemRows)[number];
        putSystemRow(this.#codec, batch, frozen.prefix, name, bytes);
      }
      if (!this.#fillFieldExpiries(batch, frozen)) return false;
      putAppliedRow(this.#codec, batch, frozen);
      // A prefix record says which database a key prefix holds. It is written for a new database, and after FLUSHDB has
      // replaced `oldPrefix`.
      if (frozen.oldPrefix !== undefined || frozen.isNew) this.#prefixes.putFrozen(batch, frozen);
      this.#nextSystemRow = 0;
    }
    return true;
  }

  /** Writes the changes of search indexes, which thus always match the keys in the engine. */
  #fillRoots(batch: BatchWriter): boolean {
    for (; this.#nextRoot < this.#roots.length; this.#nextRoot += 1) {
      const [frozen, keyspace] = this.#roots[this.#nextRoot] as readonly [FrozenRoot, MemoryKeyspace];
      for (; this.#nextRootRow < frozen.rows.length; this.#nextRootRow += 1) {
        if (batch.full) return false;
        this.#indexFiles.putFrozen(batch, frozen, keyspace, this.#nextRootRow);
      }
      this.#nextRootRow = 0;
    }
    return true;
  }

  #fillFieldExpiries(batch: BatchWriter, frozen: FrozenDatabase): boolean {
    const { database, prefix, fieldExpiries, staleFieldExpiries } = frozen;
    if (fieldExpiries.size === 0 && database.changedFieldExpiries.size > 0)
      coverageProbe("store: first field expiry changes during a flush");
    for (const { slot, key, expiresAtMs, validMs } of staleFieldExpiries.splice(0)) {
      this.#codec.buildExpiryKey(prefix, slot, key, expiresAtMs, RowClass.fieldExpiry);
      batch.delete(this.#codec.key);
      if (validMs === 0) continue;
      // The stale row may have been the only one that listed the hash.
      this.#codec.buildExpiry(prefix, slot, key, validMs, RowClass.fieldExpiry);
      batch.put(this.#codec.key, this.#codec.value);
    }
    this.#fieldExpiries ??= fieldExpiries.entries();
    while (!batch.full) {
      const next = this.#fieldExpiries.next();
      if (next.done === true) {
        this.#fieldExpiries = undefined;
        return true;
      }
      const [key, { slot, flushedExpiryMs, expiresAtMs }] = next.value;
      // `flushedExpiryMs` is the hash's time in the index, and `expiresAtMs` is its new time. 0 means no field TTLs.
      if (flushedExpiryMs === expiresAtMs) continue;
      if (flushedExpiryMs !== 0) {
        this.#codec.buildExpiryKey(prefix, slot, key, flushedExpiryMs, RowClass.fieldExpiry);
        batch.delete(this.#codec.key);
      }
      if (expiresAtMs !== 0) {
        this.#codec.buildExpiry(prefix, slot, key, expiresAtMs, RowClass.fieldExpiry);
        batch.put(this.#codec.key, this.#codec.value);
      }
    }
    return false;
  }

  /** Called when LevelDB has synced the write batch to its own log file `engineLogNumber`. */
  written(engineLogNumber: number): void {
    this.#rows.flushed();
    for (const [{ unpublished }] of this.#roots) for (const segment of unpublished) segment.release();
    for (const frozen of this.#databases) {
      this.#prefixes.onFrozenDurable(frozen);
      const { keyspace, applied } = frozen;
      // A keyspace's applied index is stored with database 0, so `applied` is undefined for its other databases.
      if (applied === undefined || keyspace.lifecycle.state === "dropped") continue;
      keyspace.flushState.written(applied, engineLogNumber);
      keyspace.lifecycle.owner?.onDurable(applied);
    }
    this.#notifyWaiters();
  }

  #notifyWaiters(): void {
    for (const waiter of this.waiters) waiter();
  }
}
