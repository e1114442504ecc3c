import fc from "fast-check";
import { expect, test } from "vitest";
import { LEVEL_3, latin1 } from "../../../../base/index.ts";
import { scaled } from "../../../../base/testing/scale.ts";
import {
  fromHex,
  jsonModule,
  REDIS_DOCUMENT,
  REDIS_FILTER,
  stringItem,
} from "../../../../rdb/testing/module-payloads.ts";
import { bytesFrom, mutated, withTrailer } from "../../../../rdb/testing/payloads.ts";
import { ABORTED, type Reply } from "../../index.ts";
import { Rows, shown } from "../../testing/rows.ts";

const json = (...args: Parameters<typeof jsonModule>): Uint8Array => withTrailer(bytesFrom(7, jsonModule(...args)));
const cbor = (hex: string): Uint8Array => json(4, stringItem(fromHex(hex)));
const bodyOf = (payload: Uint8Array): Uint8Array => payload.subarray(0, -10);
const dump = (rows: Rows): Uint8Array => (rows.run("dump", "k") as Reply & { type: "bulk" }).bytes;
const restore = (rows: Rows, payload: Uint8Array, ttl = "0", ...options: readonly string[]): string =>
  shown(rows.run("restore", "k", ttl, payload, ...options) as Reply);

const NODES =
  "0220 0201 0240 80 0501 61 024040 0206 0201 0210 05c001 0210 050130 0208 0281ffffffffffffffff 0204 04000000000000f03f 0202 05010a";

const DOCUMENTS: readonly (readonly [text: string, payload: Uint8Array])[] = [
  ['{"a":1,"b":[1,2]}', REDIS_DOCUMENT],
  ['{"a":[null,true,false,-1,1.0,"\\n"]}', json(0, fromHex(NODES))],
  ["[1]", json(2, stringItem("[1]"), 2, 0)],
  ["[2]", json(2, stringItem("[2]"), 2, 1, stringItem("key"), stringItem("index"))],
  ['{"b":100.0,"1":"A"}', json(3, stringItem('{ "b":0, "1":"\\u0041", "b":1E2 }'))],
  ["7", json(3, stringItem("7"))],
  // The scalars are among the examples of RFC 8949.
  ["[24,1000,1000000,18446744073709551615,-1000]", cbor("85 1818 1903e8 1a000f4240 1bffffffffffffffff 3903e7")],
  ["[-0.0,65504.0,5.960464477539063e-8,100000.0,1.1]", cbor("85 f98000 f97bff f90001 fa47c35000 fb3ff199999999999a")],
  ['[false,true,null,"\\"\\\\","\xc3\xbc",{},[]]', cbor("87 f4 f5 f6 62225c 62c3bc a0 80")],
  [
    "[[254],[65534],[4294967294],[18446744073709551614]]",
    cbor("84 d84041fe d84542feff d84644feffffff d84748feffffffffffffff"),
  ],
  ["[[-2],[-2],[-2],[-2]]", cbor("84 d84841fe d84d42feff d84e44feffffff d84f48feffffffffffffff")],
  [
    "[[1.5,-4.0],[0.10000000149011612],[1.1],[-2.5]]",
    cbor("84 d85444003e00c4 d85544cdcccc3d d856489a9999999999f13f da000100004220c0"),
  ],
];

test.each(DOCUMENTS)("%s is restored, and dumped as canonical text in version 3", (text, payload) => {
  const rows = new Rows();
  expect(restore(rows, payload)).toBe("OK");
  expect(latin1(bodyOf(dump(rows)))).toBe(latin1(bodyOf(json(3, stringItem(text)))));
});

test("a filter of Redis is dumped as Redis dumps it", () => {
  const rows = new Rows();
  expect(restore(rows, REDIS_FILTER)).toBe("OK");
  expect(bodyOf(dump(rows))).toEqual(bodyOf(REDIS_FILTER));
});

test.each([2, 3])("a filter of version %d gets the expansion rate 2", (version) => {
  const [rows, body, versionAt, expansionAt] = [new Rows(), bodyOf(REDIS_FILTER), 9, 17];
  const start = body.with(versionAt, version).subarray(0, expansionAt - 1);
  expect(restore(rows, withTrailer(bytesFrom(start, body.subarray(expansionAt + 1))))).toBe("OK");
  expect(bodyOf(dump(rows))).toEqual(body.with(expansionAt, 2));
});

test.each([
  ["line 1 column 4", json(3, stringItem("[1,]"))],
  ["instead of its end", json(3, stringItem("1"), 2, 0)],
  ["version 5 of the type ReJSON-RL", json(5)],
  ["more than 128 levels", cbor("81".repeat(100_000))],
  ["more than 128 levels", json(0, fromHex("024040 0201".repeat(10_000)))],
  ["ends too early", cbor("9bffffffffffffffff 01")],
  ["followed by other bytes", cbor("01 01")],
  ["not finite", cbor("f97c00")],
  ["key that is not text", cbor("a1 01 01")],
  ["ends within an element", cbor("d845 41 00")],
  ["unknown tag 1", cbor("c1 00")],
  ["UTF-8", cbor("61 ff")],
])("RESTORE rejects a document, and says: %s", (what, payload) => {
  const rows = new Rows();
  expect([restore(rows, payload), rows.rows.size]).toEqual([expect.stringContaining(what), 0]);
});

test.each([[REDIS_DOCUMENT], [REDIS_FILTER]])("RESTORE sets the TTL, and needs level 4 (%#)", (payload) => {
  const rows = new Rows();
  rows.nowMs = 1_000;
  restore(rows, payload, "5000");
  expect(rows.ask("pttl k")).toContain("5000");
  expect([restore(rows, payload, "1", "absttl", "replace"), rows.ask("type k")]).toEqual(["OK", "none"]);
  rows.level = LEVEL_3;
  for (const refused of [payload, withTrailer(bytesFrom(7))])
    expect(restore(rows, refused)).toMatch(/Bad data format: values of modules are not supported$/);
});

test("the conversion of a small payload into a large document is charged as it goes", () => {
  const payload = json(4, stringItem(bytesFrom(fromHex("d840 5a00100000"), new Uint8Array(2 ** 20))));
  let work = 0;
  const rows = Object.assign(new Rows(), { charge: (bytes: number) => (work += bytes) < 2_000_000 });
  expect(rows.run("restore", "k", "0", payload)).toBe(ABORTED);
  expect(work).toBeLessThan(2_001_000);
});

test("a damaged payload is rejected, or gives a value that can be dumped and restored", () => {
  let accepted = 0;
  fc.assert(
    fc.property(mutated([REDIS_FILTER, ...DOCUMENTS.map(([, payload]) => payload)].map(bodyOf)), (body) => {
      const [rows, copy] = [new Rows(), new Rows()];
      const reply = restore(rows, withTrailer(body));
      if (reply !== "OK") {
        expect([reply, rows.rows.size]).toEqual([expect.stringMatching(/Bad data format/), 0]);
        return;
      }
      accepted += 1;
      expect([restore(copy, dump(rows)), dump(copy)]).toEqual(["OK", dump(rows)]);
    }),
    { numRuns: scaled(2_000) },
  );
  expect(accepted).toBeGreaterThan(20);
});
