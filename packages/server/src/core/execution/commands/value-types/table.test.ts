import { expect, test } from "vitest";
import { bytesEqual, latin1Bytes } from "../../../base/index.ts";
import { VALUE_TYPES } from "../../../rdb/index.ts";
import { type Row, RowKind } from "../../../storage/store/index.ts";
import { slotOfKey } from "../index.ts";
import { putBlob, readBlob } from "../machinery/runtime/blob.ts";
import { Rows } from "../testing/rows.ts";
import { STORED_TYPES, storedTypeOf, valueTypeNamed, valueTypeOfKind } from "./table.ts";

test("each type is found by its name, in any case", () => {
  expect(VALUE_TYPES.map((type) => valueTypeNamed(STORED_TYPES[type].name.toUpperCase()))).toEqual(VALUE_TYPES);
  expect(valueTypeNamed("TSDB-TYPE")).toBeUndefined();
});

test.each([RowKind.page, 99 as RowKind])("the kind %i is not taken for a type", (kind) => {
  expect(valueTypeOfKind(kind)).toBeUndefined();
  expect(() => storedTypeOf(kind)).toThrow("the kind of a type");
});

test.each([
  ["ReJSON-RL", 100, RowKind.json],
  ["MBbloom--", 3_000_000, RowKind.bloom],
] as const)("a blob of the type %s with %i bytes is inspected, copied and renamed", (name, length, kind) => {
  const rows = new Rows();
  const [key, last] = [latin1Bytes("k"), latin1Bytes("{k}3")];
  const slot = slotOfKey(key);
  const bytes = new Uint8Array(length).map((_, at) => at % 251);
  putBlob(rows, slot, key, kind, null, bytes, 0);
  expect(Number(rows.ask("memory usage k"))).toBeGreaterThan(length);
  expect(Number(rows.ask("memory usage k"))).toBeLessThan(1.1 * length + 100);
  const lines = ["copy k {k}2", "rename {k}2 {k}3", "type {k}3", "object encoding {k}3"];
  expect(lines.map((line) => rows.ask(line))).toEqual(["1", "OK", name, '"raw"']);
  expect(bytesEqual(readBlob(rows, slot, last, rows.get(slot, last) as Row), bytes)).toBe(true);
});
