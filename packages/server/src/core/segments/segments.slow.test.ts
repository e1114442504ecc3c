import { expect, test } from "vitest";
import { latin1, latin1Bytes, SeededRandom } from "../base/index.ts";
import { compareHits, type Hit, type Query, TERM_BYTES_MAX } from "../search/index.ts";
import { compile, schemaOf } from "../search/testing/helpers.ts";
import { documentsOfKeys, wantedKeysOf } from "./documents.ts";
import {
  CorruptSegment,
  DeadSet,
  hashOf,
  liveCountOf,
  MemoryBlocks,
  merge,
  Segment,
  SegmentBuilder,
  type SegmentOptions,
  type SegmentState,
  search,
  withExpiredFields,
  withoutKeys,
  withoutSlots,
} from "./index.ts";
import { vectorKernel } from "./testing/kernel.ts";
import { cold, run } from "./testing/work.ts";

interface Model {
  readonly key: string;
  readonly version: number;
  readonly slot: number;
  readonly expiresAtMs: number;
  readonly fieldExpiryMs: number;
  readonly tags: readonly string[];
  readonly numbers: readonly number[];
}

const [TAGS, NUMBERS] = [0, 1];
const UNSCORED = {
  memory: { reserve: () => undefined, release: () => undefined },
  scoring: { scorer: "BM25STD", weights: [], documentScore: 1 },
} as const;

function addTo(builder: SegmentBuilder, { seed }: SegmentOptions, name: string, model: Model | undefined): void {
  const key = latin1Bytes(name);
  builder.beginKey(key, hashOf(seed, key, 0, key.length), true);
  if (model === undefined) return;
  for (const tag of model.tags) builder.term(TAGS, latin1Bytes(tag), 0, tag.length);
  if (model.tags[0] !== undefined) builder.sortText(TAGS, latin1Bytes(model.tags[0]), 0, model.tags[0].length);
  for (const number of model.numbers) builder.number(NUMBERS, number);
  builder.endDocument(model);
}

/** An index of random documents, beside the documents themselves. */
class World {
  readonly models = new Map<string, Model>();
  readonly options: SegmentOptions;
  states: SegmentState[] = [];
  readonly #random: SeededRandom;
  #version = 0;

  constructor(seed: number) {
    this.#random = new SeededRandom(seed);
    this.options = {
      seed,
      blockBytes: this.pick([16, 64, 512, 8_192]),
      windowDocuments: this.pick([3, 50, 4_096]),
      vectorKernel,
    };
  }

  below(bound: number): number {
    return this.#random.below(bound);
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)]!;
  }

  #some<Item>(countMax: number, make: () => Item): Item[] {
    return Array.from({ length: this.below(countMax + 1) }, make);
  }

  #tag = (): string => this.pick(["", "common", "common", `a${this.below(8)}`, `b${this.below(300)}`, "\xff\xff"]);
  #number = (): number => this.pick([this.below(5), this.below(1_000) - 500.5, -Infinity, Infinity, this.#version]);
  #key = (): string => `key:${this.below(2_000)}`;

  #segmentOf(header: Segment["header"], blocks: MemoryBlocks): SegmentState {
    return {
      segment: this.below(2) === 0 ? new Segment(header, blocks) : cold(header, blocks.all),
      dead: DeadSet.EMPTY,
    };
  }

  write(count: number): void {
    const builder = new SegmentBuilder(this.options);
    for (let left = count; left > 0; left -= 1) {
      const key = this.#key();
      this.#version += this.below(2);
      const [expiresAtMs, fieldExpiryMs] = [this.pick([0, 0, this.below(20)]), this.pick([0, this.below(20)])];
      const values = { tags: this.#some(3, this.#tag), numbers: this.#some(3, this.#number) };
      const model = { key, version: this.#version, slot: this.below(4), expiresAtMs, fieldExpiryMs, ...values };
      if (this.below(8) === 0) this.models.delete(key);
      else this.models.set(key, model);
      addTo(builder, this.options, key, this.models.get(key));
    }
    const blocks = new MemoryBlocks();
    this.states = run(withoutKeys(this.states, builder.replacedKeys, this.options.seed));
    const header = run(builder.build(blocks));
    if (header.documents > 0) this.states.push(this.#segmentOf(header, blocks));
  }

  mergeSome(): void {
    const inputs = this.states.filter(() => this.below(3) > 0);
    const blocks = new MemoryBlocks();
    const { header } = run(merge(inputs, blocks, this.options));
    this.states = this.states.filter((state) => !inputs.includes(state));
    if (header.documents > 0) this.states.push(this.#segmentOf(header, blocks));
  }

  purge(slot: number): void {
    const slots = Uint8Array.from({ length: 4 }, (_, at) => Number(at === slot));
    this.states = this.states.map((state) => run(withoutSlots(state, slots, this.options.windowDocuments)));
    for (const model of this.models.values()) if (model.slot === slot) this.models.delete(model.key);
  }

  query(depth = 0): Query {
    const kind = this.pick(["terms", "terms", "range", "keys", ...(depth < 3 ? ["and", "or", "not"] : [])]);
    if (kind === "and" || kind === "or") return { kind, children: this.#some(3, () => this.query(depth + 1)) };
    if (kind === "not") return { kind, child: this.query(depth + 1) };
    if (kind === "keys") return { kind, keys: this.#some(30, this.#key).map(latin1Bytes) };
    const bounds = { min: this.#number(), max: this.#number() };
    if (kind === "range")
      return { kind, field: NUMBERS, ...bounds, excludesMin: this.below(2) === 0, excludesMax: this.below(2) === 0 };
    const patterns = this.#some(1, () => ({
      prefix: latin1Bytes(this.pick(["", "a", "b1", "co", "z", "\xff"])),
      isOpenEnded: false,
      matches: (bytes: Uint8Array, _from: number, to: number) => bytes[to - 1] !== 0x31,
    }));
    return { kind: "terms", field: TAGS, terms: this.#some(3, this.#tag).map(latin1Bytes), patterns };
  }
}

function matches(query: Query, model: Model): boolean {
  switch (query.kind) {
    case "and":
      return query.children.every((child) => matches(child, model));
    case "or":
      return query.children.some((child) => matches(child, model));
    case "not":
      return !matches(query.child, model);
    case "keys":
      return query.keys.some((key) => latin1(key) === model.key);
    case "range":
      return model.numbers.some(
        (value) =>
          (query.excludesMin ? value > query.min : value >= query.min) &&
          (query.excludesMax ? value < query.max : value <= query.max),
      );
    case "terms":
      return model.tags.some(
        (tag) =>
          query.terms.some((term) => latin1(term) === tag) ||
          query.patterns.some(({ prefix }) => tag.startsWith(latin1(prefix)) && !tag.endsWith("1")),
      );
    default:
      throw new RangeError(`this model has no ${query.kind}`);
  }
}

const shown = ({ key, version, sortValue }: Hit): string =>
  `${latin1(key)} ${version} ${typeof sortValue === "object" ? `"${latin1(sortValue)}"` : sortValue}`;

function checkSearch(world: World): void {
  const [query, sortBy, cutoffMs] = [world.query(), world.pick([undefined, TAGS, NUMBERS]), world.below(20)];
  const measure =
    sortBy === undefined ? undefined : ({ kind: "column", field: sortBy, isNumeric: sortBy === NUMBERS } as const);
  const order = { measure, isDescending: measure !== undefined && world.below(2) === 0 };
  const [hitsMax, slots] = [world.pick([0, 1, 10, 5_000]), world.pick([undefined, Uint8Array.of(1, 0, 1, 1)])];
  const expired: string[] = [];
  const expiry = { cutoffMs, onExpired: () => undefined, onExpiredKey: (key: Uint8Array) => expired.push(latin1(key)) };
  const found = run(search(world.states, { query, order, hitsMax, slots, expiry, ...UNSCORED }, world.options));

  const all = [...world.models.values()].filter((model) => slots?.[model.slot] !== 0 && matches(query, model));
  const hasExpired = ({ expiresAtMs }: Model): boolean => expiresAtMs > 0 && expiresAtMs <= cutoffMs;
  const hits = all
    .filter((model) => !hasExpired(model))
    .map(({ key, version, tags: [tag], numbers: [number] }) => {
      const text = sortBy === TAGS && tag !== undefined ? latin1Bytes(tag) : undefined;
      return { key: latin1Bytes(key), version, sortValue: sortBy === NUMBERS ? number : text };
    })
    .sort((one, other) => compareHits(one, other, order.isDescending));
  expect(`${found.total}: ${found.hits.map(shown).join()}`).toBe(
    `${hits.length}: ${hits.slice(0, hitsMax).map(shown).join()}`,
  );
  expect(expired.sort().join()).toBe(
    all
      .filter(hasExpired)
      .map(({ key }) => key)
      .sort()
      .join(),
  );
}

test.for(Array.from({ length: 12 }, (_, seed) => seed + 1))("searches agree with a naive matcher, seed %i", (seed) => {
  const world = new World(seed);
  for (let round = 0; round < 12; round += 1) {
    world.write(world.pick([1, 5, 60, 900]));
    if (world.below(3) === 0) world.mergeSome();
    if (world.below(10) === 0) world.purge(world.below(4));
    expect(world.states.reduce((sum, state) => sum + liveCountOf(state), 0)).toBe(world.models.size);
    for (let left = 8; left > 0; left -= 1) checkSearch(world);
    const cutoffMs = world.below(20);
    expect(world.states.flatMap((state) => [...run(withExpiredFields(state, cutoffMs))])).toHaveLength(
      [...world.models.values()].filter(({ fieldExpiryMs }) => fieldExpiryMs > 0 && fieldExpiryMs <= cutoffMs).length,
    );
  }
});

const OPTIONS: SegmentOptions = { seed: 1, blockBytes: 512, windowDocuments: 4_096, vectorKernel };
const NEVER = { cutoffMs: 0, onExpired: () => undefined };
const tagged = (tag: string): Query => ({ kind: "terms", field: TAGS, terms: [latin1Bytes(tag)], patterns: [] });

function threads(count: number, options = OPTIONS) {
  const [builder, blocks] = [new SegmentBuilder(options), new MemoryBlocks()];
  for (let at = 0; at < count; at += 1) {
    const values = { tags: [`thread${at >> 2}`, "all"], numbers: [at, -at], expiresAtMs: 100, fieldExpiryMs: at + 1 };
    addTo(builder, options, `k${at}`, { key: "", version: at, slot: 0, ...values });
  }
  return { header: run(builder.build(blocks)), blocks: blocks.all };
}

function searchIn(segment: Segment, query: Query, sortBy?: number, options = OPTIONS) {
  const measure =
    sortBy === undefined ? undefined : ({ kind: "column", field: sortBy, isNumeric: sortBy === NUMBERS } as const);
  const wanted = { query, order: { measure, isDescending: measure !== undefined }, hitsMax: 10, slots: undefined };
  return run(search([{ segment, dead: DeadSet.EMPTY }], { ...wanted, expiry: NEVER, ...UNSCORED }, options));
}

test("a selective search, and the first page of a large one, read few of a segment's blocks", () => {
  const { header, blocks } = threads(20_000);
  const readsOf = (query: Query, total: number, sortBy?: number): number => {
    const reads: number[] = [];
    expect(searchIn(cold(header, blocks, reads), query, sortBy).total).toBe(total);
    return new Set(reads).size;
  };
  expect(blocks.length).toBeGreaterThan(3_000);
  expect(readsOf({ kind: "and", children: [tagged("all"), tagged("thread777")] }, 4)).toBeLessThan(12);
  expect(readsOf(tagged("missing"), 0)).toBe(2);
  expect(readsOf({ kind: "and", children: [] }, 20_000)).toBeLessThan(12);
  expect(readsOf({ kind: "and", children: [] }, 20_000, NUMBERS)).toBeLessThan(16);
});

test("a pattern fails if its answer for a live candidate depends on the part of a tag that was cut off", () => {
  const [builder, blocks] = [new SegmentBuilder(OPTIONS), new MemoryBlocks()];
  const model = { key: "", version: 1, slot: 0, expiresAtMs: 0, fieldExpiryMs: 0, numbers: [] };
  addTo(builder, OPTIONS, "cut", { ...model, tags: [`abc${"x".repeat(TERM_BYTES_MAX - 2)}`, "long"] });
  addTo(builder, OPTIONS, "whole", { ...model, tags: ["dyx"] });
  const segment = new Segment(run(builder.build(blocks)), blocks);
  const totalOf = (text: string, dead = DeadSet.EMPTY): number => {
    const { query } = compile(schemaOf("SCHEMA t TAG"), text);
    const wanted = { query, order: { measure: undefined, isDescending: false }, hitsMax: 0, slots: undefined };
    return run(search([{ segment, dead }], { ...wanted, expiry: NEVER, ...UNSCORED }, OPTIONS)).total;
  };
  for (const text of ["@t:{*x}", "@t:{*y*}", "-@t:{w'a*z'}"]) expect(() => totalOf(text)).toThrow("shorten the tag");
  expect(["@t:{ab*}", "@t:{*bc*}", "@t:{w'd*x'}", "@t:{*x | long}"].map((text) => totalOf(text))).toEqual([1, 1, 1, 2]);
  expect(totalOf("@t:{*x}", DeadSet.EMPTY.with([0]))).toBe(1);
});

test("blocks in which only dead documents have expired fields are read once", () => {
  const { header, blocks } = threads(2_000);
  const reads: number[] = [];
  const segment = cold(header, blocks, reads);
  const dead = DeadSet.EMPTY.with(run(withExpiredFields({ segment, dead: DeadSet.EMPTY }, 1_000)));
  expect([dead.size, run(withExpiredFields({ segment, dead }, 1_000)).length]).toEqual([1_000, 0]);
  reads.length = 0;
  expect([run(withExpiredFields({ segment, dead }, 1_000)).length, reads.length]).toEqual([0, 2]);
  // An older view still finds them.
  expect(run(withExpiredFields({ segment, dead: DeadSet.EMPTY }, 1_000))).toHaveLength(1_000);
});

test("keys with the same hash have separate documents", () => {
  const byHash = new Map<number, string>();
  let pair: string[] = [];
  for (let at = 0; pair.length === 0; at += 1) {
    const key = `user:${at}:profile`;
    const hash = hashOf(OPTIONS.seed, latin1Bytes(key), 0, key.length);
    if (byHash.has(hash)) pair = [byHash.get(hash)!, key];
    byHash.set(hash, key);
  }
  const [builder, blocks] = [new SegmentBuilder(OPTIONS), new MemoryBlocks()];
  const model = { key: "", version: 1, slot: 0, expiresAtMs: 0, fieldExpiryMs: 0, tags: [], numbers: [] };
  for (const key of pair) addTo(builder, OPTIONS, key, model);
  const state = { segment: new Segment(run(builder.build(blocks)), blocks), dead: DeadSet.EMPTY };
  expect(pair.map((key) => run(documentsOfKeys(state, wantedKeysOf(OPTIONS.seed, [latin1Bytes(key)]))))).toEqual([
    [0],
    [1],
  ]);
});

test("a dead set survives its encoding, and leaves the set that it has grown from unchanged", () => {
  const earlier = DeadSet.EMPTY.with([3, 9_000]);
  const later = DeadSet.decode(earlier.with([4, 3, 20_000]).encode());
  expect([earlier.size, earlier.has(4), later.size, later.addedSince(earlier)]).toEqual([2, false, 4, [4, 20_000]]);
});

test("a malformed block ends a search or a merge in a result or in CorruptSegment, and never in a long loop", () => {
  const options = { ...OPTIONS, blockBytes: 128 };
  const { header, blocks } = threads(60, options);
  const world = new World(7);
  let corrupt = 0;
  for (let round = 0; round < 600; round += 1) {
    const at = world.below(blocks.length);
    const block = blocks[at]!.slice(0, world.pick([undefined, undefined, world.below(blocks[at]!.length)]));
    for (let left = 1 + world.below(4); left > 0; left -= 1)
      block[world.below(block.length + 1)] = world.pick([0, 255, world.below(256)]);
    const segment = cold(header, blocks.with(at, block));
    try {
      searchIn(
        segment,
        { kind: "or", children: [world.query(), tagged("all")] },
        world.pick([undefined, TAGS, NUMBERS]),
        options,
      );
      const merged = run(merge([{ segment, dead: DeadSet.EMPTY.with([5]) }], new MemoryBlocks(), options));
      expect(merged.header.bytes).toBeLessThan(20 * header.bytes);
    } catch (error) {
      expect(error).toBeInstanceOf(CorruptSegment);
      corrupt += 1;
    }
  }
  expect(corrupt).toBeGreaterThan(3);
});
