/**
 * No Redis with Bloom filters can be installed for the tests, so these expectations are published outputs of real
 * servers. Unless a test names another source, they are replies of Redis 8.10 that the KiviDB project has recorded.
 */

import { describe, expect, test } from "vitest";
import { encodeHeader } from "../../../../bloom/index.ts";
import { chunksOf, loadChunks, numbered, PAGINGS, rowsWith } from "../../testing/filters.ts";

const hex = (text: string): Uint8Array => Uint8Array.from(Buffer.from(text, "hex"));

const DUMPS = [
  {
    name: "the example in Redis' manual",
    parameters: "0.1 10",
    items: "item1",
    chunks: {
      1: "01000000000000000100000005000000020000000800000000000000400000000000000001000000000000009a9999999999a93f4af7d49edef01840050000000a0000000000000000",
      9: "0108008000042000",
    },
  },
  {
    name: "two sub-filters",
    parameters: "0.1 5 expansion 2",
    items: "a b c d e f g h i j k l",
    chunks: {
      1: "0c000000000000000200000005000000020000000800000000000000400000000000000005000000000000009a9999999999a93f4af7d49edef01840050000000500000000000000001000000000000000800000000000000007000000000000009a9999999999993f0bd81f7830b61e40060000000a0000000000000000",
      9: "30c5a08c509a2928",
      25: "85090043064d083070984250c211a5a4",
    },
  },
  {
    name: "a non-scaling filter",
    parameters: "0.01 100 nonscaling",
    items: "hello",
    chunks: {
      1: "0100000000000000010000000d000000020000007800000000000000c00300000000000001000000000000007b14ae47e17a843f88168ac58c2b234007000000640000000000000000",
      121: "000000000000000000000000000000000000000200000020000000000000000000000000000000000000000000000000000000000000000000000000020000002000000000000000000000000000000000000000000000000000000000000000000000000002000000200000000002000000000000000000",
    },
  },
];

describe.each(PAGINGS)("with pages of $stringPageBytes bytes", (paging) => {
  test.each(DUMPS)("$name: the chunks are those of Redis, and load", ({ parameters, items, chunks }) => {
    const expected = Object.entries(chunks).map(([iterator, text]) => [Number(iterator), hex(text)] as const);
    const rows = rowsWith(paging, `bf.reserve k ${parameters}`, ...items.split(" ").map((item) => `bf.add k ${item}`));
    expect(chunksOf(rows, "k")).toEqual(expected);
    loadChunks(rows, "copy", expected);
    expect(rows.ask(`bf.mexists copy ${items} zz`)).toBe(`[${items.replace(/\w+/g, "true")} false]`);
  });

  test("a filter grows to the same sizes", () => {
    const rows = rowsWith(paging, "bf.reserve k 0.001 100 expansion 4", `bf.madd k ${numbered("j", 0, 1_000)}`);
    expect(rows.ask("bf.info k")).toBe(
      "[Capacity 2100 Size 5032 Number of filters 3 Number of items inserted 1000 Expansion rate 4]",
    );
    expect(rows.ask("bf.debug k").slice(2, -2).split('" "')).toEqual([
      "size:1000",
      "bytes:200 bits:1600 hashes:11 hashwidth:64 capacity:100 size:100 ratio:0.0005",
      "bytes:864 bits:6912 hashes:12 hashwidth:64 capacity:400 size:400 ratio:0.00025",
      "bytes:3744 bits:29952 hashes:13 hashwidth:64 capacity:1600 size:500 ratio:0.000125",
    ]);
  });
});

test("a filter has the same false positives, and stops growing at the same item", () => {
  const rows = rowsWith(PAGINGS[0], "bf.reserve k 1e-305 1 expansion 1");
  const add = (items: string): string | undefined =>
    rows
      .ask(`bf.madd k ${items}`)
      .match(/true|false|problem inserting into filter/g)
      ?.map(([letter]) => letter)
      .join("");
  const replies = add(numbered("i", 1, 121));
  expect(replies).toMatch(/^ttttfttttttfttfttttffttftfttttffftttftttftfffffft[tf]{61}ppppppfppf$/);
  expect(rows.ask("bf.card k")).toBe("61");
  expect(add("i1 zz1 i2 zz2 zz3 zz4")).toBe("fpfpff");
});

test("a filter with sizes that are powers of two has the first false positive that an old tutorial reports", () => {
  const sizes = { offset: 0, bytes: 128, bits: 1_024, exponent: 10, hashes: 7, capacity: 106 };
  const subFilters = [{ ...sizes, errorRate: 0.01, bitsPerItem: 9.585, items: 0 }];
  const rows = rowsWith(PAGINGS[0]);
  loadChunks(rows, "k", [[1, encodeHeader({ options: 4, expansion: 2, subFilters })]]);
  // The tutorial adds user0, user1 and so on to a default filter, which seems to have the next item after user214.
  expect(rows.ask(`bf.madd k ${numbered("user", 0, 216)}`)).toBe(`[${"true ".repeat(215)}false]`);
});

const FULL = "(error) ERR non scaling filter is full";
const NOT_FOUND = "(error) ERR not found";
const WRONG_TYPE = "(error) WRONGTYPE Operation against a key holding the wrong kind of value";

test.each([
  ["bf.reserve k 0.01 1000", "(error) ERR item exists"],
  ["bf.reserve new 1 100", "(error) ERR error rate must be in the range (0.000000, 1.000000)"],
  ["bf.reserve new abc 100", "(error) ERR bad error rate"],
  ["bf.reserve new 0.01 0", "(error) ERR capacity must be in the range [1, 1073741824]"],
  ["bf.reserve new 0.01 1.5", "(error) ERR bad capacity"],
  ["bf.reserve new 0.01 100 expansion 0", "OK"],
  ["bf.reserve new 0.01 100 expansion -1", "(error) ERR expansion must be in the range [0, 32768]"],
  ["bf.reserve new 0.01 100 expansion", "(error) ERR no expansion"],
  ["bf.reserve new 0.01 100 nonscaling expansion 2", "(error) Nonscaling filters cannot expand"],
  ["bf.insert new nonscaling expansion 2 items a", "[true]"],
  ["bf.insert new nocreate items a", NOT_FOUND],
  ["bf.insert new capacity items a", "(error) Bad capacity"],
  ["bf.insert new error 2 items a", "(error) Bad error rate"],
  ["bf.insert k foo items a", "(error) Unknown argument received"],
  ["bf.insert new capacity 2 nonscaling items a b c a d b", `[true true ${FULL}]`],
  ["bf.madd full a x b y c", `[false ${FULL}]`],
  ["bf.add full x", FULL],
  ["bf.add text a", WRONG_TYPE],
  ["bf.exists text a", "false"],
  ["bf.mexists new a b", "[false false]"],
  ["bf.card new", "0"],
  ["bf.card text", WRONG_TYPE],
  ["bf.info k", "[Capacity 100 Size 240 Number of filters 1 Number of items inserted 1 Expansion rate 2]"],
  ["bf.info full expansion", "[(nil)]"],
  ["bf.info k error", "(error) Invalid information value"],
  ["bf.info k capacity size", "(error) ERR wrong number of arguments for 'bf.info' command"],
  ["bf.info new", NOT_FOUND],
  ["bf.scandump k -1", '[0 ""]'],
  ["bf.scandump k 9223372036854775807", '[0 ""]'],
  ["bf.scandump k abc", "(error) Second argument must be numeric"],
  ["bf.loadchunk new 2 garbage", NOT_FOUND],
  ["bf.loadchunk k 2 garbage", "(error) ERR received bad data"],
  ["bf.loadchunk k 9223372036854775807 x", "(error) ERR invalid offset - no link found"],
  ["type k", "MBbloom--"],
])("%s", (line, reply) => {
  const rows = rowsWith(PAGINGS[0], "bf.add k x", "set text v", "bf.insert full capacity 3 nonscaling items a b c");
  expect(rows.ask(line)).toBe(reply);
});
