import { expect, test } from "vitest";
import { groupId, slot, utf8Bytes } from "../../../base/index.ts";
import { tryDecode } from "../two-phase/decode-argument.ts";
import { VIEW_REPLIES_CODEC, VIEW_REQUEST_CODEC, type ViewReply, type ViewRequest } from "./key-view-format.ts";

const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");
const selection = { database: 3, slots: { from: 1, to: 2 }, pattern: utf8Bytes("*") };

test.each<[ViewRequest, string]>([
  [{ action: "count", database: 3 }, "00 03"],
  [{ action: "open", ...selection }, "01 03 0100 0200 010000002a 00 00"],
  [
    { action: "open", ...selection, position: 4, batch: { term: 5, counter: 6 } },
    "01 03 0100 0200 010000002a 010400000000000000 0105000000000000000600000000000000",
  ],
  [{ action: "read", id: 7, after: { slot: slot(8), key: "a" } }, "02 0700000000000000 0800 010100000061"],
  [{ action: "close", id: 7 }, "03 0700000000000000"],
])("the request %j has fixed bytes, and is refused if one is missing", (request, hex) => {
  const bytes = VIEW_REQUEST_CODEC.encode(request);
  expect(hexOf(bytes)).toBe(hex.replaceAll(" ", ""));
  expect(VIEW_REQUEST_CODEC.decode(bytes)).toEqual(request);
  expect(tryDecode(VIEW_REQUEST_CODEC, bytes.subarray(0, -1))).toBeUndefined();
});

test("the replies have fixed bytes", () => {
  const state = { position: 1, isLocked: true, keyCount: 2, owned: [selection.slots] };
  const reply: ViewReply = {
    status: "ok",
    ...state,
    id: 3,
    keys: [utf8Bytes("a")],
    next: { slot: slot(4), key: undefined },
  };
  const replies = new Map([[groupId(9), reply]]);
  const hex =
    "01000000 09000000 00 0100000000000000 01 0200000000000000 0100000001000200 0300000000000000 010000000100000061 01040000";
  expect(hexOf(VIEW_REPLIES_CODEC.encode(replies))).toBe(hex.replaceAll(" ", ""));
  expect(VIEW_REPLIES_CODEC.decode(VIEW_REPLIES_CODEC.encode(replies))).toEqual(replies);
});
