import fc from "fast-check";
import { expect, test } from "vitest";
import { groupId, index, latin1, latin1Bytes, replicaId, SeededRandom, slot } from "../../base/index.ts";
import {
  type Expiry,
  type FetchPriority,
  type KeyCursor,
  type Keyspace,
  NO_ROW,
  type Pins,
  type Store,
  type StoreOptions,
} from "./index.ts";
import { KEY_SCANS_IN_FLIGHT_MAX } from "./limits.ts";
import { databaseZero, peek, read } from "./testing/steps.ts";
import { row, slotOf, World } from "./testing/world.ts";

const KEYS = ["a", "b", "c", "d", "@e", "@f"];
const GROUPS = [groupId(1), groupId(2)];
const LAST_SLOT = slot(3);
const PLENTY = 1 << 20;

/** Some rows have an expiry, which is derived from their value. */
const expiryOf = (value: string): number => [0, 1_000, 2_000][value.length % 3] as number;

type Step =
  | {
      readonly do: "entry";
      readonly group: number;
      readonly clear: boolean;
      readonly changes: readonly (readonly [string, string | null])[];
    }
  | { readonly do: "keys"; readonly group: number; readonly behind: string; readonly keysMax: number }
  | {
      readonly do: "fetch";
      readonly group: number;
      readonly needs: readonly (readonly [key: string, metadataOnly: boolean])[];
      readonly urgency: FetchPriority;
      readonly hold: boolean;
    }
  | { readonly do: "release" }
  | { readonly do: "events"; readonly count: number }
  /** `lost` is the most batches that the engine's WAL loses. */
  | { readonly do: "crash"; readonly lost: number }
  | { readonly do: "tick" | "flush" };

const group = fc.nat({ max: GROUPS.length - 1 });
const key = fc.constantFrom(...KEYS);
const step: fc.Arbitrary<Step> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      do: fc.constant("entry" as const),
      group,
      clear: fc.nat({ max: 7 }).map((n) => n === 0),
      changes: fc.array(fc.tuple(key, fc.option(fc.string({ maxLength: 4 }))), { minLength: 1, maxLength: 3 }),
    }),
  },
  {
    weight: 6,
    arbitrary: fc.record({
      do: fc.constant("fetch" as const),
      group,
      needs: fc.array(fc.tuple(key, fc.boolean()), { maxLength: 4 }),
      urgency: fc.constantFrom("now" as const, "ahead" as const),
      hold: fc.boolean(),
    }),
  },
  {
    weight: 4,
    arbitrary: fc.record({
      do: fc.constant("keys" as const),
      group,
      behind: fc.constantFrom("", "a", "b", "c", "d"),
      keysMax: fc.integer({ min: 1, max: 7 }),
    }),
  },
  { weight: 3, arbitrary: fc.record({ do: fc.constant("release" as const) }) },
  { weight: 8, arbitrary: fc.record({ do: fc.constant("events" as const), count: fc.integer({ min: 1, max: 12 }) }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant("tick" as const) }) },
  { weight: 2, arbitrary: fc.record({ do: fc.constant("flush" as const) }) },
  { weight: 1, arbitrary: fc.record({ do: fc.constant("crash" as const), lost: fc.nat({ max: 3 }) }) },
);

/** The expected rows of one group. `states[i]` is the state at applied index i. */
class Model {
  states: ReadonlyMap<string, string | null>[] = [new Map()];
  durable = 0;
  /** The applied index that is in SSTables, and so survives a loss of the engine's WAL. */
  flushedToTables = 0;
  /** How often all rows were cleared. */
  clears = 0;

  get applied(): number {
    return this.states.length - 1;
  }

  get now(): ReadonlyMap<string, string | null> {
    return this.states.at(-1) as ReadonlyMap<string, string | null>;
  }

  value(key: string): string | null {
    return this.now.get(key) ?? null;
  }

  /** Returns the key's expiry as `Keyspace.expiryOf` does. */
  end(key: string): number {
    const value = this.value(key);
    return value === null ? NO_ROW : expiryOf(value);
  }

  /** Keys of database 0 that exist, in the order of slots and bytes. */
  keysAt(applied: number): string[] {
    const keys = KEYS.filter((key) => !key.startsWith("@") && (this.states[applied]?.get(key) ?? null) !== null);
    return keys.sort((left, right) => slotOf(left) - slotOf(right) || (left < right ? -1 : 1));
  }
}

/** A store driven step by step beside a model of it. */
class Run {
  world: World;
  readonly sizes: StoreOptions;
  readonly models: Model[] = GROUPS.map(() => new Model());
  keyspaces: Keyspace[] = [];
  #pins: Pins[] = [];
  /** Fetches complete in any order. Those of a crashed store never complete. */
  #crashCount = 0;
  #pagesOpen = 0;

  constructor(choose: (count: number) => number, sizes: StoreOptions, batchesPerLog: number) {
    this.sizes = sizes;
    this.world = new World(choose, undefined, batchesPerLog);
    const store = this.#open();
    for (const id of GROUPS) {
      this.world.get<Keyspace>((done) => store.createKeyspace(id, replicaId(id), new Map(), done));
    }
    this.world.done((done) => store.flushToTables(done));
    this.#adopt();
  }

  #open(): Store {
    return this.world.open(this.sizes.cacheBytesMax, this.world.engine, this.sizes);
  }

  #adopt(): void {
    this.keyspaces = GROUPS.map(
      (id) => this.world.store?.keyspaces.find((keyspace) => keyspace.group === id) as Keyspace,
    );
    for (const [i, keyspace] of this.keyspaces.entries()) {
      const model = this.models[i] as Model;
      keyspace.setOwner({
        hasRows: true,
        isOnlyCopy: false,
        onFreeze: () => keyspace.putSystem("state", latin1Bytes(JSON.stringify([...model.now]))),
        onDurable: (applied) => {
          expect(applied).toBeGreaterThanOrEqual(model.durable);
          model.durable = applied;
        },
        onFlushedToTables: (applied) => {
          expect(applied).toBeGreaterThanOrEqual(model.flushedToTables);
          expect(applied).toBeLessThanOrEqual(model.durable);
          model.flushedToTables = applied;
        },
        onCorruption: (error) => {
          throw error;
        },
      });
    }
  }

  run(next: Step): void {
    switch (next.do) {
      case "entry":
        return this.#entry(next.group, next.clear, next.changes);
      case "keys":
        return this.#keys(next.group, next.behind, next.keysMax);
      case "fetch":
        return this.#fetch(next);
      case "release":
        return this.#pins.shift()?.release();
      case "events":
        for (let i = 0; i < next.count; i += 1) this.world.step();
        return;
      case "tick":
        this.world.nowMs += 50;
        return this.world.store?.tick();
      case "flush": {
        const applied = this.models.map((model) => model.applied);
        return this.world.store?.flush(() => {
          for (const [i, model] of this.models.entries()) {
            expect(model.durable).toBeGreaterThanOrEqual(applied[i] as number);
          }
        });
      }
      case "crash":
        return this.crash(next.lost);
    }
  }

  #entry(group: number, clear: boolean, changes: readonly (readonly [string, string | null])[]): void {
    const [keyspace, model] = [this.keyspaces[group] as Keyspace, this.models[group] as Model];
    const state = new Map(clear ? [] : model.now);
    if (clear) {
      model.clears += 1;
      keyspace.clear();
      for (const key of KEYS) expect(peek(keyspace, key)).toBeNull();
    }
    for (const [key, value] of changes) {
      // A row can be changed only if its expiry is known. A real entry would wait for the fetch.
      if (keyspace.expiryOf(slotOf(key), latin1Bytes(key)) === undefined) continue;
      state.set(key, value);
      if (value === null) keyspace.delete(slotOf(key), latin1Bytes(key));
      else keyspace.put(slotOf(key), latin1Bytes(key), row(value, model.applied + 1, expiryOf(value)));
    }
    model.states.push(state);
    keyspace.setAppliedIndex(index(model.applied));
    this.check(group);
  }

  #fetch({ group, needs, urgency, hold }: Extract<Step, { readonly do: "fetch" }>): void {
    const crashCount = this.#crashCount;
    const [keyspace, model] = [this.keyspaces[group] as Keyspace, this.models[group] as Model];
    const { clears } = model;
    keyspace.fetch(
      needs.map(([key, metadataOnly]) => ({ slot: slotOf(key), key, metadataOnly })),
      (pins) => {
        expect(crashCount).toBe(this.#crashCount);
        // A row that was fetched before a clear need not be in memory.
        for (const [key, metadataOnly] of clears === model.clears ? needs : []) {
          const metadata = keyspace.metadata(slotOf(key), latin1Bytes(key));
          // While the key index is full, a key's absence can be forgotten. The caller then fetches again.
          if (metadata === undefined && model.value(key) === null && this.sizes.keyIndexBytesMax !== PLENTY) continue;
          expect(metadata).toBeDefined();
          if (!metadataOnly) expect(peek(keyspace, key)).toBe(model.value(key));
        }
        this.check(group);
        if (hold) this.#pins.push(pins);
        else pins.release();
      },
      urgency,
    );
  }

  /** Reads one step of a key scan, which must show the state at the call or at the start of its read. */
  #keys(group: number, behind: string, keysMax: number): void {
    const crashCount = this.#crashCount;
    const [keyspace, model] = [this.keyspaces[group] as Keyspace, this.models[group] as Model];
    const place = { slot: slotOf(behind), key: behind === "" ? undefined : behind };
    const isBehind = (key: string, { slot, key: other }: KeyCursor): boolean =>
      slotOf(key) > slot || (slotOf(key) === slot && (other === undefined || key > other));
    const asked = model.applied;
    const atOnce = this.#pagesOpen < KEY_SCANS_IN_FLIGHT_MAX;
    this.#pagesOpen += 1;
    this.world.store?.scanKeys(
      databaseZero(keyspace),
      { after: place, toSlot: LAST_SLOT, keysMax, withExpiries: false },
      (page) => {
        expect(crashCount).toBe(this.#crashCount);
        this.#pagesOpen -= 1;
        if (page === undefined) throw new Error("no space goes");
        const moments = atOnce
          ? [model.keysAt(asked)]
          : model.states.slice(asked).map((_, at) => model.keysAt(asked + at));
        const expected = moments.map((keys) =>
          keys.filter((key) => isBehind(key, place) && (page.complete || !isBehind(key, page.upTo))),
        );
        expect(expected).toContainEqual(page.keys.map((found) => found.key));
        expect(page.keys.length).toBeLessThanOrEqual(2 * keysMax);
        // Every page makes progress.
        if (!page.complete) expect(isBehind(page.upTo.key as string, place)).toBe(true);
      },
    );
  }

  /** Checks that every row in memory is the newest version. */
  check(group: number): void {
    const [keyspace, model] = [this.keyspaces[group] as Keyspace, this.models[group] as Model];
    for (const key of KEYS) {
      const found = peek(keyspace, key);
      if (found !== undefined) expect(found).toBe(model.value(key));
      const metadata = keyspace.metadata(slotOf(key), latin1Bytes(key));
      if (metadata !== undefined) expect(metadata?.payload.length).toBe(model.value(key)?.length);
      if (metadata === undefined) expect(found).toBeUndefined();
      const end = keyspace.expiryOf(slotOf(key), latin1Bytes(key));
      if (end !== undefined) expect(end).toBe(model.end(key));
    }
  }

  crash(lost = 0): void {
    this.#crashCount += 1;
    this.#pagesOpen = 0;
    this.#pins = [];
    this.world = this.world.crash(undefined, lost);
    this.#open();
    for (const [i, id] of GROUPS.entries()) {
      const model = this.models[i] as Model;
      const keyspace = this.world.store?.keyspaces.find((candidate) => candidate.group === id) as Keyspace;
      const applied = keyspace.appliedIndex;
      // The store must have everything that was reported durable, as one complete state between two entries.
      expect(applied).toBeGreaterThanOrEqual(lost === 0 ? model.durable : model.flushedToTables);
      expect(applied).toBeLessThanOrEqual(model.applied);
      model.states = model.states.slice(0, applied + 1);
      model.durable = applied;
      model.flushedToTables = applied;
      expect(read(this.world, keyspace, ...KEYS)).toEqual(KEYS.map((key) => model.value(key)));
      if (applied > 0) expect(latin1(keyspace.system("state") as Uint8Array)).toBe(JSON.stringify([...model.now]));
    }
    this.#adopt();
  }

  end(): void {
    for (const pins of this.#pins) pins.release();
    this.#pins = [];
    this.world.runUntilIdle();
    this.world.done((done) => this.world.store?.flush(done));
    for (const group of this.keyspaces.keys()) {
      const [keyspace, model] = [this.keyspaces[group] as Keyspace, this.models[group] as Model];
      const expiries: Expiry[] = [];
      for (let from: number | Expiry | undefined = 0; from !== undefined; from = expiries.at(-1)) {
        const next = this.world.get<readonly Expiry[]>((done) =>
          this.world.store?.findExpired(keyspace, "keys", from ?? 0, 3_000, 2, done),
        );
        expiries.push(...next);
        if (next.length < 2) break;
      }
      expect(expiries.map(({ key }) => key).sort()).toEqual(KEYS.filter((key) => model.end(key) > 0).sort());
      for (const { key, expiresAtMs } of expiries) expect(expiresAtMs).toBe(model.end(key));
      expect(read(this.world, keyspace, ...KEYS)).toEqual(KEYS.map((key) => model.value(key)));
    }
    this.crash();
  }
}

function chooser(seed: number): (count: number) => number {
  const random = new SeededRandom(seed);
  return (bound) => random.below(bound);
}

test("in any order of requests, completions and crashes, reads return the newest rows and durable rows survive", () => {
  const sizes = fc.record({
    cacheBytesMax: fc.constantFrom(0, 900, 100_000),
    fetchedBytesMax: fc.constantFrom(0, 1_000, 100_000),
    smallValueBytesMax: fc.constantFrom(0, 100),
    // The key index has no capacity (so absences are read from the engine), too little at times, or plenty.
    keyIndexBytesMax: fc.constantFrom(0, 300_000, PLENTY),
    keyFilterBytesMax: fc.constantFrom(0, PLENTY),
    keyIndexStartBytesMax: fc.constantFrom(0, PLENTY),
    keyIndexRangeSlots: fc.constantFrom(1, 2, 64),
    keyIndexLookupsMin: fc.constantFrom(1, 3),
  });
  fc.assert(
    fc.property(
      fc.array(step, { maxLength: 120 }),
      fc.integer(),
      sizes,
      fc.constantFrom(1, 3),
      (steps, seed, given, log) => {
        const run = new Run(chooser(seed), given, log);
        for (const next of steps) {
          run.run(next);
        }
        run.end();
      },
    ),
    { numRuns: 400 },
  );
});
