import fc from "fast-check";
import { expect, test } from "vitest";
import { concatBytes } from "../base/index.ts";
import { PayloadStore } from "./payload-store.ts";
import { encodeMessage } from "./testing/message.ts";

const BYTES_MIN = 200;

const entry = fc.record({
  type: fc.constantFrom(0, 0, 0, 2),
  term: fc.nat(300),
  index: fc.nat(100_000),
  data: fc.oneof(fc.uint8Array({ maxLength: 20 }), fc.uint8Array({ minLength: 150, maxLength: 400 })),
});
const message = fc.record({
  type: fc.constant(3),
  to: fc.nat(300),
  from: fc.nat(300),
  term: fc.nat(300),
  index: fc.nat(100_000),
  entries: fc.array(entry, { maxLength: 5 }),
  commit: fc.nat(100_000),
  commitTerm: fc.nat(300),
});

test("extracting and restoring the large payloads of a message preserves the message", () => {
  fc.assert(
    fc.property(message, (fields) => {
      const payloads = new PayloadStore(BYTES_MIN);
      const whole = encodeMessage(fields);
      const large = fields.entries.filter(({ type, data }) => type === 0 && data.length >= BYTES_MIN);
      const taken = payloads.extractPayloads(whole);
      expect(taken === undefined).toBe(large.length === 0);
      expect(payloads.count).toBe(large.length);
      if (taken === undefined) return;
      expect(taken.length).toBeLessThan(whole.length);
      expect(concatBytes(payloads.restorePayloads(taken))).toEqual(whole);
    }),
  );
});

test("a malformed message stores no payload and does not throw", () => {
  const whole = encodeMessage({
    type: 3,
    term: 2,
    entries: [
      { type: 0, term: 2, index: 3, data: new Uint8Array(300) },
      { type: 0, term: 2, index: 4, data: new Uint8Array(300) },
    ],
  });
  const payloads = new PayloadStore(BYTES_MIN);
  for (let end = 0; end < whole.length; end += 1) {
    // A message that is truncated between two fields is still valid.
    if (payloads.extractPayloads(whole.subarray(0, end)) !== undefined) expect(whole[end]).toBe(0x3a);
  }
  fc.assert(
    fc.property(fc.nat(whole.length - 1), fc.nat(255), fc.uint8Array({ maxLength: 30 }), (at, byte, noise) => {
      const changed = new Uint8Array([...whole, ...noise]);
      changed[at] = byte;
      const before = payloads.count;
      if (payloads.extractPayloads(changed) === undefined) expect(payloads.count).toBe(before);
    }),
  );
});

test("an entry that already has a context is left for the Raft core to reject", () => {
  const whole = encodeMessage({ type: 3, entries: [{ type: 0, term: 2, index: 3, data: new Uint8Array(300) }] });
  // Forge the placeholder's context by adding a field to the entry, whose length is in the two bytes before it.
  const lengthAt = whole.indexOf(0x3a) + 1;
  const forged = new Uint8Array([...whole, 0x32, 1, 1]);
  forged[lengthAt] = (forged[lengthAt] as number) + 3;
  const payloads = new PayloadStore(BYTES_MIN);
  expect(payloads.extractPayloads(whole)).toBeDefined();
  expect(payloads.extractPayloads(forged)).toBeUndefined();
});
