import { expect, test } from "vitest";
import { latin1, latin1Bytes, SeededRandom } from "../../base/index.ts";
import { compareHits, type Hit, type Query, type VectorSpec, type VectorTarget } from "../../search/index.ts";
import {
  CorruptSegment,
  DeadSet,
  hashOf,
  MemoryBlocks,
  merge,
  Segment,
  SegmentBuilder,
  type SegmentOptions,
  type SegmentSearch,
  type SegmentState,
  search,
  withoutKeys,
} from "../index.ts";
import { vectorKernel } from "../testing/kernel.ts";
import { cold, run } from "../testing/work.ts";
import { DISTANCES } from "./distance.ts";
import { Selected } from "./kernel.ts";
import { putQuantized, quantizedBytesOf, quantizedQuery } from "./quantization.ts";

const [VECTORS, GROUP] = [1, 2];
const METRICS = ["L2", "IP", "COSINE"] as const;
/** For each type of floats, the bits of its fraction, and the exponents of its least normal and its greatest number. */
const FLOATS = {
  FLOAT64: [52, -1022, 1023],
  FLOAT32: [23, -126, 127],
  FLOAT16: [10, -14, 15],
  BFLOAT16: [7, -126, 127],
};
const TYPES = ["FLOAT64", "FLOAT32", "FLOAT16", "BFLOAT16", "INT8", "UINT8"] as const;
const SHAPES = ["spread", "dense", "tied", "denormal", "huge", "anyScale", "anyElement"] as const;
const ALL: Query = { kind: "and", children: [] };
const OPTIONS: SegmentOptions = { seed: 1, blockBytes: 8_192, windowDocuments: 512, vectorKernel };

/** Returns a number near `value` that the type holds exactly. */
function heldBy(type: VectorSpec["elementType"], value: number): number {
  if (type === "INT8") return Math.max(-128, Math.min(127, Math.round(value * 100)));
  if (type === "UINT8") return Math.min(255, Math.round(Math.abs(value) * 200));
  const [bits, least, greatest] = FLOATS[type] as [number, number, number];
  const magnitude = Math.min(Math.abs(value), (2 - 2 ** -bits) * 2 ** greatest);
  const unit = Math.max(
    Number.MIN_VALUE,
    2 ** (Math.min(greatest, Math.max(least, Math.floor(Math.log2(magnitude)))) - bits),
  );
  return Math.sign(value) * Math.floor(magnitude / unit) * unit;
}

class Data {
  readonly random: SeededRandom;
  readonly spec: VectorSpec;
  readonly #shape: (typeof SHAPES)[number];
  readonly #centres: number[][];

  constructor(seed: number, spec: VectorSpec, shape: (typeof SHAPES)[number]) {
    this.random = new SeededRandom(seed);
    this.spec = spec;
    this.#shape = shape;
    this.#centres = [0, 1, 2].map(() => Array.from({ length: spec.dimensions }, () => 2 * this.random.unit() - 1));
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.random.below(items.length)]!;
  }

  vector(): Float64Array {
    const { random } = this;
    const type = this.spec.elementType;
    const [bits, least, greatest] = type === "INT8" || type === "UINT8" ? [0, -6, 1] : FLOATS[type];
    const anyScale = (): number => 2 ** (least! - bits! + random.below(greatest! - least! + bits! + 1));
    const [scale, spread] = [anyScale(), this.pick([1e-2, 1e-4, 1e-7, 1e-15])];
    const element = {
      spread: (_: number, noise: number) => noise,
      dense: (centre: number, noise: number) => centre + spread * noise,
      tied: (centre: number) => Math.round(centre),
      denormal: (_: number, noise: number) => noise * 2 ** (least! - bits! + 4),
      huge: (_: number, noise: number) => 2 * noise * 2 ** greatest!,
      anyScale: (_: number, noise: number) => noise * scale,
      anyElement: (_: number, noise: number) => noise * anyScale(),
    }[this.#shape];
    const isZero = random.below(30) === 0;
    return Float64Array.from(this.pick(this.#centres), (centre) =>
      isZero ? 0 : heldBy(type, element(centre, 2 * random.unit() - 1)),
    );
  }

  target(): VectorTarget {
    return { field: VECTORS, spec: this.spec, elements: this.vector() };
  }
}

interface Model {
  readonly key: string;
  readonly version: number;
  readonly group: number;
  readonly vectors: readonly Float64Array[];
}

function add(builder: SegmentBuilder, spec: VectorSpec, { key, version, group, vectors }: Model, isValid = true): void {
  builder.beginKey(latin1Bytes(key), hashOf(OPTIONS.seed, latin1Bytes(key), 0, key.length), true);
  for (const vector of vectors) builder.vector(VECTORS, spec, vector);
  builder.number(GROUP, group);
  if (isValid) builder.endDocument({ slot: 0, version, expiresAtMs: 0, fieldExpiryMs: 0 });
}

const distanceOf = ({ vectors }: Model, { spec, elements }: VectorTarget): number | undefined =>
  vectors.length === 0 ? undefined : Math.min(...vectors.map((vector) => DISTANCES[spec.metric](vector, elements)));

const groups = (min: number, max: number): Query => ({
  kind: "range",
  field: GROUP,
  min,
  max,
  excludesMin: false,
  excludesMax: false,
});

const searchFor = (target: VectorTarget, changes: Partial<SegmentSearch>): SegmentSearch => ({
  query: ALL,
  order: { measure: { kind: "distance", target }, isDescending: false },
  hitsMax: 10,
  scoring: { scorer: "BM25STD", weights: [], documentScore: 1 },
  expiry: { cutoffMs: 0, onExpired: () => undefined },
  slots: undefined,
  memory: { reserve: () => undefined, release: () => undefined },
  ...changes,
});

/** An index of random documents, beside the documents themselves. */
class World {
  readonly data: Data;
  readonly options: SegmentOptions;
  readonly models = new Map<string, Model>();
  states: SegmentState[] = [];
  #version = 0;

  constructor(data: Data) {
    this.data = data;
    this.options = { ...OPTIONS, blockBytes: data.pick([16, 200, 8_192]), windowDocuments: data.pick([3, 40, 4_096]) };
  }

  #list(header: Segment["header"], blocks: MemoryBlocks): void {
    const segment = this.data.pick([new Segment(header, blocks), cold(header, blocks.all)]);
    if (header.documents > 0) this.states.push({ segment, dead: DeadSet.EMPTY });
  }

  write(count: number): void {
    const { data } = this;
    const [builder, blocks] = [new SegmentBuilder(this.options), new MemoryBlocks()];
    const counts = data.pick([[1], [0], [0, 1, 1, 1, 2, 5], [0, 1, 1, 1, 2, 5]]);
    for (let left = count; left > 0; left -= 1) {
      this.#version += data.random.below(2);
      const vectors = Array.from({ length: data.pick(counts) }, () => data.vector());
      const model = { key: `k${data.random.below(200)}`, version: this.#version, group: data.random.below(8), vectors };
      const isValid = data.random.below(10) > 0;
      add(builder, data.spec, model, isValid);
      if (isValid) this.models.set(model.key, model);
      else this.models.delete(model.key);
    }
    this.states = run(withoutKeys(this.states, builder.replacedKeys, OPTIONS.seed));
    this.#list(run(builder.build(blocks)), blocks);
  }

  mergeSome(): void {
    const [inputs, blocks] = [this.states.filter(() => this.data.random.below(3) > 0), new MemoryBlocks()];
    this.states = this.states.filter((state) => !inputs.includes(state));
    this.#list(run(merge(inputs, blocks, this.options)).header, blocks);
  }

  /** A radius is often exactly the distance of a document. */
  #condition(): [Query, (model: Model) => boolean] {
    const { data } = this;
    const [target, group, some] = [data.target(), data.pick([0, 3, 6]), data.pick([...this.models.values()])];
    const radius = data.pick([0, 1, Infinity, ...Array<number>(5).fill((some && distanceOf(some, target)) ?? 0.5)]);
    const within: Query = { kind: "within", target, radius };
    const isWithin = (model: Model): boolean => (distanceOf(model, target) ?? Number.NaN) <= radius;
    return data.pick<[Query, (model: Model) => boolean]>([
      [ALL, () => true],
      [groups(0, group), (model) => model.group <= group],
      [within, isWithin],
      [{ kind: "not", child: within }, (model) => !isWithin(model)],
      [{ kind: "and", children: [within, groups(0, group)] }, (model) => model.group <= group && isWithin(model)],
    ]);
  }

  check(label: string): void {
    const { data } = this;
    const [[query, matches], target] = [this.#condition(), data.target()];
    const other = data.pick([target, data.target()]);
    const nearest = data.pick([true, true, false]) ? { target, count: data.pick([0, 1, 3, 10, 1_000]) } : undefined;
    const isDescending = nearest === undefined && data.pick([true, false]);
    const hitsMax = Math.min(nearest?.count ?? Infinity, data.pick([0, 2, 10, 10, 1_000]));
    const expected = [...this.models.values()]
      .filter((model) => matches(model) && (nearest === undefined || model.vectors.length > 0))
      .map((model): Hit => {
        const [sortValue, value] = [distanceOf(model, target), distanceOf(model, other)];
        return { key: latin1Bytes(model.key), version: model.version, sortValue, values: [value] };
      })
      .sort((one, two) => compareHits(one, two, isDescending))
      .slice(0, nearest?.count);
    const order = { measure: { kind: "distance", target }, isDescending } as const;
    const wanted = searchFor(target, { query, nearest, order, hitsMax, values: [{ kind: "distance", target: other }] });
    const { total, hits } = run(search(this.states, wanted, this.options));
    const shown = ({ key, sortValue, values }: Hit): string => `${latin1(key)} ${String(sortValue)} ${String(values)}`;
    expect([total, ...hits.map(shown)], label).toEqual([expected.length, ...expected.slice(0, hitsMax).map(shown)]);
    expect(hits.map(shown).join()).not.toContain("NaN");
  }
}

test.each(TYPES)("searches among %s vectors find what a plain scan finds", (elementType) => {
  let seed = 1_000 * TYPES.indexOf(elementType);
  for (const metric of METRICS) {
    for (const shape of SHAPES) {
      seed += 1;
      const dimensions = [1, 2, 3, 7, 16, 31, 32, 33, 65][new SeededRandom(seed).below(9)]!;
      const world = new World(new Data(seed, { elementType, dimensions, metric }, shape));
      for (let round = 0; round < 5; round += 1) {
        world.write(world.data.pick([2, 30, 80]));
        if (round % 2 === 1) world.mergeSome();
        for (let left = 4; left > 0; left -= 1) world.check(`seed ${seed}: ${metric}, ${shape}`);
      }
    }
  }
});

function boundsOf(spec: VectorSpec, vector: Float64Array, query: Float64Array): [number, number] {
  const block = new Uint8Array(quantizedBytesOf(spec));
  putQuantized(block, 0, spec, vector);
  vectorKernel().select(spec, quantizedQuery(spec, query), block, Infinity);
  return [vectorKernel().selected[Selected.lower]!, vectorKernel().selected[Selected.upper]!];
}

test.each(METRICS)("the bounds of %s enclose the computed distance", (metric) => {
  const violations: string[] = [];
  for (let seed = 0; seed < 6 * 7 * 5; seed += 1) {
    const spec = { elementType: TYPES[seed % 6]!, dimensions: 1 + (seed % 5) ** 2, metric };
    const data = new Data(seed, spec, SHAPES[seed % 7]!);
    for (let left = 40; left > 0; left -= 1) {
      const [vector, query] = [data.vector(), data.vector()];
      const [[lower, upper], distance] = [boundsOf(spec, vector, query), DISTANCES[metric](vector, query)];
      if (!(lower <= distance && distance <= upper)) violations.push(`seed ${seed}: ${lower} ${distance} ${upper}`);
    }
  }
  // The greatest sum of codes must not overflow.
  for (const dimensions of [516, 517, 32_768]) {
    const ones = new Float64Array(dimensions).fill(1);
    const [lower, upper] = boundsOf({ elementType: "FLOAT32", dimensions, metric }, ones, ones);
    const distance = DISTANCES[metric](ones, ones);
    if (!(lower <= distance && distance <= upper && upper - lower < 1)) violations.push(`${dimensions} ones`);
  }
  expect(violations.slice(0, 3)).toEqual([]);
});

test.each([
  ["L2", [1, 2], [4, 6], 25],
  ["L2", [1e308], [-1e308], Infinity],
  ["IP", [1, 2], [4, 6], -15],
  ["IP", [1e300, 1e300], [1e300, -1e300], 1],
  ["IP", [1e300, 1e300], [1e300, -2e300], Infinity],
  ["COSINE", [3, 4], [4, 3], 1 - 24 / 25],
  ["COSINE", [0.1, 0.7, 0.3], [0.1, 0.7, 0.3], 0],
  ["COSINE", [0, 0], [4, 3], 1],
  ["COSINE", [0, 0], [0, 0], 1],
  ["COSINE", [1e308, 1e308], [-5e-324, -5e-324], 2],
] as const)("the %s distance of %j and %j is %d", (metric, one, other, distance) => {
  expect(DISTANCES[metric](Float64Array.from(one), Float64Array.from(other))).toBe(distance);
});

/** A cold segment whose documents have the groups 0, 1, and so on. */
function segmentOf(spec: VectorSpec, documents: readonly Float64Array[][], options = OPTIONS) {
  const [builder, blocks, reads] = [new SegmentBuilder(options), new MemoryBlocks(), [] as number[]];
  for (const [at, vectors] of documents.entries())
    add(builder, spec, { key: `k${at}`, version: at, group: at, vectors });
  const header = run(builder.build(blocks));
  return {
    header,
    blocks: blocks.all,
    reads,
    states: [{ segment: cold(header, blocks.all, reads), dead: DeadSet.EMPTY }],
  };
}

test("a search reads few vectors at full precision, and a range reads only those of the other conditions' matches", () => {
  const data = new Data(1, { elementType: "FLOAT64", dimensions: 64, metric: "L2" }, "spread");
  const vectors = Array.from({ length: 4_000 }, () => [Float64Array.from(data.vector(), () => data.random.unit())]);
  const { blocks, reads, states } = segmentOf(data.spec, vectors);
  const target = { ...data.target(), elements: vectors[0]![0]! };
  expect(run(search(states, searchFor(target, { nearest: { target, count: 10 } }), OPTIONS)).total).toBe(10);
  expect(blocks.length).toBeGreaterThan(260);
  expect(new Set(reads).size).toBeLessThan(45);
  const within: Query = { kind: "within", target, radius: 0.1 };
  for (const [child, total] of [
    [within, 1],
    [{ kind: "not", child: within }, 9],
  ] as const) {
    reads.length = 0;
    const query: Query = { kind: "and", children: [child, groups(0, 9)] };
    expect(run(search(states, searchFor(target, { query, hitsMax: 0 }), OPTIONS)).total).toBe(total);
    // These are a directory and one block of the numbers, of the quantized vectors and of the exact ones.
    expect(new Set(reads).size).toBe(6);
  }
});

test("a search among tied vectors takes bounded memory, and yields after bounded work", () => {
  const spec = { elementType: "FLOAT32", dimensions: 64, metric: "COSINE" } as const;
  const target = { field: VECTORS, spec, elements: new Float64Array(64).fill(0.5) };
  const { states } = segmentOf(
    spec,
    Array.from({ length: 8_000 }, () => [target.elements]),
  );
  let [bytes, bytesMax, cost, costMax] = [0, 0, 0, 0];
  const reserve = (more: number): void => {
    bytes += more;
    bytesMax = Math.max(bytesMax, bytes);
  };
  const memory = { reserve, release: (less: number) => reserve(-less) };
  const work = search(states, searchFor(target, { nearest: { target, count: 3 }, hitsMax: 3, memory }), OPTIONS);
  let step = work.next();
  for (; step.done !== true; step = work.next()) {
    if (typeof step.value !== "number") step.value(() => undefined);
    else [cost, costMax] = [cost + step.value, Math.max(costMax, step.value)];
  }
  expect(step.value.hits.map(({ key }) => latin1(key))).toEqual(["k0", "k1", "k2"]);
  expect([bytesMax < 50_000, cost > 8_000 * 64 * 4, costMax < 100_000]).toEqual([true, true, true]);
});

test("a document may have more vectors than the kernel takes at once, and searches may take turns", () => {
  const spec = { elementType: "FLOAT32", dimensions: 1, metric: "L2" } as const;
  const many = Array.from({ length: 5_000 }, (_, at) => Float64Array.of(at));
  const { states } = segmentOf(spec, [[Float64Array.of(4_990.5)], many, [Float64Array.of(-3)]], {
    ...OPTIONS,
    blockBytes: 16,
  });
  const works = [4_999, -3].map((element) => {
    const target = { field: VECTORS, spec, elements: Float64Array.of(element) };
    return search(states, searchFor(target, { nearest: { target, count: 1 }, hitsMax: 1 }), OPTIONS);
  });
  const found = new Map<number, string>();
  while (found.size < 2) {
    for (const [at, work] of works.entries()) {
      const step = found.has(at) ? undefined : work.next();
      if (step?.done === true) found.set(at, latin1(step.value.hits[0]!.key));
      else if (typeof step?.value === "function") step.value(() => undefined);
    }
  }
  expect([found.get(0), found.get(1)]).toEqual(["k1", "k2"]);
});

test("a malformed block ends a search or a merge in a result without NaN, or in CorruptSegment", () => {
  const data = new Data(2, { elementType: "FLOAT32", dimensions: 5, metric: "COSINE" }, "spread");
  const options = { ...OPTIONS, blockBytes: 64 };
  const vectors = Array.from({ length: 60 }, (_, at) => Array.from({ length: at % 3 }, () => data.vector()));
  const { header, blocks } = segmentOf(data.spec, vectors, options);
  let corrupt = 0;
  for (let round = 0; round < 600; round += 1) {
    const at = data.random.below(blocks.length);
    const block = blocks[at]!.slice(0, data.pick([undefined, undefined, data.random.below(blocks[at]!.length)]));
    for (let left = 1 + data.random.below(4); left > 0; left -= 1)
      block[data.random.below(block.length + 1)] = data.pick([0, 255, data.random.below(256)]);
    const states = [{ segment: cold(header, blocks.with(at, block)), dead: DeadSet.EMPTY.with([5]) }];
    const target = data.target();
    const query = data.pick<Query>([ALL, { kind: "within", target, radius: 1 }]);
    try {
      const { hits } = run(search(states, searchFor(target, { query, nearest: { target, count: 10 } }), options));
      expect(hits.filter(({ sortValue }) => Number.isNaN(sortValue))).toEqual([]);
      expect(run(merge(states, new MemoryBlocks(), options)).header.bytes).toBeLessThan(20 * header.bytes);
    } catch (error) {
      expect(error).toBeInstanceOf(CorruptSegment);
      corrupt += 1;
    }
  }
  expect(corrupt).toBeGreaterThan(0);
});
