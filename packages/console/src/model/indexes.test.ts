import type { RespValue } from "@sherd/client/protocol";
import { expect, test } from "vitest";
import { latin1Bytes } from "./bytes.ts";
import { type Caller, ReplyTooLarge } from "./commands.ts";
import { indexPages, resultPages } from "./indexes.ts";
import { vectorPreview } from "./vectors.ts";

const bytesOf = ({ buffer }: { readonly buffer: ArrayBuffer }): Uint8Array => new Uint8Array(buffer);

test.each([
  ["FLOAT32", bytesOf(Float32Array.of(0.1, -2, 1 / 3, 4, 5)), "[0.1, -2, 0.3333, 4, … 5 numbers]"],
  ["FLOAT32", Uint8Array.of(9, 0, 0, 0x80, 0x3f).subarray(1), "[1]"],
  ["FLOAT64", bytesOf(Float64Array.of(1e300)), "[1e+300]"],
  ["FLOAT16", bytesOf(Uint16Array.of(0x3c00, 0xc100, 1, 0x7c00)), "[1, -2.5, 5.96e-8, Infinity]"],
  ["BFLOAT16", bytesOf(Uint16Array.of(0x3f80, 0xc020)), "[1, -2.5]"],
  ["INT8", Uint8Array.of(255, 1), "[-1, 1]"],
  ["UINT8", Uint8Array.of(255, 1), "[255, 1]"],
  ["FLOAT32", new Uint8Array(5), undefined],
  ["LATER", new Uint8Array(4), undefined],
])("a vector of %s is shown as numbers (%#)", (type, bytes, expected) => {
  expect(vectorPreview(bytes, type)).toBe(expected);
});

test("an index that cannot be described keeps its row, with the reason", async () => {
  const caller: Caller = {
    async call([command, name]) {
      if (command === "FT._LIST") return Array.from({ length: 12 }, (_, at) => Uint8Array.of(at));
      throw new Error(name?.[0] === 10 ? "NOPERM no" : "Unknown index name");
    },
  };
  const last = await (await indexPages()(caller)).next?.(caller);
  expect([last?.rows.map(({ info }) => info), last?.next]).toEqual([["no access", "Unknown index name"], undefined]);
});

test("pages of large documents are shorter, and skip no result", async () => {
  const caller: Caller = {
    async call(command) {
      const [offset, count] = command.slice(-2).map(Number) as [number, number];
      if (count > 3) throw new ReplyTooLarge();
      const keys = ["a", "b", "c", "d"].slice(offset, offset + count);
      return [4, ...keys.flatMap((key): RespValue[] => [latin1Bytes(key), latin1Bytes("1"), []])];
    },
  };
  const first = await resultPages({ index: latin1Bytes("i"), isJson: false, fields: [], text: "" })(caller);
  const second = await first.next?.(caller);
  expect([first.rows.length, second]).toMatchObject([3, { rows: [{ key: "d", position: 4 }], next: undefined }]);
});

test.each([
  ["$.tags[*]", '["a","b,c"]', '["a","b,c"]'],
  ["$..tag", '["a","b"]', '["a","b"]'],
  ["$.tags[*]", '["a"]', "a"],
  ["$.tags[*]", undefined, "a (other values need JSON.GET)"],
  ["$.tag", undefined, "a"],
])("a result shows all matches of %s, which are %s", async (source, matches, cell) => {
  const caller: Caller = {
    async call([command]) {
      if (command === "FT.SEARCH") return [1, latin1Bytes("k"), latin1Bytes("1"), ["t", "a"].map(latin1Bytes)];
      if (matches === undefined) throw new Error("NOPERM no");
      return latin1Bytes(matches);
    },
  };
  const fields = [{ name: latin1Bytes("t"), source, type: "TAG", options: [] }];
  const { rows } = await resultPages({ index: latin1Bytes("i"), isJson: true, fields, text: "" })(caller);
  expect(rows[0]?.cells).toEqual([cell]);
});
