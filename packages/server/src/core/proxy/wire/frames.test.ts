import fc from "fast-check";
import { expect, test } from "vitest";
import { latin1, latin1Bytes } from "../../base/index.ts";
import { causeOf, elementsOf, Framer, isRetryable } from "./frames.ts";

const text = fc.string({ unit: fc.constantFrom("a", "\r", "\n", "*", "$", "-", "1"), maxLength: 12 });
const { value } = fc.letrec<{ value: string }>((tie) => {
  const items = fc.array(tie("value"), { maxLength: 3 });
  const pairs = fc.array(fc.tuple(tie("value"), tie("value")), { maxLength: 2 });
  return {
    value: fc.oneof(
      { maxDepth: 3 },
      fc.constantFrom(
        "+OK\r\n",
        "-ERR 12-3\r\n",
        ":-15\r\n",
        "_\r\n",
        "$-1\r\n",
        "*-1\r\n",
        ",1.5\r\n",
        "#t\r\n",
        "(123\r\n",
      ),
      fc.tuple(fc.constantFrom("$", "=", "!"), text).map(([type, bytes]) => `${type}${bytes.length}\r\n${bytes}\r\n`),
      fc.tuple(fc.constantFrom("*", "~", ">"), items).map(([type, all]) => `${type}${all.length}\r\n${all.join("")}`),
      pairs.map((all) => `%${all.length}\r\n${all.flat().join("")}`),
      fc.tuple(pairs, tie("value")).map(([all, described]) => `|${all.length}\r\n${all.flat().join("")}${described}`),
    ),
  };
});

test("replies are divided into the same frames wherever their chunks end", () => {
  fc.assert(
    fc.property(fc.array(value), fc.integer({ min: 1, max: 40 }), (values, chunkBytes) => {
      const [framer, stream, frames] = [new Framer(), latin1Bytes(values.join("")), [] as string[]];
      for (let at = 0; at < stream.length; at += chunkBytes)
        expect(framer.push(stream.slice(at, at + chunkBytes), (frame) => frames.push(latin1(frame)) > 0)).toBe(true);
      expect([frames, framer.bufferedBytes]).toEqual([values, 0]);
      expect(elementsOf(latin1Bytes(`*${values.length}\r\n${values.join("")}`)).map(latin1)).toEqual(values);
    }),
  );
});

test.each([1_000, 65_536, 70_011, 70_010])("large replies survive the reuse of a read buffer of %i bytes", (size) => {
  const bulk = (length: number): string => `$${length}\r\n${"0123456789\r\n$".repeat(length).slice(0, length)}\r\n`;
  const values = [bulk(70_001), "+OK\r\n", `*2\r\n${bulk(80_000)}${bulk(90_000)}`, bulk(1_200_000), ":1\r\n"];
  const [framer, stream, buffer] = [new Framer(), latin1Bytes(values.join("")), new Uint8Array(size)];
  const frames: Uint8Array[] = [];
  for (let at = 0; at < stream.length; at += size) {
    const chunk = stream.subarray(at, at + size);
    buffer.set(chunk);
    expect(framer.push(buffer.subarray(0, chunk.length), (frame) => frames.push(frame) > 0)).toBe(true);
  }
  expect([frames.map(latin1), framer.bufferedBytes]).toEqual([values, 0]);
});

test("memory is reserved and counted for the end of a large reply, but not for any announced size", () => {
  const bufferedAfter = (start: string): number => {
    const framer = new Framer();
    framer.push(latin1Bytes(start), () => true);
    return framer.bufferedBytes;
  };
  expect(["$100000\r\n", "$99999999999\r\n"].map(bufferedAfter)).toEqual([100_011, 14]);
});

test("another protocol is recognized", () => {
  expect(new Framer().push(latin1Bytes("HTTP/1.1 400 Bad Request\r\n"), () => true)).toBe(false);
});

test("an EXEC that was refused has the kind of its refusal", () => {
  const refusal = (kind: string): Uint8Array =>
    latin1Bytes(`-EXECABORT Transaction discarded because of: ${kind} why\r\n`);
  expect(causeOf(refusal("NOPERM"))).toBe("NOPERM");
  expect(isRetryable(refusal("LOADING"), false)).toBe(true);
  expect([false, true].map((awaits) => isRetryable(refusal("READONLY"), awaits))).toEqual([false, true]);
  expect(isRetryable(latin1Bytes("+LOADING\r\n"), true)).toBe(false);
});
