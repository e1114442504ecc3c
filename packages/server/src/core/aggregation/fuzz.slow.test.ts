import { expect, test } from "vitest";
import { SeededRandom } from "../base/index.ts";
import { SearchError } from "../search/index.ts";
import { FUNCTIONS } from "./functions.ts";
import { aggregate, type Hash, wordsOf } from "./testing/run.ts";

const HASHES: Hash[] = [
  { n: "2", m: "-1.5", t: "a, b,\xff", u: "1,2" },
  { n: "0", m: "1e300", t: "", u: "%c" },
];
const ATOMS = wordsOf(
  `@n @m @t @u @__key 0 1 -1 2.5 1e308 1e12 inf NULL '' 'a' '%s' '%s%s%' '%F%z%j' '1,2' split(@t) split('') (1/0)`,
);
const OPERATORS = wordsOf("+ - * / % ^ < <= == != >= > && ||");
const NAMES = [...FUNCTIONS.keys(), "exists", "case"];
const REDUCERS = wordsOf("SUM AVG MIN MAX STDDEV TOLIST COUNT_DISTINCT FIRST_VALUE");
const NOISE = wordsOf(
  "( ) , ' \" \\ @ $ ! . e 9 \xff * AS BY MAX DESC LOAD REDUCE PARAMS COUNT WITHCURSOR 0 1 2 -1 @v",
);

const pick = <Item>(random: SeededRandom, items: readonly Item[]): Item => items[random.below(items.length)] as Item;

function expressionOf(random: SeededRandom, depth: number): string {
  const inner = (): string => expressionOf(random, depth - 1);
  const kind = depth === 0 ? 0 : random.below(4);
  if (kind === 0) return pick(random, ATOMS);
  if (kind === 1) return `${pick(random, ["", "!", "-"])}(${inner()} ${pick(random, OPERATORS)} ${inner()})`;
  const name = pick(random, NAMES);
  const { min, max } = FUNCTIONS.get(name) ?? (name === "case" ? { min: 3, max: 3 } : { min: 1, max: 1 });
  return `${name}(${Array.from({ length: random.between({ min, max: Math.min(max, 4) }) }, inner).join(",")})`;
}

function commandOf(random: SeededRandom): string[] {
  const steps = [
    ["LOAD", "*"],
    ["APPLY", expressionOf(random, 2), "AS", "v"],
    ["APPLY", expressionOf(random, 3), "AS", "w"],
    ["FILTER", expressionOf(random, 1)],
    ["SORTBY", "3", "@v", "DESC", "@n"],
    ["GROUPBY", "2", "@v", "@t", "REDUCE", pick(random, REDUCERS), "1", "@v", "REDUCE", "QUANTILE", "2", "@v", "0.5"],
    ["LIMIT", "0", "5"],
  ];
  return steps.filter((_, at) => at === 1 || random.below(2) === 0).flat();
}

function damage(random: SeededRandom, words: string[]): void {
  const at = random.below(words.length);
  const word = words[at] as string;
  const cut = random.below(word.length + 1);
  const noise = pick(random, NOISE);
  words.splice(
    at,
    1,
    ...pick(random, [[], [noise], [noise, word], [word.slice(0, cut) + noise + word.slice(cut + 1)]]),
  );
}

test("any command gives rows of texts or a SearchError", () => {
  const outcomes = { rows: 0, errors: 0 };
  for (let seed = 0; seed < 4_000; seed += 1) {
    const random = new SeededRandom(seed);
    const words = commandOf(random);
    if (seed % 2 === 1) damage(random, words);
    let values: unknown[] = [];
    try {
      values = aggregate(words, HASHES).rows.flatMap((row) => Object.values(row).flat());
      outcomes.rows += 1;
    } catch (error) {
      if (!(error instanceof SearchError)) throw new Error(`seed ${seed}: ${words.join(" ")}`, { cause: error });
      outcomes.errors += 1;
    }
    const isValid = (value: unknown): boolean =>
      value === null || (typeof value === "string" && !/[\u0100-\uffff]|undefined|NaN/.test(value));
    expect(
      values.filter((value) => !isValid(value)),
      `seed ${seed}`,
    ).toEqual([]);
  }
  expect(Math.min(outcomes.rows, outcomes.errors)).toBeGreaterThan(1_000);
});

const LEVELS: Record<string, (one: number, other: number) => number | boolean>[] = [
  { "||": (one, other) => one !== 0 || other !== 0 },
  { "&&": (one, other) => one !== 0 && other !== 0 },
  { "<": (one, other) => one < other, ">=": (one, other) => one >= other, "!=": (one, other) => one !== other },
  { "+": (one, other) => one + other, "-": (one, other) => one - other },
  { "*": (one, other) => one * other },
];

/** Returns a random tree's value, and its text with only the parentheses that a term at `level` needs. */
function treeOf(random: SeededRandom, depth: number, level: number): [text: string, value: number] {
  const digit = random.below(9) - 4;
  if (depth === 0) return [`${digit}`, digit];
  const own = random.below(LEVELS.length);
  const [symbol, compute] = pick(random, Object.entries(LEVELS[own] ?? {}));
  const [left, right] = [treeOf(random, depth - 1, own), treeOf(random, random.below(depth), own + 1)];
  const text = [left[0], symbol, right[0]].join(pick(random, ["", " "]));
  return [own < level ? `(${text})` : text, Number(compute(left[1], right[1]))];
}

test("operators bind by their precedence, and from left to right", () => {
  for (let seed = 0; seed < 1_000; seed += 1) {
    const [text, value] = treeOf(new SeededRandom(seed), 4, 0);
    expect(aggregate(["APPLY", text, "AS", "v"], [{}]).rows, text).toEqual([{ v: `${value}` }]);
  }
});

test("a sort that keeps the first rows agrees with a plain stable sort", () => {
  for (let seed = 0; seed < 40; seed += 1) {
    const random = new SeededRandom(seed);
    const hashes = Array.from({ length: 600 }, (_, at) => ({ n: `${random.below(20)}`, m: `${at}` }));
    const [offset, count] = [random.below(50), random.below(100)];
    const expected = hashes.toSorted((one, other) => Number(other.n) - Number(one.n)).slice(offset, offset + count);
    expect(aggregate(`LOAD 2 n m FILTER 1 SORTBY 2 @n DESC LIMIT ${offset} ${count}`, hashes).rows).toEqual(expected);
  }
});

test("the calendar agrees with that of JavaScript", () => {
  const random = new SeededRandom(1);
  const hashes = Array.from({ length: 3_000 }, () => ({ n: `${Math.floor(random.unit() * 4e10) - 2e10}` }));
  const { rows } = aggregate("APPLY timefmt(@n,'%FT%T.000Z%w') AS text APPLY parsetime(@text,'%FT%T') AS back", hashes);
  const dates = hashes.map(({ n }) => ({ n, date: new Date(1_000 * Number(n)) }));
  expect(rows).toEqual(dates.map(({ n, date }) => ({ n, text: date.toISOString() + date.getUTCDay(), back: n })));
});
