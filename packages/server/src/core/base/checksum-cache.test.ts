import { crc32 } from "node:zlib";
import fc from "fast-check";
import { expect, test } from "vitest";
import { cachedChecksum } from "./checksum-cache.ts";

test("a cached checksum equals zlib's for any seed, and reads a large array once", () => {
  const seeds = fc.array(fc.integer({ min: 0, max: 2 ** 32 - 1 }), { minLength: 2, maxLength: 4 });
  fc.assert(
    fc.property(fc.integer({ min: 0, max: 300_000 }), seeds, (length, given) => {
      const bytes = new Uint8Array(length).fill(length, length >> 1);
      let readBytes = 0;
      const checksum = (part: Uint8Array, seed?: number): number => {
        readBytes += part.length;
        return crc32(part, seed);
      };
      for (const seed of [0, ...given]) expect(cachedChecksum({ checksum }, bytes, seed)).toBe(crc32(bytes, seed));
      if (length >= 16_384) expect(readBytes).toBe(length);
    }),
  );
});
