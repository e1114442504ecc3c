import type { Slot } from "../../base/index.ts";
import { RowClass, type RowCodec } from "./engine-format.ts";
import { type FrozenDatabase, freeze, needsFlush } from "./freeze.ts";
import type { Keyspaces } from "./keyspaces.ts";
import type { Prefixes } from "./prefixes.ts";
import type { Block } from "./rows/block-pool.ts";
import type { FrozenRows, MemoryRows, StaleExpiry } from "./rows/memory-rows.ts";
import { DELETED, expiryAt, FIRST_WORD, Flag, keyAt, kindIn, sizeAt, slotIn, Word } from "./rows/row-layout.ts";
import { putAppliedRow, putSystemRow } from "./system-row-format.ts";
import type { FieldExpiry } from "./types.ts";
import type { BatchWriter, WriteJob } from "./write-queue.ts";

export interface FlushDependencies {
  readonly codec: RowCodec;
  readonly rows: MemoryRows;
  readonly keyspaces: Keyspaces;
  readonly prefixes: Prefixes;
}

/**
 * One flush: it writes the changes of all keyspaces to the engine as one atomic write batch.
 *
 * 1. `begin` freezes the memtable, the system rows and the applied indexes, at one point between two commands.
 * 2. `fill` encodes the frozen rows over several event-loop iterations. Commands meanwhile write to a new memtable.
 * 3. `written` turns the frozen rows into cached rows, and tells each replica which applied index is durable.
 *
 * Everything that was frozen is written, even if its keyspace is dropped meanwhile: until the drop is durable, a
 * restart still finds that keyspace.
 */
export class FlushJob implements WriteJob {
  readonly #codec: RowCodec;
  readonly #rows: MemoryRows;
  readonly #keyspaces: Keyspaces;
  readonly #prefixes: Prefixes;
  /** True after the freeze. Later changes belong to the next flush. */
  started = false;
  /** These callbacks run when everything that was applied before `begin` is durable. */
  readonly waiters: (() => void)[] = [];
  #frozenRows: FrozenRows = { blocks: [], staleExpiries: [] };
  #databases: FrozenDatabase[] = [];
  rowsWritten = 0;
  /** The following fields are the position at which `fill` resumes in the next event-loop iteration. */
  #nextStaleExpiry = 0;
  #nextBlock = 0;
  #nextWord = FIRST_WORD;
  #nextDatabase = 0;
  #nextSystemRow = 0;
  /** Iterates over the field expiries of the current database, once `fill` has reached them. */
  #fieldExpiries: Iterator<readonly [string, FieldExpiry]> | undefined;

  constructor({ codec, rows, keyspaces, prefixes }: FlushDependencies) {
    this.#codec = codec;
    this.#rows = rows;
    this.#keyspaces = keyspaces;
    this.#prefixes = prefixes;
  }

  begin(): boolean {
    this.started = true;
    for (const keyspace of this.#keyspaces.all) {
      if (!needsFlush(keyspace)) continue;
      keyspace.lifecycle.owner?.onFreeze();
      this.#databases.push(...freeze(keyspace, "changed"));
    }
    if (this.#databases.length === 0) {
      this.#notifyWaiters();
      return false;
    }
    this.#frozenRows = this.#rows.freeze();
    return true;
  }

  /** Adds rows until `batch.full` says that this iteration has done its share. Returns true once all are added. */
  fill(batch: BatchWriter): boolean {
    return this.#fillRows(batch) && this.#fillDatabases(batch);
  }

  /** Writes the frozen keys and pages. Like the other `fill` methods, it returns false if it has to pause. */
  #fillRows(batch: BatchWriter): boolean {
    const { blocks, staleExpiries } = this.#frozenRows;
    // Delete the outdated rows of the key expiry index first, because the next loop may write the same row again.
    for (; this.#nextStaleExpiry < staleExpiries.length; this.#nextStaleExpiry += 1) {
      if (batch.full) return false;
      const { keyIndex, slot, key, expiresAtMs } = staleExpiries[this.#nextStaleExpiry] as StaleExpiry;
      this.#codec.buildExpiryKey(keyIndex.prefix, slot, key, expiresAtMs);
      batch.delete(this.#codec.key);
    }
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

  /**
   * Writes a row, and its row in the key expiry index. Both are in one write batch, so they always match.
   */
  #putRow(batch: BatchWriter, block: Block, at: number): void {
    const codec = this.#codec;
    const { words } = block;
    const keyIndex = this.#rows.keyIndexOf(block, at);
    this.rowsWritten += 1;
    codec.buildFromArena(keyIndex, block, at);
    if (kindIn(words[at + Word.flags] as number) === DELETED) return batch.delete(codec.key);
    batch.put(codec.key, codec.value);
    const expiresAtMs = expiryAt(words, at);
    // No index row is needed if the key has no expiry time, or if an earlier flush has already indexed that time.
    if (expiresAtMs === 0 || ((words[at + Word.flags] as number) & Flag.expiryIndexed) !== 0) return;
    codec.buildExpiry(keyIndex.prefix, slotIn(words[at + Word.flags] as number) as Slot, keyAt(block, at), expiresAtMs);
    batch.put(codec.key, codec.value);
  }

  /** Writes the metadata of each frozen database: system rows, field expiries, applied index and prefix record. */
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
      if (frozen.oldPrefix !== undefined || frozen.isNew) this.#prefixes.putFrozen(batch, frozen);
      this.#nextSystemRow = 0;
    }
    return true;
  }

  #fillFieldExpiries(batch: BatchWriter, { prefix, fieldExpiries }: FrozenDatabase): boolean {
    this.#fieldExpiries ??= fieldExpiries.entries();
    while (!batch.full) {
      const next = this.#fieldExpiries.next();
      if (next.done === true) {
        this.#fieldExpiries = undefined;
        return true;
      }
      const [key, { slot, flushedExpiryMs, expiresAtMs }] = next.value;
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

  written(engineLogNumber: number): void {
    this.#rows.flushed();
    for (const frozen of this.#databases) {
      this.#prefixes.onFrozenDurable(frozen);
      const { keyspace, applied } = frozen;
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
