import fc from "fast-check";
import { expect, test } from "vitest";
import { LEVEL_2, LEVEL_2_BITOP_BYTES_MAX, LEVEL_2_VALUE_BYTES_MAX, STRING_BYTES_MAX } from "../../../../base/index.ts";
import { ABORTED } from "../../index.ts";
import { Rows } from "../../testing/rows.ts";
import { fit, readField, writeField } from "./bitfield-value.ts";
import { countOnes, findBit } from "./bitmap-count.ts";

function expectAll(table: readonly (readonly [string, string])[]): Rows {
  const rows = new Rows();
  for (const [line, answer] of table) expect(rows.ask(line), line).toBe(answer);
  return rows;
}

test("SETBIT and GETBIT: a string is padded with zeros, keeps its TTL, and is not rewritten if unchanged", () => {
  const rows = expectAll([
    ["setbit k 7 1", "0"],
    ["pexpire k 50", "1"],
    ["setbit k 17 1", "0"],
    ["pttl k", "50"],
    ["get k", '"\x01\0\x40"'],
    ["setbit k 7 0", "1"],
    ["getbit k 17", "1"],
    ["getbit k 7", "0"],
    ["getbit k 4294967295", "0"],
    ["getbit none 0", "0"],
    ["setbit zero 8 0", "0"],
    ["get zero", '"\0\0"'],
    ["setbit k 4294967296 1", "(error) ERR bit offset is not an integer or out of range"],
    ["getbit k -1", "(error) ERR bit offset is not an integer or out of range"],
    ["setbit k 0 2", "(error) ERR bit is not an integer or out of range"],
  ]);
  const row = rows.rows.get("k");
  rows.ask("setbit k 17 1");
  expect(rows.rows.get("k")).toBe(row);
});

test("BITCOUNT, BITPOS, BITOP", () => {
  expectAll([
    ["set k foobar", "OK"],
    ["bitcount k", "26"],
    ["bitcount k 1 1", "6"],
    ["bitcount k 5 30 BIT", "17"],
    ["bitcount none", "0"],
    ["bitcount none 0 1 x", "(error) ERR syntax error"],
    ["bitcount k 1", "22"],
    ["bitpos k 1", "1"],
    ["bitpos k 1 2 -1 byte", "17"],
    ["set ones \xff\xff", "OK"],
    ["bitpos ones 0", "16"],
    ["bitpos ones 0 0 -1", "-1"],
    ["bitpos none 0", "0"],
    ["bitpos none 1", "-1"],
    ["bitop and d k ones", "6"],
    ["get d", '"fo\0\0\0\0"'],
    ["bitop not d ones", "2"],
    ["get d", '"\0\0"'],
    ["bitop xor d none", "0"],
    ["exists d", "0"],
  ]);
});

test.each<[string, (first: number, others: number[]) => boolean]>([
  ["diff", (first, others) => first === 1 && !others.includes(1)],
  ["diff1", (first, others) => first === 0 && others.includes(1)],
  ["andor", (first, others) => first === 1 && others.includes(1)],
  ["one", (first, others) => others.reduce((sum, bit) => sum + bit, first) === 1],
])("BITOP %s decides each bit by its definition, and needs level 3", (name, isSet) => {
  const strings = fc.array(fc.uint8Array({ maxLength: 40, size: "max" }), { minLength: 2, maxLength: 4 });
  fc.assert(
    fc.property(strings, (sources) => {
      const rows = new Rows();
      for (const [at, bytes] of sources.entries()) rows.run("set", `k${at}`, bytes);
      const expected = new Uint8Array(Math.max(...sources.map(({ length }) => length)));
      for (let bit = 0; bit < expected.length * 8; bit += 1) {
        const [first = 0, ...others] = sources.map((bytes) => ((bytes[bit >> 3] ?? 0) >> (bit & 7)) & 1);
        if (isSet(first, others)) expected[bit >> 3] = (expected[bit >> 3] as number) | (1 << (bit & 7));
      }
      expect(rows.ask(`bitop ${name} d ${sources.map((_, at) => `k${at}`).join(" ")}`)).toBe(String(expected.length));
      expect([...(rows.rows.get("d")?.payload ?? [])]).toEqual([...expected]);
    }),
    { numRuns: 30 },
  );
  const rows = new Rows();
  expect(rows.ask(`bitop ${name} d k`)).toMatch(name === "one" ? /^0$/ : /at least two source keys/);
  rows.level = LEVEL_2;
  expect(rows.ask(`bitop ${name} d k k`)).toBe("(error) ERR syntax error");
});

test("BITFIELD: several operations run atomically, each with its own reply", () => {
  expectAll([
    ["bitfield k set i5 100 7 get u4 0", "[0 0]"],
    ["bitfield k incrby i5 100 1 get u4 0", "[8 0]"],
    ["bitfield k overflow sat incrby i5 100 100 overflow fail incrby i5 100 1", "[15 (nil)]"],
    ["bitfield k set u8 #1 255 get u8 8", "[0 255]"],
    ["bitfield n set i64 0 -9223372036854775808 incrby i64 0 -1", "[0 9223372036854775807]"],
    ["bitfield_ro n get i64 0 get u63 1", "[9223372036854775807 9223372036854775807]"],
    ["bitfield_ro n set u8 0 1", "(error) ERR BITFIELD_RO only supports the GET subcommand"],
    [
      "bitfield n get u64 0",
      "(error) ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.",
    ],
    ["bitfield n set u8 4294967295 1", `(error) ERR string exceeds maximum allowed size (${STRING_BYTES_MAX} bytes)`],
  ]);
});

test("below level 3, BITOP rejects sources so large that they would stall every replica", () => {
  const rows = new Rows();
  rows.level = LEVEL_2;
  rows.run("set", "k", new Uint8Array(LEVEL_2_VALUE_BYTES_MAX));
  const keys = Array.from({ length: LEVEL_2_BITOP_BYTES_MAX / LEVEL_2_VALUE_BYTES_MAX + 1 }, () => "k");
  expect(rows.run("bitop", "or", "d", ...keys)).toMatchObject({
    type: "error",
    text: expect.stringMatching(/^the sources/),
  });
  expect(rows.rows.size).toBe(1);
});

const bytes = fc.uint8Array({ minLength: 1, maxLength: 24 });
const text = (of: Uint8Array): string => Array.from(of, (byte) => byte.toString(2).padStart(8, "0")).join("");

test("counting and finding bits agrees with a naive model, even in an unaligned view", () => {
  fc.assert(
    fc.property(bytes, fc.nat(3), fc.nat(), fc.nat(), fc.constantFrom(0, 1), (given, skipped, one, other, bit) => {
      const buffer = new Uint8Array(given.length + skipped);
      buffer.set(given, skipped);
      const view = buffer.subarray(skipped);
      const ends = [one % (given.length * 8), other % (given.length * 8)];
      const from = Math.min(...ends);
      const to = Math.max(...ends);
      const part = text(given).slice(from, to + 1);
      expect(countOnes(view, from, to)).toBe(part.replaceAll("0", "").length);
      const at = part.indexOf(String(bit));
      expect(findBit(view, bit, from, to)).toBe(at < 0 ? -1 : from + at);
    }),
  );
});

test("processing long strings by word agrees with processing them by byte", () => {
  const long = fc.uint8Array({ minLength: 1, maxLength: 600, size: "max" });
  const filled = fc
    .tuple(fc.constantFrom(0, 0x55, 0xff), fc.nat(600))
    .map(([byte, length]) => new Uint8Array(length + 1).fill(byte));
  const value = fc.oneof(long, filled);
  fc.assert(
    fc.property(value, value, fc.constantFrom("and", "or", "xor"), (one, other, name) => {
      const rows = new Rows();
      rows.run("mset", "a", one, "b", other);
      rows.run("bitop", name, "c", "a", "b");
      const ofBytes = {
        and: (l: number, r: number) => l & r,
        or: (l: number, r: number) => l | r,
        xor: (l: number, r: number) => l ^ r,
      };
      const length = Math.max(one.length, other.length);
      const expected = Uint8Array.from({ length }, (_, at) => ofBytes[name](one[at] ?? 0, other[at] ?? 0));
      expect(rows.rows.get("c")?.payload).toEqual(expected);
      expect(rows.ask("bitcount c")).toBe(String(text(expected).replaceAll("0", "").length));
    }),
  );
});

test("a field that was written is read again, and no other bit has changed", () => {
  const type = fc.record({ signed: fc.boolean(), bits: fc.integer({ min: 1, max: 63 }) });
  fc.assert(
    fc.property(
      bytes,
      type,
      fc.nat(),
      fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }),
      (given, of, at, value) => {
        fc.pre(given.length * 8 >= of.bits);
        const offset = at % (given.length * 8 - of.bits + 1);
        const field = fit(value, of, "wrap") as bigint;
        const written = given.slice();
        writeField(written, offset, of.bits, field);
        expect(readField(written, offset, of)).toBe(field);
        const outside = (all: string): string => all.slice(0, offset) + all.slice(offset + of.bits);
        expect(outside(text(written))).toBe(outside(text(given)));
      },
    ),
  );
});

test("a command that misses a row has no effect", () => {
  for (const line of [
    "setbit gone 1 1",
    "getbit gone 1",
    "bitcount gone",
    "bitpos gone 1",
    "bitop or gone a",
    "bitop or a a gone",
    "bitfield gone set u8 0 1",
    "bitfield_ro gone get u8 0",
  ]) {
    const rows = new Rows();
    rows.ask("set a 1");
    rows.absent.add("gone");
    const [name, ...args] = line.split(" ");
    expect(rows.run(name as string, ...args), line).toBe(ABORTED);
    expect([...rows.rows.keys()], line).toEqual(["a"]);
    expect(rows.ask("get a"), line).toBe('"1"');
  }
});
