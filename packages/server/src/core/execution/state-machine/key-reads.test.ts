import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { ByteWriter, REQUEST_LIMITS, slot, utf8Bytes } from "../../base/index.ts";
import { encodeCommandArgs } from "./entry.ts";
import {
  CURSOR_IDS_END,
  decodeKeyScanReply,
  decodeKeyScanRequest,
  encodeKeyScanReply,
  encodeKeyScanRequest,
} from "./key-reads.ts";
import { encodeReply } from "./replies/reply.ts";

const golden = fileURLToPath(new URL("golden/key-reads.hex", import.meta.url));
const REQUEST = { cursorId: CURSOR_IDS_END - 1, toSlot: slot(16383), keysMax: 1_000, pattern: utf8Bytes("user:*") };
const REPLY = { keys: [utf8Bytes("a"), utf8Bytes("")], examined: 3, next: { slot: slot(7), cursorId: 2 ** 33 } };

test("the wire format does not change by accident", () => {
  const out = new ByteWriter(64);
  encodeCommandArgs(out, encodeKeyScanRequest(REQUEST));
  encodeReply(out, encodeKeyScanReply(REPLY));
  encodeReply(out, encodeKeyScanReply({ keys: [], examined: 0, next: undefined }));
  const hex = Buffer.from(out.view()).toString("hex");
  if (process.env["UPDATE_GOLDEN"] === "1") writeFileSync(golden, `${hex}\n`);
  expect(`${hex}\n`).toBe(readFileSync(golden, "utf8"));
});

test("encoding and decoding round-trip", () => {
  expect(decodeKeyScanRequest(encodeKeyScanRequest(REQUEST))).toEqual(REQUEST);
  const whole = { ...REQUEST, cursorId: 0, pattern: undefined };
  expect(decodeKeyScanRequest(encodeKeyScanRequest(whole))).toEqual(whole);
  expect(decodeKeyScanReply(encodeKeyScanReply(REPLY))).toEqual(REPLY);
});

test("a malformed request or reply from a peer is rejected", () => {
  const [fields = new Uint8Array()] = encodeKeyScanRequest(REQUEST);
  const changed = (at: number, byte: number): Uint8Array[] => [fields.map((value, i) => (i === at ? byte : value))];
  for (const args of [
    [],
    [fields.subarray(1)],
    [fields, fields, fields],
    [fields, new Uint8Array(REQUEST_LIMITS.patternBytesMax + 1)],
    changed(5, 0xff),
    changed(7, 0x40),
    changed(11, 1),
    [fields.slice().fill(0)],
  ]) {
    expect(decodeKeyScanRequest(args)).toBeUndefined();
  }
  const nothing = { type: "array", items: [] } as const;
  const one = { type: "integer", value: 1 } as const;
  for (const reply of [
    one,
    nothing,
    { type: "array", items: [one, one, one, { type: "array", items: [one] }] } as const,
  ]) {
    expect(decodeKeyScanReply(reply)).toBeUndefined();
  }
});
