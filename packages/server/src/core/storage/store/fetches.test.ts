import { describe, expect, test } from "vitest";
import { InvariantViolation, index, isMarkedFatal, latin1Bytes, SMALL_VALUE_BYTES_MAX } from "../../base/index.ts";
import { FETCH_KEYS_PER_READ_MAX, PREFETCH_REQUESTS_MAX } from "./fetches.ts";
import type { FetchPriority, Keyspace, Pins, RowToFetch, StoreOptions } from "./index.ts";
import { ENGINE_READ_BYTES } from "./limits.ts";
import { flush, makeKeyspace, peek, put } from "./testing/steps.ts";
import { row, slotOf, World } from "./testing/world.ts";

const MIB = 1 << 20;
const LARGE = "x".repeat(SMALL_VALUE_BYTES_MAX + 1);
const SMALL = "y".repeat(SMALL_VALUE_BYTES_MAX);

const need = (key: string, more: Partial<RowToFetch> = {}): RowToFetch => ({ slot: slotOf(key), key, ...more });
const lengthOf = (keyspace: Keyspace, key: string): number | null | undefined => {
  const found = keyspace.metadata(slotOf(key), latin1Bytes(key));
  return found === null || found === undefined ? found : found.payload.length;
};

const isWhole = (keyspace: Keyspace, key: string): boolean => keyspace.get(slotOf(key), latin1Bytes(key)) !== undefined;

/** A store whose rows are all in the engine and not in memory. */
class Cold {
  readonly world: World;
  readonly keyspace: Keyspace;
  /** The number of keys requested by each engine read, and the number of bytes returned. */
  readonly reads: { readonly keys: number; bytes: number }[] = [];
  inflight = 0;

  constructor(rows: Record<string, Uint8Array | string>, options: StoreOptions = { cacheBytesMax: 0 }) {
    const before = new World();
    before.open(0);
    const keyspace = makeKeyspace(before);
    for (const [key, value] of Object.entries(rows)) {
      const payload = typeof value === "string" ? latin1Bytes(value) : value;
      keyspace.put(slotOf(key), latin1Bytes(key), { ...row(""), payload });
    }
    keyspace.setAppliedIndex(index(1));
    flush(before);
    this.world = before.crash();
    this.world.open(options.cacheBytesMax, this.world.engine, options);
    this.keyspace = this.world.store?.keyspaces[0] as Keyspace;
    this.#watch();
  }

  #watch(): void {
    const { engine } = this.world;
    const getMany = engine.getMany.bind(engine);
    engine.getMany = (keys, done, bytesMax) => {
      const read = { keys: keys.length, bytes: 0 };
      this.reads.push(read);
      this.inflight += 1;
      getMany(
        keys,
        (values) => {
          this.inflight -= 1;
          for (const value of values) read.bytes += value?.length ?? 0;
          done(values);
        },
        bytesMax,
      );
    };
  }

  fetch(...needs: RowToFetch[]): Pins {
    return this.world.get<Pins>((done) => this.keyspace.fetch(needs, done));
  }

  get stats(): NonNullable<World["store"]>["stats"] {
    return (this.world.store as NonNullable<World["store"]>).stats;
  }
}

const many = <T>(count: number, value: T): Record<string, T> =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [`k${i}`, value]));

describe("metadata", () => {
  test("a metadata-only fetch caches only the metadata, unless the row is small", () => {
    const cold = new Cold({ large: LARGE, small: SMALL });
    const pins = cold.fetch(need("large", { metadataOnly: true }), need("small", { metadataOnly: true }), need("none"));
    expect([lengthOf(cold.keyspace, "large"), lengthOf(cold.keyspace, "small")]).toEqual([LARGE.length, SMALL.length]);
    expect(lengthOf(cold.keyspace, "none")).toBeNull();
    expect(peek(cold.keyspace, "large")).toBeUndefined();
    expect(peek(cold.keyspace, "small")).toBe(SMALL);
    // A later fetch of the value gets it, and the metadata stays valid.
    const whole = cold.fetch(need("large"));
    expect(peek(cold.keyspace, "large")).toBe(LARGE);
    whole.release();
    pins.release();
  });

  test("a row that is changed while it is being fetched keeps the change", () => {
    const cold = new Cold({ k: LARGE });
    const pins = cold.fetch(need("k", { metadataOnly: true }));
    let arrived = false;
    cold.keyspace.fetch([need("k")], (whole) => {
      arrived = true;
      whole.release();
    });
    cold.world.step();
    expect(cold.inflight).toBe(1);
    put(cold.keyspace, 9, { k: "new" });
    // The row is flushed and unused, but must not be evicted: the engine's older result would then replace it.
    flush(cold.world);
    expect(arrived).toBe(true);
    expect(peek(cold.keyspace, "k")).toBe("new");
    pins.release();
  });

  test("fetching the metadata of many large rows takes little memory at any moment", () => {
    const cold = new Cold(many(40, new Uint8Array(MIB)));
    const pins = cold.fetch(...Object.keys(many(40, "")).map((key) => need(key, { metadataOnly: true })));
    for (const key of Object.keys(many(40, ""))) expect(lengthOf(cold.keyspace, key)).toBe(MIB);
    expect(cold.stats.cacheBytesPeak).toBeLessThan(MIB);
    pins.release();
    cold.world.elapse(100);
    expect(cold.stats.cacheBytes).toBe(0);
  });

  test("a full cache evicts the value of an unused row before its metadata", () => {
    const cold = new Cold({ k: LARGE }, { cacheBytesMax: 2 * LARGE.length - 100 });
    const metadataPins = cold.fetch(need("k", { metadataOnly: true }));
    const whole = cold.fetch(need("k"));
    whole.release();
    metadataPins.release();
    while (isWhole(cold.keyspace, "k") && cold.world.step());
    expect(lengthOf(cold.keyspace, "k")).toBe(LARGE.length);
    expect(cold.stats.pinnedBytes).toBe(0);
  });
});

describe("an engine read stops at its byte limit", () => {
  const value = new Uint8Array(ENGINE_READ_BYTES / 2);
  const keys = Object.keys(many(9, ""));

  test("and the keys that are left are read next, in their order", () => {
    const cold = new Cold(many(9, value));
    const ended: string[] = [];
    for (const key of keys) cold.keyspace.fetch([need(key)], () => ended.push(key));
    cold.world.runUntilIdle();
    expect(ended).toEqual(keys);
    expect(cold.reads.map(({ keys }) => keys)).toEqual([9, 7, 5, 3, 1]);
    for (const { bytes } of cold.reads) expect(bytes).toBeLessThan(ENGINE_READ_BYTES + value.length);
    expect(cold.stats.cacheMisses).toBe(9);
  });

  test("and no key starves while two reads leave keys over and new ones keep coming", () => {
    const [count, open] = [2_000, 300];
    const cold = new Cold(many(count, "v".repeat(100)), { cacheBytesMax: MIB, engineReadBytes: 64 * 100 });
    let [asked, answered, longestWait] = [0, 0, 0];
    const ask = (): void => {
      const since = answered;
      cold.keyspace.fetch([need(`k${asked}`)], (pins) => {
        pins.release();
        longestWait = Math.max(longestWait, answered - since);
        answered += 1;
        if (asked < count) ask();
      });
      asked += 1;
    };
    while (asked < open) ask();
    cold.world.runUntilIdle();
    expect(answered).toBe(count);
    expect(longestWait).toBeLessThan(open + 2 * FETCH_KEYS_PER_READ_MAX);
  });

  test("and a key that has become urgent meanwhile is read although memory is short", () => {
    const cold = new Cold(many(9, value), { cacheBytesMax: 0, fetchedBytesMax: 1_000 });
    const ended: string[] = [];
    const needs = keys.map((key) => need(key));
    cold.keyspace.fetch(needs, () => ended.push("background"), "background");
    while (cold.inflight === 0) cold.world.step();
    cold.keyspace.fetch([need("k8")], () => ended.push("now"));
    cold.world.runUntilIdle();
    expect(ended).toEqual(["now"]);
  });
});

test("small rows are read many at a time", () => {
  const cold = new Cold(many(200, "1"));
  cold.fetch(...Object.keys(many(200, "")).map((key) => need(key))).release();
  expect(cold.reads.map(({ keys }) => keys)).toEqual([FETCH_KEYS_PER_READ_MAX, 200 - FETCH_KEYS_PER_READ_MAX]);
});

describe("a background fetch", () => {
  const keys = Object.keys(many(400, ""));

  /** The order in which fetches complete. */
  function order(...asks: readonly (readonly [urgency: FetchPriority, from: number, to: number])[]): string {
    const cold = new Cold(many(400, "1"));
    const ended: string[] = [];
    for (const [urgency, from, to] of asks) {
      const needs = keys.slice(from, to).map((key) => need(key));
      cold.keyspace.fetch(needs, () => ended.push(`${urgency} ${from}`), urgency);
    }
    cold.world.runUntilIdle();
    return ended.join(", ");
  }

  test("runs one read at a time when no other fetch is waiting", () => {
    const cold = new Cold(many(400, "1"));
    let ended = false;
    cold.keyspace.fetch(
      keys.map((key) => need(key)),
      () => {
        ended = true;
      },
      "background",
    );
    let most = 0;
    while (cold.world.step()) most = Math.max(most, cold.inflight);
    expect([ended, most]).toEqual([true, 1]);
  });

  test("yields to all other fetches", () => {
    expect(order(["background", 0, 200], ["now", 200, 400])).toBe("now 200, background 0");
    expect(order(["background", 0, 200], ["ahead", 200, 400])).toBe("ahead 200, background 0");
  });

  test("is promoted when another fetch needs its row", () => {
    expect(order(["background", 0, 200], ["background", 200, 400], ["now", 300, 310])).toBe(
      "now 300, background 0, background 200",
    );
    expect(order(["background", 0, 200], ["background", 200, 400], ["ahead", 300, 310], ["now", 300, 310])).toBe(
      "ahead 300, now 300, background 0, background 200",
    );
  });
});

test("prefetches leave out the rows for which their queue has no room, but an urgent fetch gets them", () => {
  const values = many(PREFETCH_REQUESTS_MAX + 2, "1");
  const cold = new Cold(values);
  const rows = Object.keys(values).map((key) => need(key));
  const [leftOut, urgent] = rows.slice(-2) as [RowToFetch, RowToFetch];
  let ended = 0;
  const done = (): void => void (ended += 1);
  cold.keyspace.fetch(rows.slice(0, -2), done, "ahead");
  cold.keyspace.fetch([leftOut, urgent], done, "ahead");
  cold.keyspace.fetch([urgent], done, "now");
  cold.world.runUntilIdle();
  expect([ended, peek(cold.keyspace, leftOut.key), peek(cold.keyspace, urgent.key)]).toEqual([3, undefined, "1"]);
});

describe("when the rows in memory are far beyond the cache's limit", () => {
  const value = "v".repeat(40_000);

  class Crowded extends Cold {
    readonly ended: string[] = [];
    readonly pins: Map<string, Pins> = new Map();

    constructor() {
      super(many(30, value), { cacheBytesMax: 0, fetchedBytesMax: 100_000 });
    }

    ask(name: string, urgency: FetchPriority, from: number, to: number): void {
      const needs = Object.keys(many(30, ""))
        .slice(from, to)
        .map((key) => need(key));
      const done = (pins: Pins): void => {
        this.ended.push(name);
        this.pins.set(name, pins);
      };
      this.keyspace.fetch(needs, done, urgency);
    }
  }

  test("urgent fetches proceed one at a time, and background fetches wait", () => {
    const crowded = new Crowded();
    crowded.ask("held", "now", 0, 4);
    crowded.world.runUntilIdle();
    crowded.ask("background", "background", 10, 13);
    crowded.world.runUntilIdle();
    expect(crowded.ended).toEqual(["held"]);
    crowded.ask("first", "now", 4, 7);
    crowded.ask("second", "now", 7, 10);
    crowded.world.runUntilIdle();
    expect(crowded.ended).toEqual(["held", "first", "second"]);
    // The rows of the background fetch are now needed urgently.
    crowded.ask("due", "now", 10, 13);
    crowded.world.runUntilIdle();
    expect(crowded.ended).toEqual(["held", "first", "second", "background", "due"]);
  });

  test("waiting fetches proceed when others are released", () => {
    const crowded = new Crowded();
    crowded.ask("held", "now", 0, 4);
    crowded.world.runUntilIdle();
    crowded.ask("background", "background", 10, 13);
    crowded.world.runUntilIdle();
    crowded.pins.get("held")?.release();
    crowded.world.runUntilIdle();
    expect(crowded.ended).toEqual(["held", "background"]);
  });

  test("a background fetch proceeds when it holds the only pins", () => {
    const crowded = new Crowded();
    crowded.ask("held", "now", 0, 4);
    crowded.world.runUntilIdle();
    crowded.ask("background", "background", 0, 6);
    crowded.world.runUntilIdle();
    expect(crowded.ended).toEqual(["held"]);
    crowded.pins.get("held")?.release();
    crowded.world.runUntilIdle();
    expect(crowded.ended).toEqual(["held", "background"]);
  });

  test("a prefetch ends without the rows that no urgent fetch needs, although it holds the only pins", () => {
    const crowded = new Crowded();
    crowded.ask("held", "now", 0, 4);
    crowded.world.runUntilIdle();
    crowded.ask("ahead", "ahead", 0, 13);
    crowded.ask("due", "now", 12, 13);
    crowded.pins.get("held")?.release();
    crowded.world.runUntilIdle();
    expect(crowded.ended).toEqual(["held", "ahead", "due"]);
    expect(["k11", "k12"].map((key) => peek(crowded.keyspace, key)?.length)).toEqual([undefined, value.length]);
  });
});

test("the bytes of metadata-only rows are accounted for exactly, whatever happens to them", () => {
  const cold = new Cold({ changed: LARGE, deleted: LARGE, kept: LARGE, filled: LARGE });
  const keys = ["changed", "deleted", "kept", "filled"];
  const metadataPins = cold.fetch(...keys.map((key) => need(key, { metadataOnly: true })));
  cold.keyspace.put(slotOf("changed"), latin1Bytes("changed"), row(`${LARGE}!`, 20));
  put(cold.keyspace, 20, { deleted: null });
  const whole = cold.fetch(need("filled"));
  flush(cold.world);
  metadataPins.release();
  whole.release();
  cold.world.elapse(100);
  expect(cold.stats).toMatchObject({ memtableBytes: 0, cacheBytes: 0, pinnedBytes: 0 });
  const again = cold.fetch(...keys.map((key) => need(key)));
  expect(keys.map((key) => peek(cold.keyspace, key)?.length ?? null)).toEqual([
    LARGE.length + 1,
    null,
    LARGE.length,
    LARGE.length,
  ]);
  again.release();
});

test("an exception during a blocking read is marked as fatal", () => {
  const { world, keyspace } = new Cold({ a: LARGE });
  const error = new InvariantViolation("of the store");
  world.engine.getNow = () => {
    throw error;
  };
  keyspace.allowBlockingReads?.({ mayBlock: () => true });
  expect(() => isWhole(keyspace, "a")).toThrow(error);
  expect(isMarkedFatal(error)).toBe(true);
});

test.each([
  [false, 2],
  [true, 6],
])("if overlapsReads is %s, %d reads of the same total size are in flight", (overlapsReads, reads) => {
  const rows = many(7 * FETCH_KEYS_PER_READ_MAX, "v");
  const { world, keyspace } = new Cold(rows, { cacheBytesMax: MIB, engineReadBytes: 3 * MIB });
  const limits: unknown[] = [];
  Object.assign(world.engine, { overlapsReads });
  world.engine.getMany = (_keys, _done, bytesMax) => void limits.push(bytesMax);
  keyspace.fetch(
    Object.keys(rows).map((key) => need(key)),
    () => undefined,
  );
  world.store?.runIteration();
  expect(limits).toEqual(Array.from({ length: reads }, () => (6 * MIB) / reads));
});
