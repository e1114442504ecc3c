import fc from "fast-check";
import { expect, test, vi } from "vitest";
import { PAGING } from "../../../../base/index.ts";
import { scaled } from "../../../../base/testing/scale.ts";
import { DEFAULT_PARAMETERS, encodeHeader, newFilter } from "../../../../bloom/index.ts";
import { kernel } from "../../machinery/kernel/kernel.ts";
import { chunksOf, loadChunks, numbered, PAGINGS, rowsWith } from "../../testing/filters.ts";
import { bloomFilters } from "../../testing/random-filters.ts";
import { type Rows, shown } from "../../testing/rows.ts";
import { ABORTED, OK, type Reply } from "../../types.ts";
import { ItemHash } from "./item-hash.ts";

const found = (rows: Rows, items: string): number => rows.ask(`bf.mexists k ${items}`).split("true").length - 1;

test("the bits of an item are those that 64-bit arithmetic gives", () => {
  const hash = new ItemHash();
  fc.assert(
    fc.property(fc.uint8Array(), fc.nat(1_074), fc.integer({ min: 1, max: 2 ** 32 }), (item, index, bits) => {
      const a = kernel().murmurHash64(item, 0xc6a4a7935bd1e995n).getBigUint64(0, true);
      hash.set(item);
      const expected =
        BigInt.asUintN(64, a + BigInt(index) * kernel().murmurHash64(item, a).getBigUint64(0, true)) % BigInt(bits);
      expect(hash.bitAt(index, bits)).toBe(Number(expected));
    }),
    { numRuns: scaled(1_000) },
  );
});

test.each([
  ["0.01 15000 nonscaling", 0.01],
  ["0.1 15000", 0.05],
  // Four sub-filters are full.
  ["0.02 1000", 0.01875],
])("after BF.RESERVE k %s and 15,000 items, none is missing and the false-positive rate is %f", (parameters, rate) => {
  const items = numbered("item:", 0, 15_000);
  const rows = rowsWith(PAGING, `bf.reserve k ${parameters}`, `bf.madd k ${items}`);
  expect(found(rows, items)).toBe(15_000);
  const expected = rate * 40_000;
  // The bound is three standard deviations.
  expect(Math.abs(found(rows, numbered("other:", 0, 40_000)) - expected)).toBeLessThan(3 * Math.sqrt(expected));
});

test("random commands lose no item, and give the same replies with and without pages", () => {
  fc.assert(
    fc.property(fc.array(bloomFilters, { maxLength: 60, size: "max" }), (commands) => {
      const [rows, paged] = [rowsWith(PAGINGS[0]), rowsWith(PAGINGS[1])];
      const added = new Map<string, string[]>();
      for (const command of commands) {
        const [name = "", key = "", ...items] = command;
        const reply = rows.ask(command.join(" "));
        expect(paged.ask(command.join(" "))).toBe(reply);
        if (name === "del") added.delete(key);
        if (name.endsWith("add") && !reply.includes("error")) added.set(key, [...(added.get(key) ?? []), ...items]);
      }
      for (const [key, items] of added) {
        loadChunks(paged, `${key}copy`, chunksOf(rows, key));
        expect(paged.ask(`bf.mexists ${key}copy ${items.join(" ")}`)).toBe(`[${items.map(() => "true").join(" ")}]`);
      }
    }),
    { numRuns: scaled(20) },
  );
});

test("a filter of 400 MB stores and reads only the pages of its items and of its trailer", () => {
  const rows = rowsWith(PAGING, "bf.reserve k 0.01 300000000");
  expect(rows.pages.pages.size).toBe(2);
  rows.ask(`bf.madd k ${numbered("", 0, 100)}`);
  const read = vi.spyOn(rows.pages, "page");
  expect(rows.ask("bf.exists k 7")).toBe("true");
  // Each of the 8 bits and the trailer need a page and its map.
  expect(read.mock.calls.length).toBeLessThanOrEqual(2 * 9);
});

test.each(["bf.madd", "bf.mexists"])("%s asks for all missing pages of all sub-filters in one run", (name) => {
  const rows = rowsWith(PAGINGS[1], `bf.madd k ${numbered("", 0, 1_000)}`);
  const { pages } = rows;
  const read = vi.spyOn(pages, "page");
  const fetchRequested = (): void => {
    for (const [, id, page] of read.mock.calls) pages.absent.delete(`${id}:${page}`);
  };
  rows.ask("bf.card k");
  for (const page of pages.pages.keys()) pages.absent.add(page);
  fetchRequested();
  expect(rows.run(name, "k", "1", "new", "999")).toBe(ABORTED);
  fetchRequested();
  expect(pages.absent.size).toBeGreaterThan(50);
  expect(rows.ask(`${name} k 1 new 999`)).toBe(name === "bf.madd" ? "[false true false]" : "[true false true]");
});

test("missing pages count against the limit on work", () => {
  const items = numbered("", 0, 100);
  const rows = rowsWith(PAGING, "bf.reserve k 0.01 1000000", `bf.madd k ${items}`);
  const read = vi.spyOn(rows.pages, "page");
  rows.ask("bf.card k");
  for (const page of rows.pages.pages.keys()) rows.pages.absent.add(page);
  for (const [, id, page] of read.mock.calls) rows.pages.absent.delete(`${id}:${page}`);
  read.mockClear();
  let workLeft = 20 * PAGING.stringPageBytes;
  rows.charge = (bytes: number = 0) => {
    workLeft -= bytes;
    return workLeft >= 0;
  };
  expect(rows.run("bf.mexists", "k", ...items.split(" "))).toBe(ABORTED);
  expect(read.mock.calls.length).toBeLessThanOrEqual(22);
});

test.each(PAGINGS)("a write keeps the TTL, and an item that is not new is no write", (paging) => {
  const rows = rowsWith(paging, "bf.reserve k 0.01 1 expansion 30000", "pexpire k 500", "bf.madd k a b");
  expect(rows.ask("pttl k")).toBe("500");
  rows.version += 1;
  rows.ask("bf.madd k a b");
  expect([...rows.rows.values()].map(({ version }) => version)).toEqual([rows.version - 1]);
});

test("a filter is neither created nor grown beyond the limit on its size", () => {
  const rows = rowsWith(PAGING, "bf.reserve k 1e-9 3000 expansion 32768", `bf.madd k ${numbered("", 0, 3_000)}`);
  expect(rows.ask("bf.reserve huge 0.01 1000000000")).toMatch(/could not create filter: .* the limit is 536805376/);
  expect(rows.ask("bf.madd k new 1")).toMatch(/problem inserting into filter: .* the limit is 536805376.* false]$/);
  expect([rows.ask("bf.card k"), rows.ask("exists huge")]).toEqual(["3000", "0"]);
});

test("a chunk cannot overwrite the trailer", () => {
  const rows = rowsWith(PAGING, "bf.reserve k 0.1 10");
  expect(rows.ask("bf.loadchunk k 10 ab")).toContain("beyond the end of its sub-filter");
  expect(rows.ask("bf.loadchunk k 11 ab")).toContain("invalid offset");
});

test("a header with any changes is refused, or gives a filter that works", () => {
  const changes = fc.array(fc.tuple(fc.nat(72), fc.nat(255)), { minLength: 1, maxLength: 2 });
  const rows = rowsWith(PAGING);
  fc.assert(
    fc.property(changes, (bytes) => {
      const header = encodeHeader(newFilter({ ...DEFAULT_PARAMETERS, capacity: 1 }));
      for (const [at, byte] of bytes) header[at] = byte;
      const reply = rows.run("bf.loadchunk", "k", "1", header) as Reply;
      if (reply === OK) expect(`${rows.ask("bf.madd k a b c").slice(0, 5)} ${found(rows, "a")}`).toBe("[true 1");
      else expect(shown(reply)).toContain("ERR received bad data: the Bloom filter");
      expect(rows.ask("del k")).toBe(reply === OK ? "1" : "0");
    }),
    { numRuns: scaled(1_000) },
  );
});
