import { describe, expect, test } from "vitest";
import { KEY_BYTES_MAX, prefixId, SeededRandom, SLOT_COUNT, slot, utf8Bytes } from "../../../base/index.ts";
import type { Row, RowMetadata } from "../types.ts";
import { wordOf } from "./block-pool.ts";
import type { FrozenRows } from "./frozen-rows.ts";
import type { KeyHash } from "./key-hash.ts";
import type { KeyIndex } from "./key-index.ts";
import { ABSENT, COLD, MemoryRows, UNKNOWN } from "./memory-rows.ts";
import {
  CAPACITY_BYTES_MAX,
  DELETED,
  expiryAt,
  Flag,
  keyAt,
  kindIn,
  payloadOf,
  sizeAt,
  versionAt,
  Word,
} from "./row-layout.ts";

function randomFrom(seed: number): (below: number) => number {
  const random = new SeededRandom(seed);
  return (bound) => random.below(bound);
}

interface World {
  readonly keyIndex: KeyIndex;
  /** The expected rows, and the rows that the engine has. */
  readonly truth: Map<string, Row>;
  readonly engine: Map<string, Row>;
}

/** An engine read in flight, with the row as it was when the read started. */
interface Question {
  readonly world: World;
  readonly key: string;
  readonly row: Row | undefined;
  readonly flushNumber: number;
}

interface Settings {
  readonly keys: number;
  readonly blockWords: number;
  readonly cacheBytesMax: number;
  readonly keyIndexBytesMax: number;
  readonly slots: number;
  /** The number of distinct hash codes. A small number forces collisions within a slot. */
  readonly hashCodes?: number;
}

const sameHead = (one: RowMetadata | null | undefined, other: RowMetadata | null | undefined): boolean =>
  one === other ||
  (!!one &&
    !!other &&
    one.kind === other.kind &&
    one.version === other.version &&
    one.expiresAtMs === other.expiresAtMs &&
    one.payload.length === other.payload.length);

/** `expect` is too slow for a million rows. */
function check(found: Row | null | undefined, expected: Row | null | undefined): void {
  if (sameHead(found, expected) && (!found || Buffer.compare(found.payload, (expected as Row).payload) === 0)) return;
  expect(found).toEqual(expected);
}

/** Limits the keys to the given number of distinct hash codes, and gives all keys of a slot the same partition. */
function forceCollisions({ currentKey }: MemoryRows, hashCodes: number): void {
  const filter = (field: keyof KeyHash, reduce: (bits: number) => number): void => {
    let value = 0;
    Object.defineProperty(currentKey, field, {
      get: () => value,
      set: (bits: number) => {
        value = reduce(bits);
      },
    });
  };
  filter("hashCode", (bits) => (((bits >>> 2) % hashCodes) << 2) | 1);
  filter("partitionBits", () => 0);
}

/** Runs random steps, and compares the results with Maps. */
class Walk {
  readonly #random: (below: number) => number;
  readonly #settings: Settings;
  readonly rows: MemoryRows;
  #worlds: World[] = [];
  #questions: Question[] = [];
  #flush: { readonly frozen: FrozenRows; readonly expected: Map<World, Map<string, Row | undefined>> } | undefined;
  #changed: Map<World, Set<string>> = new Map();
  #scan: { readonly world: World; readonly keys: string[]; readonly stored: ReadonlyMap<string, Row> } | undefined;
  #version = 0;
  readonly met: Record<string, number> = {};

  constructor(seed: number, settings: Settings) {
    this.#random = randomFrom(seed);
    this.#settings = settings;
    this.rows = new MemoryRows({
      overwritesFreedBlocks: true,
      seeds: [this.#random(2 ** 31), this.#random(2 ** 31)],
      fingerprintSeeds: [3, 4, 5, 6],
      smallValueBytesMax: 100,
      keyIndexBytesMax: settings.keyIndexBytesMax,
      blockWords: settings.blockWords,
    });
    if (settings.hashCodes !== undefined) forceCollisions(this.rows, settings.hashCodes);
    for (let n = 0; n < 3; n += 1) this.#add();
  }

  #add(): void {
    this.#worlds.push({ keyIndex: this.rows.addKeyIndex(prefixId(1), true), truth: new Map(), engine: new Map() });
  }

  #count(what: string): void {
    this.met[what] = (this.met[what] ?? 0) + 1;
  }

  #slotOf(key: string): number {
    return Buffer.from(key).reduce((sum, byte) => sum + byte, 0) % this.#settings.slots;
  }

  #key(): string {
    const number = this.#random(this.#settings.keys);
    return `${"k".repeat(number % 13)}${number}`;
  }

  #find(keyIndex: KeyIndex, key: string): number {
    this.rows.currentKey.setText(key);
    return this.rows.find(keyIndex, this.#slotOf(key));
  }

  step(): void {
    const world = this.#worlds[this.#random(this.#worlds.length)] as World;
    const what = this.#random(1000);
    if (what < 450) this.#change(world, this.#key());
    else if (what < 700) this.#look(world, this.#key());
    else if (what < 870) this.#answer();
    else if (what < 880) this.#freeze();
    else if (what < 890) this.#flushed();
    else if (what === 890 && this.#worlds.length > 1) this.#reopen(world);
    else if (what === 891) this.#clear(world);
    else if (what < 930) this.#scanSome();
    else if (this.rows.evict(1 + this.#random(200), this.#settings.cacheBytesMax)) this.#count("tidied");
  }

  #change(world: World, key: string): void {
    const { keyIndex, truth } = world;
    const slotNumber = this.#slotOf(key);
    this.rows.currentKey.setText(key);
    const end = this.rows.expiryOf(keyIndex, slotNumber);
    if (end === undefined) return this.#ask(world, key);
    const before = truth.get(key);
    if (end !== (before === undefined ? -1 : before.expiresAtMs)) expect(end).toBe(before?.expiresAtMs);
    const oldLength = this.rows.payloadLengthOf(keyIndex, this.#find(keyIndex, key));
    if (oldLength !== (before?.payload.length ?? -1)) throw new Error(`wrong length: ${key}`);
    this.#version += 1;
    if (this.#random(4) === 0) {
      truth.delete(key);
      this.rows.put(keyIndex, slotNumber, null);
    } else {
      const length = this.#random(50) === 0 ? 8_000 + this.#random(9_000) : this.#random(200);
      const payload = new Uint8Array(length).fill(this.#version);
      const expiresAtMs = this.#random(3) === 0 ? 1_800_000_000_000 + this.#version : 0;
      const row: Row = { kind: 1, version: 2 ** 40 + this.#version, expiresAtMs, payload };
      truth.set(key, row);
      this.rows.put(keyIndex, slotNumber, row);
    }
    this.#changedIn(world).add(key);
  }

  #changedIn(world: World): Set<string> {
    let changed = this.#changed.get(world);
    if (changed === undefined) {
      changed = new Set();
      this.#changed.set(world, changed);
    }
    return changed;
  }

  #look(world: World, key: string): void {
    const { keyIndex, truth } = world;
    const address = this.#find(keyIndex, key);
    const expected = truth.get(key);
    if (address === ABSENT) return check(undefined, expected);
    if (address === COLD || address === UNKNOWN) return this.#ask(world, key);
    if (this.#random(2) === 0) this.rows.countAccess(keyIndex, address);
    if (!sameHead(this.rows.metadata(address), expected ?? null)) expect(this.rows.metadata(address)).toEqual(expected);
    const row = this.rows.row(address);
    if (row === undefined) {
      this.#count("head only");
      return this.#ask(world, key);
    }
    check(row, expected ?? null);
  }

  #ask(world: World, key: string): void {
    this.#count("asked");
    this.#questions.push({ world, key, row: world.engine.get(key), flushNumber: this.rows.arena.beginEngineRead() });
  }

  #answer(): void {
    // The engine completes a few reads at a time, in any order.
    for (let left = this.#questions.length > 30 ? 30 : 1; left > 0; left -= 1) this.#answerOne();
  }

  #answerOne(): void {
    const question = this.#questions.splice(this.#random(this.#questions.length), 1)[0];
    if (question === undefined) return;
    const { world, key, row } = question;
    const slotNumber = this.#slotOf(key);
    if (!world.keyIndex.dropped) {
      this.rows.currentKey.setText(key);
      if (!this.rows.load(world.keyIndex, slotNumber, row ?? null, true)) this.#count("answer too late");
      const address = this.#find(world.keyIndex, key);
      check(address === ABSENT ? null : this.rows.row(address), world.truth.get(key) ?? null);
    }
    this.rows.arena.endEngineRead(
      this.#questions.length === 0 ? undefined : Math.min(...this.#questions.map((q) => q.flushNumber)),
    );
  }

  #freeze(): void {
    if (this.#flush !== undefined) return;
    const expected = new Map(
      [...this.#changed].map(([world, keys]) => [world, new Map([...keys].map((key) => [key, world.truth.get(key)]))]),
    );
    this.#changed = new Map();
    this.#flush = { frozen: this.rows.freeze(), expected };
  }

  /** Checks that frozen blocks hold the rows as of the freeze, even if the keys have changed since. */
  #flushed(): void {
    if (this.#flush === undefined) return;
    const { frozen, expected } = this.#flush;
    this.#flush = undefined;
    const seen = new Map<KeyIndex, Map<string, Row | undefined>>();
    for (const block of frozen.blocks) {
      for (let at = this.rows.nextFrozen(block, 2); at < block.top; ) {
        const keyIndex = this.rows.keyIndexOf(block, at);
        const kind = kindIn(block.words[at + Word.flags] as number);
        const row = {
          kind,
          version: versionAt(block.words, at),
          expiresAtMs: expiryAt(block.words, at),
          payload: payloadOf(block, at),
        } as Row;
        const rows = seen.get(keyIndex) ?? new Map<string, Row | undefined>();
        seen.set(keyIndex, rows);
        if (rows.has(keyAt(block, at))) throw new Error(`carried twice: ${keyAt(block, at)}`);
        rows.set(keyAt(block, at), kind === DELETED ? undefined : row);
        at = this.rows.nextFrozen(block, at + sizeAt(block.words, at));
      }
    }
    for (const [world, changes] of expected) {
      const rows = seen.get(world.keyIndex) ?? new Map<string, Row | undefined>();
      for (const [key, row] of changes) {
        // A key that was created and deleted between two flushes need not be written.
        if (row === undefined && !rows.has(key)) expect(world.engine.has(key)).toBe(false);
        else check(rows.get(key), row);
        if (row === undefined) world.engine.delete(key);
        else world.engine.set(key, row);
      }
      for (const key of rows.keys()) if (!changes.has(key)) throw new Error(`carried unchanged: ${key}`);
    }
    this.rows.flushed();
    this.#count("flushed");
  }

  /** Simulates a restart, after which only the engine has the rows. */
  #reopen(old: World): void {
    if (this.#flush !== undefined || this.#changed.get(old) !== undefined || this.#scan !== undefined) return;
    this.rows.dropKeyIndex(old.keyIndex);
    const keyIndex = this.rows.addKeyIndex(prefixId(1), false);
    keyIndex.beginLoading(0, SLOT_COUNT);
    const world = { keyIndex: keyIndex, truth: new Map(old.engine), engine: old.engine };
    this.#worlds = this.#worlds.map((other) => (other === old ? world : other));
    const order = (key: string): number => this.#slotOf(key);
    const keys = [...old.engine.keys()].sort((a, b) => order(a) - order(b) || (a < b ? -1 : 1));
    this.#scan = { world, keys, stored: new Map(old.engine) };
    this.#count("reopened");
  }

  #scanSome(): void {
    if (this.#scan === undefined) return;
    const { world, keys, stored } = this.#scan;
    const { keyIndex } = world;
    for (const key of keys.splice(0, 20)) {
      if (keyIndex.dropped) continue;
      this.rows.currentKey.setText(key);
      this.rows.addCold(keyIndex, this.#slotOf(key), stored.get(key));
    }
    const next = keys[0];
    keyIndex.markLoadedBelow(next === undefined ? SLOT_COUNT : this.#slotOf(next));
    if (next !== undefined) return;
    keyIndex.endLoading();
    this.#scan = undefined;
    this.#count("scanned");
  }

  #clear(old: World): void {
    this.rows.dropKeyIndex(old.keyIndex);
    this.#changed.delete(old);
    this.#worlds = this.#worlds.filter((other) => other !== old);
    this.#add();
    this.#count("cleared");
  }

  /** Checks that every expected row is found, in memory or by a read of the engine. */
  checkAllRows(): void {
    while (this.#questions.length > 0) this.#answer();
    for (const { keyIndex, truth, engine } of this.#worlds) {
      for (const [key, row] of truth) {
        const address = this.#find(keyIndex, key);
        const known = address > 0 ? this.rows.row(address) : undefined;
        check(known ?? engine.get(key), row);
        if (address === ABSENT) throw new Error(`lost: ${key}`);
      }
    }
  }
}

const PLENTY = 2 ** 30;
const OPTIONS = {
  seeds: [1, 2],
  fingerprintSeeds: [3, 4, 5, 6],
  smallValueBytesMax: 100,
  keyIndexBytesMax: PLENTY,
} as const;

test.each<[string, Settings]>([
  [
    "few keys that all are in memory",
    { keys: 200, blockWords: 1_024, cacheBytesMax: PLENTY, keyIndexBytesMax: PLENTY, slots: 3 },
  ],
  [
    "a cache that holds next to nothing",
    { keys: 400, blockWords: 1_024, cacheBytesMax: 1, keyIndexBytesMax: PLENTY, slots: 2 },
  ],
  [
    "many keys in many slots",
    { keys: 9_000, blockWords: 1_024, cacheBytesMax: 300_000, keyIndexBytesMax: PLENTY, slots: 900 },
  ],
  [
    "no room for the key index",
    { keys: 500, blockWords: 1_024, cacheBytesMax: 100_000, keyIndexBytesMax: 0, slots: 7 },
  ],
  [
    "keys that share their hash codes",
    { keys: 400, blockWords: 1_024, cacheBytesMax: 1, keyIndexBytesMax: PLENTY, slots: 40, hashCodes: 2 },
  ],
])("random changes, reads, flushes and evictions agree with a Map: %s", (_name, settings) => {
  for (let seed = 1; seed <= 4; seed += 1) {
    const walk = new Walk(seed, settings);
    for (let step = 0; step < 20_000; step += 1) walk.step();
    walk.checkAllRows();
    for (const what of ["tidied", "flushed", "cleared"])
      expect(walk.met[what], `${what}, seed ${seed}`).toBeGreaterThan(0);
  }
});

test("a row that changes during an engine read is not evicted until the read completes", () => {
  const rows = new MemoryRows({ ...OPTIONS, blockWords: 1_024 });
  const keyIndex = rows.addKeyIndex(prefixId(1), false);
  const row = (version: number): Row => ({ kind: 1, version, expiresAtMs: 0, payload: utf8Bytes(`v${version}`) });
  const at = slot(1);
  const find = (): number => {
    rows.currentKey.setText("k");
    return rows.find(keyIndex, at);
  };
  const load = (version: number): boolean => {
    find();
    return rows.load(keyIndex, at, row(version), true);
  };
  const flushAndEvict = (): void => {
    rows.freeze();
    rows.flushed();
    while (rows.evict(1_000, 0));
  };
  expect(find()).toBe(UNKNOWN);
  expect(load(1)).toBe(true);
  flushAndEvict();
  expect(find()).toBe(COLD);
  rows.arena.beginEngineRead();
  rows.put(keyIndex, at, row(2));
  flushAndEvict();
  expect(load(1)).toBe(false);
  expect(rows.row(find())).toEqual(row(2));
  rows.arena.endEngineRead(undefined);
  flushAndEvict();
  expect(find()).toBe(COLD);
});

test("an expiry is written to the index once, and deleted from it with its row", () => {
  const rows = new MemoryRows(OPTIONS);
  const keyIndex = rows.addKeyIndex(prefixId(1), true);
  const at = slot(1);
  const put = (key: string, expiresAtMs: number | undefined): void => {
    const row: Row = { kind: 1, version: 1, expiresAtMs: expiresAtMs ?? 0, payload: utf8Bytes("v") };
    rows.currentKey.setText(key);
    rows.put(keyIndex, at, expiresAtMs === undefined ? null : row);
  };
  /** Returns the changes that a flush makes to the expiry index. */
  const flush = (): string[] => {
    const { blocks, staleExpiries } = rows.freeze();
    const said = staleExpiries.map(({ key, expiresAtMs }) => `-${key}@${expiresAtMs}`);
    for (const block of blocks) {
      for (
        let row = rows.nextFrozen(block, 2);
        row < block.top;
        row = rows.nextFrozen(block, row + sizeAt(block.words, row))
      ) {
        const indexed = ((block.words[row + Word.flags] as number) & Flag.expiryIndexed) !== 0;
        if (expiryAt(block.words, row) !== 0 && !indexed)
          said.push(`+${keyAt(block, row)}@${expiryAt(block.words, row)}`);
      }
    }
    rows.flushed();
    return said;
  };
  for (const key of ["stays", "moves", "goes", "comes back"]) put(key, 100);
  put("never flushed", 100);
  put("never flushed", undefined);
  expect(flush()).toEqual(["+stays@100", "+moves@100", "+goes@100", "+comes back@100"]);
  put("stays", 100);
  put("moves", 200);
  put("moves", 300);
  put("goes", undefined);
  put("comes back", 0);
  put("comes back", 100);
  expect(flush()).toEqual(["-moves@100", "-goes@100", "-comes back@100", "+moves@300", "+comes back@100"]);
});

test("keys of every length up to the limit are told apart", () => {
  const rows = new MemoryRows(OPTIONS);
  const keyIndex = rows.addKeyIndex(prefixId(1), false);
  const lengths = [0, 1, 2_047, 2_048, 2_049, 4_096, KEY_BYTES_MAX - 1, KEY_BYTES_MAX];
  const find = (length: number): number => {
    rows.currentKey.setText("k".repeat(length));
    return rows.find(keyIndex, slot(1));
  };
  for (const length of lengths) {
    find(length);
    rows.load(keyIndex, slot(1), { kind: 1, version: length, expiresAtMs: 2 ** 52, payload: utf8Bytes("v") }, true);
  }
  for (const length of lengths) {
    const address = find(length);
    const [block, at] = [rows.arena.blockAt(address), wordOf(address)];
    expect([keyAt(block, at).length, versionAt(block.words, at), expiryAt(block.words, at)]).toEqual([
      length,
      length,
      2 ** 52,
    ]);
  }
});

describe("values around the size at which they get their own buffer", () => {
  const OWN_BUFFER_BYTES = 40 * 1024;
  const LENGTHS = [8_188, 8_192, 32_768, OWN_BUFFER_BYTES - 1, OWN_BUFFER_BYTES, OWN_BUFFER_BYTES + 1];

  function store() {
    const rows = new MemoryRows(OPTIONS);
    const keyIndex = rows.addKeyIndex(prefixId(1), true);
    const find = (key: string): number => {
      rows.currentKey.setText(key);
      return rows.find(keyIndex, 1);
    };
    const put = (key: string, length: number, byte: number): Row => {
      const row: Row = { kind: 1, version: byte, expiresAtMs: 0, payload: new Uint8Array(length).fill(byte) };
      find(key);
      rows.put(keyIndex, 1, row);
      return row;
    };
    /** Overwrites other keys until many blocks have been freed and reused, which also moves the live rows. */
    const churn = (): Set<ArrayBufferLike> => {
      const buffers = new Set<ArrayBufferLike>();
      for (let round = 0; round < 200; round += 1) {
        put("other", 30_000, 0xee);
        buffers.add(rows.arena.blockAt(find("other")).buffer);
        while (rows.evict(1_000, PLENTY));
      }
      return buffers;
    };
    return { rows, keyIndex, find, put, churn };
  }

  test.each(LENGTHS)("%i bytes under the longest key survive the reuse of blocks", (length) => {
    const { rows, find, put, churn } = store();
    const key = "k".repeat(KEY_BYTES_MAX);
    const row = put(key, length, 7);
    const address = find(key);
    expect(rows.payload(address)?.buffer === rows.arena.blockAt(address).buffer).toBe(length < OWN_BUFFER_BYTES);
    // The writes fill 25 blocks.
    expect(churn().size).toBeLessThan(6);
    check(rows.row(find(key)), row);
  });

  test.each(LENGTHS)("a reply keeps its %i bytes when the key is overwritten and blocks are reused", (length) => {
    const { rows, find, put, churn } = store();
    const row = put("k", length, 7);
    rows.share(find("k"));
    const replied = rows.row(find("k"));
    put("k", length, 8);
    churn();
    check(replied, row);
  });

  test.each(LENGTHS)("%i bytes are edited in place only if a row can record their capacity", (length) => {
    const { rows, keyIndex, find, put } = store();
    const row = put("k", length, 7);
    const next = put("next", 10, 9);
    find("k");
    const isEdited = rows.editInPlace(keyIndex, 1, length - 100, 7) !== undefined;
    expect(isEdited).toBe(length <= CAPACITY_BYTES_MAX);
    check(rows.row(find("k")), isEdited ? { ...row, payload: row.payload.subarray(100) } : row);
    const unflushed: string[] = [];
    rows.eachUnflushed((_keyIndex, block, at) => unflushed.push(keyAt(block, at)));
    expect(unflushed.sort()).toEqual(["k", "next"]);
    check(rows.row(find("next")), next);
  });
});
