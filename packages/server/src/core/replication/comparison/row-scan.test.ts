import fc from "fast-check";
import { expect, test } from "vitest";
import { ByteWriter, compareBytes, crc32, latin1, latin1Bytes, replicaId } from "../../base/index.ts";
import type { RawRow } from "../../storage/store/index.ts";
import type { RangeDigest } from "../messages/index.ts";
import { END_POSITION, FIRST_POSITION, hashOf } from "./row-hash.ts";
import { type ReadRows, scanRange } from "./row-scan.ts";
import { Tally } from "./tally.ts";

function checksumOf(text: string): string {
  const out = new ByteWriter(4);
  out.u32(crc32(latin1Bytes(text)));
  return latin1(out.view());
}

const raw = (key: string, value: string): RawRow => ({
  key: latin1Bytes(key),
  value: latin1Bytes(value + checksumOf(key + value)),
  isValid: true,
});
const primary = (key: string, value = "v"): RawRow => raw(`\0\0\x01${key}`, value);
const system = (name: string, value: string): RawRow => raw(`\xff\xff\x40${name}`, value);

/** Hashes a range of three small rows. The rows are in database 2, and a read returns up to `rowsMax`. */
function digestOf(rows: readonly RawRow[], from = FIRST_POSITION, rowsMax = 2): RangeDigest {
  const read: ReadRows = function* (database, start) {
    yield;
    const left = rows
      .filter(({ key }) => database === 2 && compareBytes(key, start) >= 0)
      .sort((a, b) => compareBytes(a.key, b.key));
    return { rows: left.slice(0, rowsMax), complete: left.length <= rowsMax, corruption: undefined };
  };
  const task = scanRange(read, { from, to: undefined, bytesMax: 3 * 1024 });
  for (;;) {
    const step = task.next();
    if (step.done === true) return step.value;
  }
}

const tallyOf = (...digests: readonly RangeDigest[]): Tally =>
  new Tally(
    digests.map((_, at) => replicaId(at + 1)),
    new Map(digests.map((digest, at) => [replicaId(at + 1), digest])),
  );

/** Returns the number of compared rows, or undefined at a mismatch. */
function check(one: readonly RawRow[], other: readonly RawRow[]): number | undefined {
  let rows = 0;
  for (let from = FIRST_POSITION; from !== END_POSITION; ) {
    const tally = tallyOf(digestOf(one, from, 1), digestOf(other, from, 5));
    if (tally.isMismatch) return undefined;
    expect(tally.end > from).toBe(true);
    [from, rows] = [tally.end, rows + tally.rows];
  }
  return rows;
}

test("the ranges cover each row once, and any changed or missing row is found", () => {
  const key = fc
    .tuple(fc.constantFrom(0, 252, 300), fc.string({ maxLength: 3 }))
    .map(([shared, rest]) => "k".repeat(shared) + rest);
  fc.assert(
    fc.property(fc.uniqueArray(key, { minLength: 1, maxLength: 20, size: "max" }), fc.nat(), (keys, pick) => {
      const rows = keys.map((one) => primary(one));
      const at = pick % rows.length;
      expect(check(rows, rows)).toBe(rows.length);
      expect(check(rows, rows.toSpliced(at, 1))).toBeUndefined();
      expect(check(rows, rows.with(at, primary(keys[at] as string, "w")))).toBeUndefined();
    }),
  );
});

test("what may differ between equal replicas changes neither a hash nor the end of a range", () => {
  const header = "h".repeat(37);
  const shared = [primary("a"), primary("b"), system("level", "4"), system("values", "1")];
  const one = [...shared, system("session:1", `${header}short`), system("count:3", "\0\0\0\0"), system("forced", "1")];
  expect(check(one, [...shared, system("session:1", header + "long".repeat(999))])).toBe(5);
  expect(check(one, [...shared, system("session:1", "x".repeat(37))])).toBeUndefined();
  expect(check(shared, [...shared, system("count:3", "\x01\0\0\0")])).toBeUndefined();
});

test("values that end with their own CRC have different hashes", () => {
  const [one, other] = ["25", "26"].map((text) => primary("k", text + checksumOf(text))) as [RawRow, RawRow];
  expect(one.value.slice(-4)).toEqual(other.value.slice(-4));
  expect(hashOf(0, one)).not.toBe(hashOf(0, other));
});

test("corrupt replicas are no majority, even if their rows are equal", () => {
  const [intact, corrupt] = [digestOf([primary("a")]), digestOf([{ ...primary("a"), isValid: false }])];
  expect(tallyOf(corrupt, corrupt, intact).majority()).toBeUndefined();
  expect(tallyOf(intact, corrupt, intact).suspects()).toEqual([2]);
  expect(tallyOf(corrupt).isMismatch).toBe(true);
});

test("the hash of level 4 does not change", () => {
  expect(digestOf([primary("sum", "25"), system("level", "4")]).hash).toMatchInlineSnapshot(`3963626781385642`);
});
