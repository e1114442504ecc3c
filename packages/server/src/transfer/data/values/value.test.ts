import { keySlot } from "@sherd/client";
import fc from "fast-check";
import { expect, test } from "vitest";
import { KEY_BYTES_MAX } from "../../../core/base/index.ts";
import type { ValueType } from "../../../core/rdb/index.ts";
import { stagingKeysOf } from "../store/slot-keys.ts";
import { digestOf } from "../types/table.ts";
import { compareIds } from "./stream-steps.ts";
import { ChunkedValue } from "./value.ts";

/** Each text is an item, with spaces between its parts. */
const digest = (type: ValueType, ...items: readonly string[]): string =>
  digestOf(
    new ChunkedValue(
      type,
      items.map((item) => item.split(" ").map((part) => Buffer.from(part))),
    ),
    100,
  );

test("a digest ignores what differs between servers, and nothing else", () => {
  expect(digest("hash", "a 1", "b 2 500")).toBe(digest("hash", "b 2 500", "a 1", "expired 3 99"));
  expect(digest("hash", "a 1", "b 2")).not.toBe(digest("hash", "a 2", "b 1"));
  expect(digest("hash", "a 1 500")).not.toBe(digest("hash", "a 1 501"));
  expect(digest("list", "a", "b")).not.toBe(digest("list", "b", "a"));
  expect(digest("zset", "a 0.10000000000000001")).toBe(digest("zset", "a 0.1"));
  expect(digest("zset", "a inf")).not.toBe(digest("zset", "a -inf"));
  expect(digest("string", "a", "b")).toBe(digestOf(Buffer.from("ab"), 0));
  const claim = (time: number, count: number): string =>
    `xclaim g c 0 1-1 time ${time} retrycount ${count} justid force`;
  expect(digest("stream", claim(5, 1))).toBe(digest("stream", claim(6, 1)));
  expect(digest("stream", claim(5, 1))).not.toBe(digest("stream", claim(5, 2)));
});

test.each([6_553, 6_554, 7_000])("a digest of %i members, around the most that are sorted, covers each", (count) => {
  const members = Array.from({ length: count }, (_, at) => `${1_000_000 + at}`);
  const whole = digest("set", ...members);
  expect(digest("set", ...members.toReversed())).toBe(whole);
  for (const at of [0, -1]) expect(digest("set", ...members.with(at, "another"))).not.toBe(whole);
});

test("a staging key is in the slot of its key and within the length limit", () => {
  const piece = fc.constantFrom("{", "}", "a", "\xff", "x".repeat(470));
  const keys = fc
    .array(piece, { maxLength: 8 })
    .map((pieces) => Buffer.from(pieces.join("").slice(0, KEY_BYTES_MAX), "latin1"));
  fc.assert(
    fc.property(keys, (key) => {
      const staging = stagingKeysOf(key)(1_000_000);
      expect(keySlot(staging)).toBe(keySlot(key));
      expect(staging.length).toBeLessThanOrEqual(KEY_BYTES_MAX);
    }),
    { numRuns: 1_000 },
  );
});

test("stream ids are ordered by their numbers", () => {
  const ids = ["0-1", "9-2", "9-10", "10-1", "11-0", "18446744073709551614-99", "18446744073709551615-0"];
  for (const [i, one] of ids.entries()) {
    for (const [j, other] of ids.entries()) expect(Math.sign(compareIds(one, other))).toBe(Math.sign(i - j));
  }
});
