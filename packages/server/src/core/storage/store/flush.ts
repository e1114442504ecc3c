import { ByteWriter, type PrefixId, type Slot } from "../../base/index.ts";
import { NO_SLOT, RowClass, type RowCodec } from "./engine-format.ts";
import { type FrozenDatabase, freeze, needsFlush } from "./freeze.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import type { Block } from "./rows/block-pool.ts";
import type { FrozenRows, MemoryRows, StaleExpiry } from "./rows/memory-rows.ts";
import { DELETED, expiryAt, FIRST_WORD, Flag, keyAt, kindIn, sizeAt, slotIn, Word } from "./rows/row-layout.ts";
import type { FieldExpiry } from "./types.ts";
import type { BatchWriter, WriteJob } from "./write-queue.ts";

/**
 * Clearing a database, as FLUSHDB does, starts a new *generation* of it, whose rows are stored under a new id. When a
 * flush writes a new generation, this interface updates the keyspace records, which say whether an id's rows are live
 * or garbage.
 */
export interface Generations {
  /** Writes the record of the new id, and marks the previous id as garbage. */
  put(batch: BatchWriter, frozen: FrozenDatabase): void;
  /** Called when the record that marks this id as garbage is durable. */
  replaced(prefix: PrefixId): void;
}

/**
 * Flushes the memtable: writes the changes of all keyspaces to the storage engine as one atomic batch. A keyspace holds
 * the rows (records) of one replica, and its system rows hold the replica's metadata. `begin` freezes the rows, system
 * rows and applied indexes at one point between two commands.
 *
 * Everything that was frozen is written, even if its keyspace is dropped meanwhile: until the drop is durable, a
 * restart still finds that keyspace.
 */
export class FlushJob implements WriteJob {
  readonly #codec: RowCodec;
  readonly #memory: MemoryRows;
  readonly #keyspaces: () => Iterable<MemoryKeyspace>;
  readonly #generations: Generations;
  /** True after the freeze. Later changes belong to the next flush. */
  started = false;
  /** These are called when everything that was applied before `begin` is durable. */
  readonly waiters: (() => void)[] = [];
  #frozenRows: FrozenRows = { blocks: [], staleExpiries: [] };
  #databases: FrozenDatabase[] = [];
  /** The number of rows written so far. */
  rows = 0;
  /** The position at which `fill` resumes in the next event-loop iteration. */
  #nextStaleExpiry = 0;
  #nextBlock = 0;
  #nextWord = FIRST_WORD;
  #nextDatabase = 0;
  #nextSystemRow = 0;
  /** Iterates over the field expiries of the current database, once `fill` has reached them. */
  #fieldExpiries: Iterator<readonly [string, FieldExpiry]> | undefined;

  constructor(
    codec: RowCodec,
    memory: MemoryRows,
    keyspaces: () => Iterable<MemoryKeyspace>,
    generations: Generations,
  ) {
    this.#codec = codec;
    this.#memory = memory;
    this.#keyspaces = keyspaces;
    this.#generations = generations;
  }

  begin(): boolean {
    this.started = true;
    for (const keyspace of this.#keyspaces()) {
      if (!needsFlush(keyspace)) continue;
      keyspace.lifecycle.owner?.onFreeze();
      this.#databases.push(...freeze(keyspace, "changed"));
    }
    if (this.#databases.length === 0) {
      this.#notifyWaiters();
      return false;
    }
    this.#frozenRows = this.#memory.freeze();
    return true;
  }

  fill(batch: BatchWriter): boolean {
    return this.#fillRows(batch) && this.#fillDatabases(batch);
  }

  #fillRows(batch: BatchWriter): boolean {
    const { blocks, staleExpiries } = this.#frozenRows;
    // Delete the outdated rows of the expiry index first, because the next loop may write the same index row again.
    for (; this.#nextStaleExpiry < staleExpiries.length; this.#nextStaleExpiry += 1) {
      if (batch.full) return false;
      const { keyIndex, slot, key, expiresAtMs } = staleExpiries[this.#nextStaleExpiry] as StaleExpiry;
      this.#codec.buildExpiryKey(keyIndex.prefix, slot, key, expiresAtMs);
      batch.delete(this.#codec.key);
    }
    for (; this.#nextBlock < blocks.length; this.#nextBlock += 1) {
      const block = blocks[this.#nextBlock] as Block;
      for (;;) {
        const at = this.#memory.nextFrozen(block, this.#nextWord);
        if (at >= block.top) break;
        if (batch.full) return false;
        this.#putRow(batch, block, at);
        this.#nextWord = at + sizeAt(block.words, at);
      }
      this.#nextWord = FIRST_WORD;
    }
    return true;
  }

  /** Writes a row and its expiry index row. Both are in one batch, so the index always matches the rows. */
  #putRow(batch: BatchWriter, block: Block, at: number): void {
    const codec = this.#codec;
    const { words } = block;
    const keyIndex = this.#memory.keyIndexOf(block, at);
    this.rows += 1;
    codec.buildFromArena(keyIndex, block, at);
    if (kindIn(words[at + Word.flags] as number) === DELETED) return batch.delete(codec.key);
    batch.put(codec.key, codec.value);
    const expiresAtMs = expiryAt(words, at);
    if (expiresAtMs === 0 || ((words[at + Word.flags] as number) & Flag.expiryIndexed) !== 0) return;
    codec.buildExpiry(keyIndex.prefix, slotIn(words[at + Word.flags] as number) as Slot, keyAt(block, at), expiresAtMs);
    batch.put(codec.key, codec.value);
  }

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
      if (frozen.oldPrefix !== undefined || frozen.isNew) this.#generations.put(batch, frozen);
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
      const [key, { slot, writtenMs, expiresAtMs }] = next.value;
      if (writtenMs === expiresAtMs) continue;
      if (writtenMs !== 0) {
        this.#codec.buildExpiryKey(prefix, slot, key, writtenMs, RowClass.fieldExpiry);
        batch.delete(this.#codec.key);
      }
      if (expiresAtMs !== 0) {
        this.#codec.buildExpiry(prefix, slot, key, expiresAtMs, RowClass.fieldExpiry);
        batch.put(this.#codec.key, this.#codec.value);
      }
    }
    return false;
  }

  written(log: number): void {
    this.#memory.flushed();
    for (const { keyspace, database, prefix, oldPrefix, applied } of this.#databases) {
      if (oldPrefix !== undefined) {
        database.durablePrefix = prefix;
        this.#generations.replaced(oldPrefix);
      }
      if (applied === undefined || keyspace.lifecycle.state === "dropped") continue;
      keyspace.flushState.written(applied, log);
      keyspace.lifecycle.owner?.onDurable(applied);
    }
    this.#notifyWaiters();
  }

  #notifyWaiters(): void {
    for (const waiter of this.waiters) waiter();
  }
}

/** Writes all system rows and the applied index at once. Use this only where the system rows are few. */
export function putFrozenSystem(codec: RowCodec, batch: BatchWriter, frozen: FrozenDatabase): void {
  for (const [name, bytes] of frozen.systemRows) putSystemRow(codec, batch, frozen.prefix, name, bytes);
  putAppliedRow(codec, batch, frozen);
}

function putSystemRow(
  codec: RowCodec,
  batch: BatchWriter,
  prefix: PrefixId,
  name: string,
  bytes: Uint8Array | undefined,
): void {
  if (bytes === undefined) {
    codec.buildKey(prefix, NO_SLOT, RowClass.system, name);
    batch.delete(codec.key);
  } else {
    codec.buildSlotless(prefix, RowClass.system, name, bytes);
    batch.put(codec.key, codec.value);
  }
}

function putAppliedRow(codec: RowCodec, batch: BatchWriter, { prefix, applied }: FrozenDatabase): void {
  if (applied === undefined) return;
  const bytes = new ByteWriter(8);
  bytes.u64(applied);
  codec.buildSlotless(prefix, RowClass.applied, "", bytes.view());
  batch.put(codec.key, codec.value);
}
