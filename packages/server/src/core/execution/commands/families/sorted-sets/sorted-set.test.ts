import fc from "fast-check";
import { expect, test } from "vitest";
import { LEVEL_2, LEVEL_3, type Level } from "../../../../base/index.ts";
import { sequenceOf } from "../../testing/random-commands.ts";
import { member } from "../../testing/random-values.ts";
import { Rows } from "../../testing/rows.ts";

/**
 * Tests what the comparison with Redis cannot: results that Redis leaves unspecified, costs, and the released rules of
 * format level 2.
 */

function rowsAt(level: Level, ...lines: readonly string[]): Rows {
  const rows = new Rows();
  rows.level = level;
  for (const line of lines) rows.ask(line);
  return rows;
}

// The last column is what release 0.2.0 answers.
test.each([
  ["zremrangebylex z [d +", "0", "1"],
  ["zlexcount z [d +", "0", "1"],
  ["zlexcount z - [d", "2", "1"],
  ["zrangebylex z [d +", "[]", '["cy"]'],
  ["zrevrangebylex z + [d", "[]", '["cy"]'],
  ["zrange z [c [d bylex", '["cy"]', "[]"],
  ["zrangestore {z}to z [d + bylex", "0", "1"],
])("with two scores %s gives %s, at level 2 %s", (line, current, level2) => {
  expect(rowsAt(LEVEL_3, "zadd z 20 bob 30 cy").ask(line)).toBe(current);
  expect(rowsAt(LEVEL_2, "zadd z 20 bob 30 cy").ask(line)).toBe(level2);
});

test("ZUNION adds scores from the smallest set to the largest, at level 2 in the order of the keys", () => {
  const sets = ["zadd {z}a 0.1 m 0 x 0 y", "zadd {z}b 0.2 m 0 x", "zadd {z}c 0.3 m", "zunionstore z 3 {z}a {z}b {z}c"];
  expect(rowsAt(LEVEL_3, ...sets).ask("zscore z m")).toBe('"0.6"');
  expect(rowsAt(LEVEL_2, ...sets).ask("zscore z m")).toBe('"0.6000000000000001"');
});

const bound = fc.oneof(
  { weight: 4, arbitrary: fc.tuple(fc.constantFrom("[", "("), member).map((parts) => parts.join("")) },
  fc.constantFrom("-", "+", "["),
);
const isAbove = (name: string, min: string): boolean =>
  min === "-" || (min !== "+" && (min[0] === "[" ? name >= min.slice(1) : name > min.slice(1)));
const isBelow = (name: string, max: string): boolean =>
  max === "+" || (max !== "-" && (max[0] === "[" ? name <= max.slice(1) : name < max.slice(1)));
const listed = (names: readonly string[]): string => `[${names.map((name) => `"${name}"`).join(" ")}]`;

test.each([
  ["one page", 8],
  ["many pages", 500],
])("a lexicographical range has exactly the members between its bounds, whatever their scores: %s", (_size, most) => {
  const members = sequenceOf(fc.tuple(member, fc.integer({ min: -2, max: 2 })), most);
  const limits = fc.tuple(fc.nat(4), fc.integer({ min: -1, max: 4 }));
  fc.assert(
    fc.property(members, bound, bound, limits, (given, min, max, [offset, limit]) => {
      const rows = rowsAt(LEVEL_3, `zadd z ${given.map(([name, score]) => `${score} ${name}`).join(" ")}`);
      const all = [...new Map(given)].sort((a, b) => a[1] - b[1] || (a[0] < b[0] ? -1 : 1)).map(([name]) => name);
      const inside = all.filter((name) => isAbove(name, min) && isBelow(name, max));
      const page = (names: readonly string[]): string =>
        listed(names.slice(offset, limit < 0 ? undefined : offset + limit));

      expect(rows.ask(`zrangebylex z ${min} ${max}`)).toBe(listed(inside));
      expect(rows.ask(`zrange z ${min} ${max} bylex limit ${offset} ${limit}`)).toBe(page(inside));
      expect(rows.ask(`zrevrangebylex z ${max} ${min} limit ${offset} ${limit}`)).toBe(page([...inside].reverse()));
      expect(rows.ask(`zlexcount z ${min} ${max}`)).toBe(String(inside.length));
      rows.ask(`zrangestore {z}to z ${max} ${min} bylex rev`);
      expect(rows.ask("zrange {z}to 0 -1")).toBe(listed(inside));

      expect(rows.ask(`zremrangebylex z ${min} ${max}`)).toBe(String(inside.length));
      expect(rows.ask("zrange z 0 -1")).toBe(listed(all.filter((name) => !inside.includes(name))));
      expect(all.filter((name) => rows.ask(`zscore z ${name}`) === "(nil)")).toEqual(inside);
      rows.ask("del z {z}to");
      expect(rows.pages.pages.size).toBe(0);
    }),
  );
});

test("lexicographical ranges read few pages of a large set if all scores are equal, or no bound is a member", () => {
  const rows = rowsAt(LEVEL_3);
  rows.run("zadd", "z", ...Array.from({ length: 20_000 }, (_, at) => ["0", `member-${at}`]).flat());
  const values = rows.pages;
  const read = values.page.bind(values);
  let pages = 0;
  values.page = (slot, value, page) => {
    pages += 1;
    return read(slot, value, page);
  };
  const pagesOf = (line: string): number => {
    pages = 0;
    expect(rows.ask(line)).not.toMatch(/error/);
    return pages;
  };
  const lines = [
    "zlexcount z [member-2 [member-8",
    "zrangebylex z [member-9 + limit 0 3",
    "zremrangebylex z [member-777 [member-777",
  ];
  for (const line of lines) expect(pagesOf(line), line).toBeLessThan(30);
  rows.ask("zadd z 1 other");
  for (const line of ["zlexcount z - +", "zrangebylex z - + limit 15000 3", "zrangebylex z [a + limit 0 3"])
    expect(pagesOf(line), line).toBeLessThan(30);
  expect(pagesOf("zlexcount z [member-2 [member-8")).toBeGreaterThan(100);
});
