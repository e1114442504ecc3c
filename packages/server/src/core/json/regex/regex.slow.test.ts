import { expect, test } from "vitest";
import { SeededRandom, utf8Bytes } from "../../base/index.ts";
import { scaled } from "../../base/testing/scale.ts";
import { JsonError } from "../index.ts";
import { includes, nextCaseOf, PERL_CLASSES } from "./character-class.ts";
import { PATTERN_BYTES_MAX, Regex } from "./regex.ts";

const free = (): void => undefined;
const matches = (pattern: string, subject: string, charge: (work: number) => void = free): boolean =>
  new Regex(utf8Bytes(pattern), charge).test(utf8Bytes(subject), charge);

test.each([
  ["foo", "barefoots", "fo"],
  ["(?i)al", "ALLOY", "carbon"],
  ["a(?i:b)c", "aBc", "aBC"],
  ["((?i)a|b)c", "Bc", "BC"],
  ["(?i)a(?-i)b", "Ab", "AB"],
  ["(?i)^σé[а-я]$", "ςÉЖ", "ςEЖ"],
  ["(?i)[^k]", "x", "kK\u212a"],
  ["^\\w+\\s\\d$", "café\u00a0٣", "ca-fé 3"],
  ["\\<é\\>", "a é", "aé"],
  ["(?m)\\Aa\\z", "a", "a\na"],
  ["^.$", "😀", "\n"],
  ["^[]a-]+$", "]-a", "b"],
  ["^[[:upper:][:digit:]]+$", "AZ09", "É"],
  ["^\\x41\\u00e9\\x{1F600}\\t\\.$", "Aé😀\t.", "Aé😀\tx"],
  ["(?P<one>a)(?<two>b)", "ab", "a"],
])("%s matches %j but not %j", (pattern, matching, other) => {
  expect([matches(pattern, matching), matches(pattern, other)]).toEqual([true, false]);
});

test.each([
  ["a)", "offset 1: no group"],
  ["(a", "offset 2: expected ')'"],
  ["[a", "offset 2: the pattern ends"],
  ["a|*", "offset 2: there is nothing to repeat"],
  ["a{2,1}", "offset 1: the minimum"],
  ["[z-a]", "offset 1: the range"],
  ["[a&&b]", "offset 2: nested classes"],
  ["(?=a)", "offset 1: lookahead"],
  ["(?x)a", "offset 2: expected ':'"],
  ["(a)\\1", "offset 3: the escape \\1"],
  ["\\pL", "offset 0: the escape \\p"],
  ["\\x{110000}", "offset 2: expected the hexadecimal"],
  ["(".repeat(33), "offset 33: more than 32 levels"],
  ["(((){999}){999}){999}", "more than 10000 parts"],
  [`a{0,${"9".repeat(400)}}`, "more than 10000 parts"],
  ["a".repeat(PATTERN_BYTES_MAX + 1), "the limit is 4096"],
])("invalid pattern %# is refused", (pattern, message) => {
  expect(() => matches(pattern, "")).toThrow(message);
});

test("a pattern that makes backtracking exponential is charged in proportion to the subject", () => {
  const workFor = (length: number): number => {
    let work = 0;
    expect(matches("^(a|a*)*(a+)+$", `${"a".repeat(length)}!`, (more) => (work += more))).toBe(false);
    return work;
  };
  expect(workFor(20_000) / workFor(10_000)).toBeCloseTo(2, 1);
});

test("random patterns match what RegExp matches", () => {
  const random = new SeededRandom(1);
  const pick = (words: string): string => words.split(" ")[random.below(words.split(" ").length)]!;
  const some = (max: number, draw: () => string): string[] => Array.from({ length: random.below(max + 1) }, draw);
  const term = (depth: number): string => {
    if (random.below(5) === 0) return pick("^ $ \\b \\B");
    const isGroup = depth > 0 && random.below(4) === 0;
    const atom = isGroup
      ? `(${some(3, () => sequence(depth - 1)).join("|")})`
      : pick("a b A € . \\n \\d \\W \\s [ab] [^a] [b-ca-z] [^\\d€] [\\S\\n]");
    return atom + (random.below(2) === 0 ? "" : pick("* + ? *? {2} {0} {1,3} {2,}"));
  };
  const sequence = (depth: number): string => some(4, () => term(depth)).join("");
  for (let round = 0; round < scaled(2_000); round += 1) {
    const [flags, pattern] = [pick("u iu mu su imsu"), round % 2 === 0 ? sequence(2) : `^${sequence(2)}$`];
    const [own, reference] = [new Regex(utf8Bytes(`(?${flags})${pattern}`), free), new RegExp(pattern, flags)];
    const subjects = some(12, () => some(5, () => pick("a a b A B z 1 € \n")).join(""));
    const wrong = subjects.filter((subject) => own.test(utf8Bytes(subject), free) !== reference.test(subject));
    expect(wrong, String(reference)).toEqual([]);
  }
});

test("random text is compiled or refused with a JsonError", () => {
  const random = new SeededRandom(2);
  const tokens = [...Array.from("()[]{}|*+?^$.\\-:,<>aixuwP19é😀"), "(?", "[:", ":]", "alpha", "{9}"];
  for (let round = 0; round < scaled(5_000); round += 1) {
    const pattern = Array.from({ length: random.below(9) }, () => tokens[random.below(tokens.length)]).join("");
    try {
      matches(pattern, "aé1");
    } catch (error) {
      expect(error, pattern).toBeInstanceOf(JsonError);
    }
  }
});

test.runIf(process.versions["unicode"] === "17.0")("the tables are those of Unicode 17.0", () => {
  const properties = { d: /\p{Nd}/u, s: /\p{White_Space}/u, w: /[\p{Alphabetic}\p{M}\p{Nd}\p{Pc}\p{Join_Control}]/u };
  const all = Array.from({ length: 0x11_0000 }, (_, codePoint) => String.fromCodePoint(codePoint));
  for (const [letter, property] of Object.entries(properties)) {
    const set = PERL_CLASSES.get(letter)!;
    expect(all.filter((character, codePoint) => includes(set, codePoint) !== property.test(character))).toEqual([]);
  }
  const cased = all.filter((character) => /[\p{CWCM}\p{CWCF}]/u.test(character)).join("");
  for (const character of cased) {
    const cycle = cased.match(new RegExp(character, "giu"))!;
    expect(all[nextCaseOf(character.codePointAt(0)!)]).toBe(cycle[(cycle.indexOf(character) + 1) % cycle.length]);
  }
});
