import { ByteWriter, type Slot, type SpaceId } from "../base/index.ts";
import { type FrozenDatabase, freeze, needsFlush } from "./freeze.ts";
import { RowClass, type RowCodec, SYSTEM_SLOT } from "./layout.ts";
import type { MemorySpace } from "./memory-space.ts";
import type { Page } from "./rows/pages.ts";
import { At, DELETED, endAt, FIRST_WORD, keyAt, kindIn, Mark, sizeAt, slotIn } from "./rows/row-words.ts";
import type { Frozen, LostEnding, Rows } from "./rows/rows.ts";
import type { MemberEnd } from "./types.ts";
import type { Portion, WriteJob } from "./writes.ts";

/** Spaces that were cleared since the batch before begin a new generation with this one. */
export interface Generations {
  /** The records: the new number's rows serve, those of the one before are to be cleared. */
  put(portion: Portion, frozen: FrozenDatabase): void;
  /** The rows of this number are to be cleared: the record is durable. */
  replaced(space: SpaceId): void;
}

/**
 * Takes what changed in all live spaces to the engine, as one batch: rows, system rows and applied indexes of the same
 * moment. The moment is `begin`: a pass is never inside an entry. What was frozen is written completely, also when its
 * space goes meanwhile: until the record that clears it is durable, a restart finds the space alive.
 */
export class FlushJob implements WriteJob {
  readonly #codec: RowCodec;
  readonly #memory: Rows;
  readonly #spaces: () => Iterable<MemorySpace>;
  readonly #generations: Generations;
  /** The freeze has happened: what is applied from now on belongs to another flush. */
  begun = false;
  /** Called when everything applied before `begin` is durable. */
  readonly waiters: (() => void)[] = [];
  #frozen: Frozen = { pages: [], lostEndings: [] };
  #system: FrozenDatabase[] = [];
  /** Written so far. */
  rows = 0;
  /** How far `fill` has come: among the lost endings, the pages, and in its page. */
  #nextEnding = 0;
  #nextPage = 0;
  #nextWord = FIRST_WORD;
  #nextSpace = 0;
  #nextSystem = 0;
  /** Of the same space; undefined: not begun. */
  #memberEnds: Iterator<readonly [string, MemberEnd]> | undefined;

  constructor(codec: RowCodec, memory: Rows, spaces: () => Iterable<MemorySpace>, generations: Generations) {
    this.#codec = codec;
    this.#memory = memory;
    this.#spaces = spaces;
    this.#generations = generations;
  }

  begin(): boolean {
    this.begun = true;
    for (const space of this.#spaces()) {
      if (!needsFlush(space)) continue;
      space.lifecycle.owner?.onFreeze();
      this.#system.push(...freeze(space, "changed"));
    }
    if (this.#system.length === 0) {
      this.#tell();
      return false;
    }
    this.#frozen = this.#memory.freeze();
    return true;
  }

  fill(portion: Portion): boolean {
    return this.#fillRows(portion) && this.#fillSystem(portion);
  }

  #fillRows(portion: Portion): boolean {
    const { pages, lostEndings } = this.#frozen;
    // Before the rows: one of them may give a key back the end that it had.
    for (; this.#nextEnding < lostEndings.length; this.#nextEnding += 1) {
      if (portion.full) return false;
      const { home, slot, key, endsAtMs } = lostEndings[this.#nextEnding] as LostEnding;
      this.#codec.buildEndingKey(home.spaceId, slot, key, endsAtMs);
      portion.delete(this.#codec.key);
    }
    for (; this.#nextPage < pages.length; this.#nextPage += 1) {
      const page = pages[this.#nextPage] as Page;
      for (;;) {
        const at = this.#memory.nextFrozen(page, this.#nextWord);
        if (at >= page.top) break;
        if (portion.full) return false;
        this.#putRow(portion, page, at);
        this.#nextWord = at + sizeAt(page.words, at);
      }
      this.#nextWord = FIRST_WORD;
    }
    return true;
  }

  /** The index of endings says what the rows say: both are of the same batch. */
  #putRow(portion: Portion, page: Page, at: number): void {
    const codec = this.#codec;
    const { words } = page;
    const home = this.#memory.homeOf(page, at);
    this.rows += 1;
    codec.buildStored(home, page, at);
    if (kindIn(words[at + At.flags] as number) === DELETED) return portion.delete(codec.key);
    portion.put(codec.key, codec.value);
    const endsAtMs = endAt(words, at);
    if (endsAtMs === 0 || ((words[at + At.flags] as number) & Mark.indexed) !== 0) return;
    codec.buildEnding(home.spaceId, slotIn(words[at + At.flags] as number) as Slot, keyAt(page, at), endsAtMs);
    portion.put(codec.key, codec.value);
  }

  #fillSystem(portion: Portion): boolean {
    for (; this.#nextSpace < this.#system.length; this.#nextSpace += 1) {
      const frozen = this.#system[this.#nextSpace] as FrozenDatabase;
      for (; this.#nextSystem < frozen.systemRows.length; this.#nextSystem += 1) {
        if (portion.full) return false;
        const [name, bytes] = frozen.systemRows[this.#nextSystem] as (typeof frozen.systemRows)[number];
        putSystemRow(this.#codec, portion, frozen.id, name, bytes);
      }
      if (!this.#fillMemberEnds(portion, frozen)) return false;
      putAppliedRow(this.#codec, portion, frozen);
      if (frozen.replaces !== undefined || frozen.isNew) this.#generations.put(portion, frozen);
      this.#nextSystem = 0;
    }
    return true;
  }

  #fillMemberEnds(portion: Portion, { id, memberEnds }: FrozenDatabase): boolean {
    this.#memberEnds ??= memberEnds.entries();
    while (!portion.full) {
      const next = this.#memberEnds.next();
      if (next.done === true) {
        this.#memberEnds = undefined;
        return true;
      }
      const [key, { slot, writtenMs, endsAtMs }] = next.value;
      if (writtenMs === endsAtMs) continue;
      if (writtenMs !== 0) {
        this.#codec.buildEndingKey(id, slot, key, writtenMs, RowClass.memberEnding);
        portion.delete(this.#codec.key);
      }
      if (endsAtMs !== 0) {
        this.#codec.buildEnding(id, slot, key, endsAtMs, RowClass.memberEnding);
        portion.put(this.#codec.key, this.#codec.value);
      }
    }
    return false;
  }

  written(log: number): void {
    this.#memory.flushed();
    for (const { space, database, id, replaces, applied } of this.#system) {
      if (replaces !== undefined) {
        database.durableId = id;
        this.#generations.replaced(replaces);
      }
      if (applied === undefined || space.lifecycle.state === "dropped") continue;
      space.flushState.written(applied, log);
      space.lifecycle.owner?.onDurable(applied);
    }
    this.#tell();
  }

  #tell(): void {
    for (const waiter of this.waiters) waiter();
  }
}

/** All of it: for spaces whose system rows are few. */
export function putFrozenSystem(codec: RowCodec, portion: Portion, frozen: FrozenDatabase): void {
  for (const [name, bytes] of frozen.systemRows) putSystemRow(codec, portion, frozen.id, name, bytes);
  putAppliedRow(codec, portion, frozen);
}

function putSystemRow(
  codec: RowCodec,
  portion: Portion,
  space: SpaceId,
  name: string,
  bytes: Uint8Array | undefined,
): void {
  if (bytes === undefined) {
    codec.buildKey(space, SYSTEM_SLOT, RowClass.system, name);
    portion.delete(codec.key);
  } else {
    codec.buildPlain(space, RowClass.system, name, bytes);
    portion.put(codec.key, codec.value);
  }
}

function putAppliedRow(codec: RowCodec, portion: Portion, { id, applied }: FrozenDatabase): void {
  if (applied === undefined) return;
  const bytes = new ByteWriter(8);
  bytes.u64(applied);
  codec.buildPlain(id, RowClass.applied, "", bytes.view());
  portion.put(codec.key, codec.value);
}
