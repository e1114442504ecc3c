import { expect, test } from "vitest";
import { SeededRandom } from "../../base/index.ts";
import { scaled } from "../../base/testing/scale.ts";
import { compile, finds, hash, schemaOf } from "../testing/helpers.ts";

const SCHEMA = schemaOf("SCHEMA t TAG INDEXEMPTY");
const matches = (tag: string, value: string): boolean =>
  finds(SCHEMA, compile(SCHEMA, `@t:{${tag}}`, "DIALECT 2").query, hash({ t: value }));

test.each([
  ["AB*", ["ab", "Abc"], ["a", "cab"]],
  ["*ab", ["ab", "aab"], ["abc", "b"]],
  ["*aab*", ["aab", "aaabc"], ["abab"]],
  ['*"a b"*', ["xa by"], ["ab"]],
  [String.raw`*a\*?`, ["xa*?"], ["xab?", "xa*b"]],
  ["w'caf?'", ["café", "CAFE", "caf😀"], ["caf", "cafée"]],
  [String.raw`w'?\'\**'`, ["a'*", "a'*b"], ["a'b"]],
])("the tag %s", (tag, found, others) => {
  expect([...found, ...others].filter((value) => matches(tag, value))).toEqual(found);
});

test("random wildcards match what RegExp matches", () => {
  const random = new SeededRandom(1);
  const pick = (items: readonly string[]): string => items[random.below(items.length)]!;
  const letter = (): string => pick(["a", "a", "b", "é", "€"]);
  const outcomes = new Set<boolean>();
  for (let round = 0; round < scaled(300); round += 1) {
    // Long patterns have states in several words.
    const length = random.below(round % 4 === 0 ? 70 : 6);
    const tokens = Array.from({ length }, () => (random.below(length) < 2 ? "*" : pick([letter(), letter(), "?"])));
    const value = tokens
      .map((token) => (token === "*" ? letter().repeat(random.below(3)) : token === "?" ? letter() : token))
      .map((text) => (random.below(length + 1) === 0 ? pick(["", letter()]) : text))
      .join("");
    const expected = new RegExp(`^${tokens.join("").replaceAll("?", ".").replaceAll("*", ".*")}$`, "u").test(value);
    expect(matches(`w'${tokens.join("")}'`, value), `${tokens.join("")} ${value}`).toBe(expected);
    outcomes.add(expected);
  }
  expect(outcomes.size).toBe(2);
});

test("many stars do not make a match backtrack", () => {
  expect(matches(`w'${"*a".repeat(120)}*b*'`, "a".repeat(32_768))).toBe(false);
});
