import { afterEach, expect, test, vi } from "vitest";
import {
  index,
  latin1Bytes,
  SeededRandom,
  SLOT_COUNT,
  type Slot,
  slot,
  withDatabaseNumber,
} from "../../../base/index.ts";
import { scaled } from "../../../base/testing/scale.ts";
import { type KeyCursor, type KeyRange, type Keyspace, type KeyView, RowKind, type ScannedKeys } from "../index.ts";
import { RowsBySlot } from "../rows/rows-by-slot.ts";
import { databaseZero, makeKeyspace } from "../testing/steps.ts";
import { World } from "../testing/world.ts";
import { ScanCache } from "./scan-caches.ts";

const LAST_SLOT = slot(40);
const START: KeyCursor = { slot: slot(0), key: undefined };
/** Half of the keys are in this slot, so that it is large at times. */
const LARGE_SLOT = 17;
const KEYS = Array.from({ length: 600 }, (_, at) => ({
  slot: slot(at % 2 === 0 ? LARGE_SLOT : (at * 7) % 37),
  key: `${"abc"[at % 3]}${at}${"\xff".repeat(at % 50 === 1 ? 70 : 0)}`,
})).sort((one, other) => one.slot - other.slot || (one.key < other.key ? -1 : 1));

/** The kind and expiry of each of KEYS in database 0. */
type State = readonly (readonly [kind: RowKind, expiresAtMs: number] | undefined)[];

const isAfter = (one: KeyCursor, { slot: at, key }: KeyCursor): boolean =>
  one.slot > at || (one.slot === at && one.key !== undefined && (key === undefined || one.key > key));

interface Scanner {
  after: KeyCursor | undefined;
  readonly options: Pick<KeyRange, "keysMax" | "withExpiries" | "wantedPrefix">;
  readonly usesCounts: boolean;
  readonly view: { readonly keys: KeyView; readonly state: State } | undefined;
  isWaiting: boolean;
}

/** A store beside a model of its keys. Events run in a random order. */
class Run {
  readonly #random: SeededRandom;
  readonly #world: World;
  readonly #keyspace: Keyspace;
  readonly #counts = new Uint32Array(SLOT_COUNT);
  readonly #states: State[] = [KEYS.map(() => undefined)];
  readonly #scanners: Scanner[] = [];
  readonly #evicts: boolean;
  /** The steps that were answered with keys at once: from memory, or from keys that were read ahead. */
  answeredAtOnce = 0;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.#evicts = seed % 2 === 0;
    this.#world = new World((count) => this.#random.below(count));
    this.#world.open(undefined, undefined, seed % 6 === 0 ? { keyIndexBytesMax: 0 } : {});
    if (seed % 5 === 0) this.#world.engine.tombstonesPerStep = 2;
    this.#keyspace = makeKeyspace(this.#world);
    this.#write(1_000);
  }

  run(): void {
    const [random, world] = [this.#random, this.#world];
    for (let left = 500; left > 0; left -= 1) {
      const choice = random.below(100);
      if (choice < 50) this.#scan(random.below(3));
      else if (choice < 75) for (let events = random.below(8); events > 0; events -= 1) world.step();
      else if (choice < 88) this.#write(random.below(10) === 0 ? 300 : 6);
      else if (choice < 92) world.store?.flush(() => undefined);
      else if (choice < 96) world.store?.runIteration();
      else if (choice < 99) this.#useCache();
      else if (random.below(3) === 0) this.#clear();
    }
    world.runUntilIdle();
    expect(this.#scanners.filter((scanner) => scanner.isWaiting)).toEqual([]);
  }

  #useCache(): void {
    if (this.#evicts) this.#world.store?.limitCache([0, 20_000, 1 << 20][this.#random.below(3)] as number);
    const rows = KEYS.map((key) => ({ ...key, metadataOnly: this.#random.below(2) === 0 }));
    if (this.#random.below(2) === 0) this.#keyspace.fetch(rows, (pins) => pins.release());
  }

  #write(count: number): void {
    const [random, keyspace] = [this.#random, this.#keyspace];
    const state = [...(this.#states.at(-1) as State)];
    for (let left = count; left > 0; left -= 1) {
      const at = random.below(KEYS.length);
      const isOfOtherDatabase = random.below(8) === 0;
      const { slot: hashSlot, key } = KEYS[at] as (typeof KEYS)[number];
      const [where, name] = [withDatabaseNumber(isOfOtherDatabase ? 1 : 0, hashSlot), latin1Bytes(key)];
      // A row can be changed only if its expiry is known.
      if (keyspace.expiryOf(where, name) === undefined) continue;
      const kind = random.below(2) === 0 ? RowKind.string : RowKind.hash;
      const expiresAtMs = random.below(4) === 0 ? 2 ** 40 + random.below(1_000) : 0;
      const payload = new Uint8Array(random.below(40) === 0 ? 2_000 : random.below(40));
      const deletes = random.below(3) === 0;
      if (deletes) keyspace.delete(where, name);
      else keyspace.put(where, name, { kind, expiresAtMs, version: 1, payload });
      if (isOfOtherDatabase) continue;
      this.#counts[hashSlot] = (this.#counts[hashSlot] as number) + Number(!deletes) - Number(state[at] !== undefined);
      state[at] = deletes ? undefined : [kind, expiresAtMs];
    }
    keyspace.setAppliedIndex(index(this.#states.push(state)));
  }

  #clear(): void {
    this.#keyspace.clear(0);
    this.#counts.fill(0);
    this.#states.push(KEYS.map(() => undefined));
    this.#write(600 * this.#random.below(2));
  }

  #newScanner(): Scanner {
    const random = this.#random;
    const slots = { from: 0, to: LAST_SLOT };
    const isView = random.below(4) === 0;
    const keys = isView
      ? this.#world.store?.openKeyView(this.#keyspace, databaseZero(this.#keyspace), slots)
      : undefined;
    const options = {
      keysMax: [3, 20, 60, 1_000][random.below(4)] as number,
      withExpiries: random.below(3) > 0,
      wantedPrefix: random.below(3) === 0 ? "b" : "",
    };
    const view = keys && { keys, state: this.#states.at(-1) as State };
    return { after: START, options, usesCounts: random.below(5) > 0, view, isWaiting: false };
  }

  #scan(number: number): void {
    if (this.#scanners[number]?.after === undefined) {
      this.#scanners[number]?.view?.keys.close();
      this.#scanners[number] = this.#newScanner();
    }
    const scanner = this.#scanners[number];
    if (scanner.isWaiting) return;
    const keyCounts = scanner.usesCounts ? this.#counts : undefined;
    const range = { ...scanner.options, after: scanner.after as KeyCursor, toSlot: LAST_SLOT, keyCounts };
    const asked = this.#states.length - 1;
    let isAtOnce = true;
    const done = (result: ScannedKeys | undefined): void => {
      if (result === undefined) throw new Error("no keyspace is dropped");
      check(result, range, scanner.view === undefined ? this.#states.slice(asked) : [scanner.view.state]);
      if (isAtOnce && result.keys.length > 0) this.answeredAtOnce += 1;
      scanner.after = result.complete ? undefined : result.upTo;
      scanner.isWaiting = false;
    };
    scanner.isWaiting = true;
    if (scanner.view === undefined) this.#world.store?.scanKeys(databaseZero(this.#keyspace), range, done);
    else scanner.view.keys.scan(range, done);
    isAtOnce = false;
  }
}

/** The result must make progress, and have exactly the keys of its part in one of the states. */
function check({ keys, complete, upTo }: ScannedKeys, range: KeyRange, states: readonly State[]): void {
  const { after, withExpiries, wantedPrefix = "" } = range;
  const textOf = (at: Slot, key: string, ...head: unknown[]): string[] =>
    key.startsWith(wantedPrefix) ? [`${at} ${key} ${withExpiries ? head.join(" ") : ""}`] : [];
  const expectedIn = (state: State): string =>
    KEYS.flatMap((one, at) => {
      const head = state[at];
      const isInPart = head !== undefined && isAfter(one, after) && (complete || !isAfter(one, upTo));
      return isInPart ? textOf(one.slot, one.key, ...head) : [];
    }).join();
  const found = keys.flatMap((one) => textOf(one.slot, one.key, one.kind, one.expiresAtMs)).join();
  if (!states.some((state) => expectedIn(state) === found)) throw new Error(`a step has wrong keys: ${found}`);
  if (!complete && !isAfter(upTo, after)) throw new Error("a step makes no progress");
}

function runSeeds(): number {
  let answeredAtOnce = 0;
  for (let seed = 1; seed <= scaled(20); seed += 1) {
    const run = new Run(seed);
    run.run();
    answeredAtOnce += run.answeredAtOnce;
  }
  return answeredAtOnce;
}

afterEach(() => void vi.restoreAllMocks());

test("each step of a scan shows one moment, despite writes, flushes, evictions and clearing", () => {
  expect(runSeeds()).toBeGreaterThan(500);
});

test("the model finds it if keys that were read ahead outlive a flush", () => {
  const { dropOutdated } = ScanCache.prototype;
  vi.spyOn(ScanCache.prototype, "dropOutdated").mockImplementation(function (this: ScanCache, durableFlush) {
    if (!seen.has(this)) dropOutdated.call(this, durableFlush);
    seen.add(this);
  });
  const seen = new Set<ScanCache>();
  expect(runSeeds).toThrow("a step has wrong keys");
});

test("the model finds it if the rows that were written since the last step are not listed", () => {
  const { update } = RowsBySlot.prototype;
  const seen = new Set<RowsBySlot>();
  vi.spyOn(RowsBySlot.prototype, "update").mockImplementation(function (this: RowsBySlot) {
    if (!seen.has(this)) update.call(this);
    seen.add(this);
    return true;
  });
  expect(runSeeds).toThrow("a step has wrong keys");
});
