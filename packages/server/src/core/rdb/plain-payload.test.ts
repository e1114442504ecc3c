import { expect, test } from "vitest";
import { latin1Bytes } from "../base/index.ts";
import { encodeValue, isPlainPayload } from "./payload.ts";
import { PlainPayloadWriter, sizeOfPlainPayload } from "./plain-payload.ts";

test("a plain payload equals that of DUMP if nothing is compressed", () => {
  const writer = new PlainPayloadWriter();
  const member = latin1Bytes("member");
  writer.begin("list", 1);
  writer.string(new Uint8Array(1_000));
  writer.begin("zset", 1);
  writer.string(member);
  writer.score(-1.5);
  expect(writer.end()).toEqual(encodeValue({ type: "zset", count: 1, members: [{ member, score: -1.5 }] }, "redis"));
});

test("the size of a plain payload includes what its strings expand to, and is unknown if it is truncated", () => {
  const members = ["a", "7", "70000", "x".repeat(100), "y".repeat(70_000)].map(latin1Bytes);
  const scored = members.map((member) => ({ member, score: 1 }));
  for (const payload of [
    encodeValue({ type: "set", count: 5, members }, "redis"),
    encodeValue({ type: "zset", count: 5, members: scored }, "redis"),
  ]) {
    expect(payload.length).toBeLessThan(2_000);
    expect(sizeOfPlainPayload(payload)).toEqual({ strings: 5, bytes: 1 + 11 + 11 + 100 + 70_000 });
    for (let end = 0; end <= payload.length - 10; end += 1)
      expect(sizeOfPlainPayload(payload.subarray(0, end))).toBeUndefined();
  }
  const zeros = encodeValue({ type: "string", length: 9_000, pieces: [new Uint8Array(9_000)] }, "redis");
  expect(sizeOfPlainPayload(zeros)).toEqual({ strings: 1, bytes: 9_000 });
});

test("a server with field TTLs may have omitted them from a payload of an older version", () => {
  const payload = encodeValue({ type: "list", count: 1, members: [latin1Bytes("a")] }, "redis");
  expect([isPlainPayload(payload, false), isPlainPayload(payload, true)]).toEqual([true, false]);
  // The version comes before the checksum.
  payload[payload.length - 10] = 12;
  expect(isPlainPayload(payload, true)).toBe(true);
});
