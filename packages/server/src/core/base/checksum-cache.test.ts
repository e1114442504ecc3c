import { crc32 } from "node:zlib";
import fc from "fast-check";
import { expect, test } from "vitest";
import { cachedChecksum } from "./checksum-cache.ts";
import { markImmutable } from "./immutable-buffers.ts";

test("a cached checksum equals zlib's for any seed, and reads a large immutable array once", () => {
  const seeds = fc.array(fc.integer({ min: 0, max: 2 ** 32 - 1 }), { minLength: 2, maxLength: 4 });
  fc.assert(
    fc.property(fc.integer({ min: 0, max: 300_000 }), seeds, (length, given) => {
      const bytes = new Uint8Array(length).fill(length, length >> 1);
      markImmutable(bytes);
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

test("the checksum of a buffer that is reused follows its content", () => {
  const bytes = new Uint8Array(100_000);
  for (const byte of [1, 2]) expect(cachedChecksum({ checksum: crc32 }, bytes.fill(byte), 5)).toBe(crc32(bytes, 5));
});
