import { ByteWriter, type Slot, type SpaceId } from "../base/index.ts";
import { type FrozenDatabase, freeze, needsFlush } from "./freeze.ts";
import { RowClass, type RowCodec, SYSTEM_SLOT } from "./layout.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import type { Block } from "./rows/arena.ts";
import { At, DELETED, expiryAt, FIRST_WORD, Flag, keyAt, kindIn, sizeAt, slotIn } from "./rows/row-layout.ts";
import type { Frozen, Rows, StaleExpiry } from "./rows/rows.ts";
import type { FieldExpiry } from "./types.ts";
import type { BatchWriter, WriteJob } from "./write-queue.ts";

/** Spaces that were cleared since the batch before begin a new generation with this one. */
export interface Generations {
  /** The records: the new number's rows serve, those of the one before are to be cleared. */
  put(batch: BatchWriter, frozen: FrozenDatabase): void;
  /** The rows of this number are to be cleared: the record is durable. */
  replaced(keyspace: SpaceId): void;
}

/**
 * Takes what changed in all live spaces to the engine, as one batch: rows, system rows and applied indexes of the same
 * moment. The moment is `begin`: a pass is never inside an entry. What was frozen is written completely, also when its
 * space goes meanwhile: until the record that clears it is durable, a restart finds the space alive.
 */
export class FlushJob implements WriteJob {
  readonly #codec: RowCodec;
  readonly #memory: Rows;
  readonly #keyspaces: () => Iterable<MemoryKeyspace>;
  readonly #generations: Generations;
  /** The freeze has happened: what is applied from now on belongs to another flush. */
  started = false;
  /** Called when everything applied before `begin` is durable. */
  readonly waiters: (() => void)[] = [];
  #frozen: Frozen = { blocks: [], staleExpiries: [] };
  #system: FrozenDatabase[] = [];
  /** Written so far. */
  rows = 0;
  /** How far `fill` has come: among the lost endings, the pages, and in its page. */
  #nextStaleExpiry = 0;
  #nextBlock = 0;
  #nextWord = FIRST_WORD;
  #nextKeyspace = 0;
  #nextSystem = 0;
  /** Of the same space; undefined: not begun. */
  #fieldExpiries: Iterator<readonly [string, FieldExpiry]> | undefined;

  constructor(codec: RowCodec, memory: Rows, keyspaces: () => Iterable<MemoryKeyspace>, generations: Generations) {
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
      this.#system.push(...freeze(keyspace, "changed"));
    }
    if (this.#system.length === 0) {
      this.#notifyWaiters();
      return false;
    }
    this.#frozen = this.#memory.freeze();
    return true;
  }

  fill(batch: BatchWriter): boolean {
    return this.#fillRows(batch) && this.#fillSystem(batch);
  }

  #fillRows(batch: BatchWriter): boolean {
    const { blocks, staleExpiries } = this.#frozen;
    // Before the rows: one of them may give a key back the end that it had.
    for (; this.#nextStaleExpiry < staleExpiries.length; this.#nextStaleExpiry += 1) {
      if (batch.full) return false;
      const { keyIndex, slot, key, expiresAtMs } = staleExpiries[this.#nextStaleExpiry] as StaleExpiry;
      this.#codec.buildExpiryKey(keyIndex.keyspaceId, slot, key, expiresAtMs);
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

  /** The index of endings says what the rows say: both are of the same batch. */
  #putRow(batch: BatchWriter, block: Block, at: number): void {
    const codec = this.#codec;
    const { words } = block;
    const keyIndex = this.#memory.keyIndexOf(block, at);
    this.rows += 1;
    codec.buildStored(keyIndex, block, at);
    if (kindIn(words[at + At.flags] as number) === DELETED) return batch.delete(codec.key);
    batch.put(codec.key, codec.value);
    const expiresAtMs = expiryAt(words, at);
    if (expiresAtMs === 0 || ((words[at + At.flags] as number) & Flag.indexed) !== 0) return;
    codec.buildExpiry(
      keyIndex.keyspaceId,
      slotIn(words[at + At.flags] as number) as Slot,
      keyAt(block, at),
      expiresAtMs,
    );
    batch.put(codec.key, codec.value);
  }

  #fillSystem(batch: BatchWriter): boolean {
    for (; this.#nextKeyspace < this.#system.length; this.#nextKeyspace += 1) {
      const frozen = this.#system[this.#nextKeyspace] as FrozenDatabase;
      for (; this.#nextSystem < frozen.systemRows.length; this.#nextSystem += 1) {
        if (batch.full) return false;
        const [name, bytes] = frozen.systemRows[this.#nextSystem] as (typeof frozen.systemRows)[number];
        putSystemRow(this.#codec, batch, frozen.id, name, bytes);
      }
      if (!this.#fillFieldExpiries(batch, frozen)) return false;
      putAppliedRow(this.#codec, batch, frozen);
      if (frozen.replaces !== undefined || frozen.isNew) this.#generations.put(batch, frozen);
      this.#nextSystem = 0;
    }
    return true;
  }

  #fillFieldExpiries(batch: BatchWriter, { id, fieldExpiries }: FrozenDatabase): boolean {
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
        this.#codec.buildExpiryKey(id, slot, key, writtenMs, RowClass.memberEnding);
        batch.delete(this.#codec.key);
      }
      if (expiresAtMs !== 0) {
        this.#codec.buildExpiry(id, slot, key, expiresAtMs, RowClass.memberEnding);
        batch.put(this.#codec.key, this.#codec.value);
      }
    }
    return false;
  }

  written(log: number): void {
    this.#memory.flushed();
    for (const { keyspace, database, id, replaces, applied } of this.#system) {
      if (replaces !== undefined) {
        database.durableId = id;
        this.#generations.replaced(replaces);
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

/** All of it: for spaces whose system rows are few. */
export function putFrozenSystem(codec: RowCodec, batch: BatchWriter, frozen: FrozenDatabase): void {
  for (const [name, bytes] of frozen.systemRows) putSystemRow(codec, batch, frozen.id, name, bytes);
  putAppliedRow(codec, batch, frozen);
}

function putSystemRow(
  codec: RowCodec,
  batch: BatchWriter,
  keyspace: SpaceId,
  name: string,
  bytes: Uint8Array | undefined,
): void {
  if (bytes === undefined) {
    codec.buildKey(keyspace, SYSTEM_SLOT, RowClass.system, name);
    batch.delete(codec.key);
  } else {
    codec.buildPlain(keyspace, RowClass.system, name, bytes);
    batch.put(codec.key, codec.value);
  }
}

function putAppliedRow(codec: RowCodec, batch: BatchWriter, { id, applied }: FrozenDatabase): void {
  if (applied === undefined) return;
  const bytes = new ByteWriter(8);
  bytes.u64(applied);
  codec.buildPlain(id, RowClass.applied, "", bytes.view());
  batch.put(codec.key, codec.value);
}
