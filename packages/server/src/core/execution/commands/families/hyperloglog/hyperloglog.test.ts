import fc from "fast-check";
import { expect, test } from "vitest";
import { Entries, Replica } from "../../../state-machine/testing/replica.ts";
import { Rows, shown } from "../../testing/rows.ts";
import type { Reply } from "../../types.ts";

const OUTDATED = "\0\0\0\0\0\0\0\x80";
const sparse = (runs: string, cache = OUTDATED): string => `HYLL\x01\0\0\0${cache}${runs}`;
const CORRUPT = "(error) INVALIDOBJ Corrupted HLL object detected";

function holding(value: string): Rows {
  const rows = new Rows();
  rows.run("set", "h", value);
  return rows;
}

test("a cardinality that Redis has cached is used until the HyperLogLog changes", () => {
  const rows = holding(sparse("q\xa6\x84NW", "\x07\0\0\0\0\0\0\0"));
  expect(["pfcount h", "pfadd h a", "pfcount h", "pfadd h b", "pfcount h"].map((line) => rows.ask(line))).toEqual([
    "7",
    "0",
    "7",
    "1",
    "2",
  ]);
});

test.each([
  ["too few registers", "\x7f\xfe"],
  ["too many registers", "\x7f\xff\x80"],
  ["half a run", "\x7f"],
  ["more bytes than registers", "\0".repeat(40_000)],
])("a sparse HyperLogLog with %s is refused and stays as it is", (_, runs) => {
  const rows = holding(sparse(runs));
  for (const line of ["pfcount h", "pfadd h a", "pfmerge h", "pfmerge other h"]) expect(rows.ask(line)).toBe(CORRUPT);
  expect(rows.ask("mget h other")).toBe(`["${sparse(runs)}" (nil)]`);
});

test("a dense HyperLogLog has the same bytes whether it is edited in place, or copied in a transaction", () => {
  const replica = new Replica(1 << 30);
  const entries = new Entries().raise();
  const cached = `HYLL\0\0\0\0\x07${"\0".repeat(7)}`.padEnd(12_304, "\0");
  for (const key of ["edited", "copied"]) entries.addWords("set", key, cached);
  for (let round = 0; round < 5; round += 1) {
    const elements = Array.from({ length: 300 }, (_, at) => at + 200 * round).join(" ");
    entries.add(`pfadd edited ${elements}`, `exec pfadd copied ${elements}`);
    replica.apply(entries);
    expect(replica.read("get edited")).toBe(replica.read("get copied"));
    expect(Number(replica.read("pfcount edited")) / (300 + 200 * round)).toBeCloseTo(1, 1);
  }
  replica.expectRepliesToStay();
});

test.each([
  [9, 143_376],
  [10, 45_072],
])("at level %i, counting a dense HyperLogLog is charged %i bytes", (level, bytes) => {
  const rows = holding(`HYLL\0\0\0\0${OUTDATED}`.padEnd(12_304, "\0"));
  rows.level = level;
  let charged = 0;
  rows.charge = (work = 0) => (charged += work) > 0;
  expect([rows.ask("pfcount h"), charged]).toEqual(["0", bytes]);
});

test("any dense registers have an estimate, and can be merged", () => {
  fc.assert(
    fc.property(fc.uint8Array({ minLength: 1, maxLength: 3 }), (pattern) => {
      const rows = holding(`HYLL\0\0\0\0${OUTDATED}`.padEnd(12_304, String.fromCharCode(...pattern)));
      expect(rows.ask("pfmerge copy h")).toBe("OK");
      expect(shown(rows.run("pfcount", "copy") as Reply)).toMatch(/^\d+$/);
      expect(rows.ask("get copy")).toBe(rows.ask("get h"));
    }),
    { numRuns: 20 },
  );
});
