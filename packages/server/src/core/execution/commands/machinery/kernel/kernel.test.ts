import fc from "fast-check";
import { expect, test } from "vitest";
import { bytesEqual } from "../../../../base/index.ts";
import { type BitOperation, DENSE_BYTES, kernel } from "./kernel.ts";

function bytesFrom(seed: number, length: number): Uint8Array {
  const bytes = new Uint8Array(length + 3).subarray(seed & 3, (seed & 3) + length);
  for (let at = 0, state = seed; at < length; at += 1) {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) | 0;
    bytes[at] = state >>> 24;
  }
  return bytes;
}

/** The lengths lie around those of a word, of a loop's step and of the kernel's input. */
const LENGTHS = [0, 1, 7, 8, 9, 15, 63, 64, 65, 4_096, 32_767, 32_768, 32_769, 65_536, 65_549];

function plainMurmur(bytes: Uint8Array, seed: bigint): bigint {
  const times = (word: bigint): bigint => BigInt.asUintN(64, word * 0xc6a4_a793_5bd1_e995n);
  const mixed = (word: bigint): bigint => word ^ (word >> 47n);
  let hash = seed ^ times(BigInt(bytes.length));
  for (let at = 0; at < bytes.length; at += 8) {
    const word = bytes.subarray(at, at + 8).reduceRight((sum, byte) => (sum << 8n) | BigInt(byte), 0n);
    hash = times(hash ^ (at + 8 <= bytes.length ? times(mixed(times(word))) : word));
  }
  return mixed(times(mixed(hash)));
}

const OPERATIONS: readonly (readonly [BitOperation, (into: number, source: number) => number])[] = [
  ["and", (into, source) => into & source],
  ["or", (into, source) => into | source],
  ["xor", (into, source) => into ^ source],
  ["not", (_, source) => ~source],
  ["andNot", (into, source) => into & ~source],
];

test.each(LENGTHS)("the kernel counts, combines and hashes %i bytes as plain loops do", (length) => {
  const source = bytesFrom(length, length);
  const ones = source.reduce((sum, byte) => sum + byte.toString(2).replaceAll("0", "").length, 0);
  for (const [operation, plain] of OPERATIONS) {
    const into = bytesFrom(length + 1, length + 10);
    const expected = into.map((byte, at) => (at < 5 || at >= length + 5 ? byte : plain(byte, source[at - 5]!)));
    kernel().combine(operation, into, 5, source);
    expect(bytesEqual(into, expected), operation).toBe(true);
  }
  expect(kernel().countOnes(source)).toBe(ones);
  const seed = 0xfedc_ba98_7654_3210n;
  expect(kernel().murmurHash64(source, seed).getBigUint64(0, true)).toBe(plainMurmur(source, seed));
});

const unpacked = (dense: Uint8Array): Uint8Array =>
  new Uint8Array(16_384).map((_, index) => {
    const at = (index * 6) >> 3;
    return ((dense[at]! | ((dense[at + 1] ?? 0) << 8)) >> ((index * 6) & 7)) & 63;
  });

test("merging takes the larger of each pair of registers", () => {
  for (let seed = 0; seed < 4; seed += 1) {
    const [one, other] = [bytesFrom(seed, DENSE_BYTES), bytesFrom(seed + 100, DENSE_BYTES)];
    kernel().registers.set(one);
    kernel().mergeRegisters(other);
    const others = unpacked(other);
    const expected = unpacked(one).map((value, index) => Math.max(value, others[index]!));
    expect(bytesEqual(unpacked(kernel().registers), expected)).toBe(true);
  }
});

test("a count of registers does not depend on what was counted before", () => {
  const step = fc.record({
    hint: fc.constantFrom(0, 1, 64, 2 ** 32 - 1),
    seed: fc.nat(),
    at: fc.oneof(fc.nat(DENSE_BYTES - 1), fc.constantFrom(0, DENSE_BYTES - 1)),
    length: fc.constantFrom(0, 1, 50, 1_500, 1_600, DENSE_BYTES),
  });
  fc.assert(
    fc.property(step, ({ hint, seed, at, length }) => {
      const { registers } = kernel();
      registers.set(bytesFrom(seed, Math.min(length, DENSE_BYTES - at)), at);
      const expected = new Int32Array(64);
      for (const value of unpacked(registers)) expected[value]! += 1;
      expect(kernel().countRegisters(hint)).toEqual(expected);
    }),
  );
});
