import { expect, test } from "vitest";
import { KeyHash } from "./key-hash.ts";

// The key and the messages count up from 0, as in the reference implementation's vectors. The results are those of
// `openssl mac -macopt hexkey:000102030405060708090a0b0c0d0e0f SIPHASH`.
test.each([
  [0, "a3817f04ba25a8e66df67214c7550293"],
  [1, "da87c1d86b99af44347659119b22fc45"],
  [3, "9c70b60c5267a94e5f33b6b02985ed51"],
  [4, "f88164c12d9c8faf7d0f6e7c7bcd5579"],
  [7, "a1f1ebbed8dbc153c0b84aa61ff08239"],
  [8, "3b62a9ba6258f5610f83e264f31497b4"],
  [12, "d626b266905ef35882634df68532c125"],
  [15, "5493e99933b0a8117e08ec0f97cfc3d9"],
  [16, "6ee2a4ca67b054bbfd3315bf85230577"],
  [63, "5150d1772f50834a503e069a973fbd7c"],
  [300, "ce005a406d14b36d5386b5f7a7e1b311"],
])("the fingerprint of %i bytes is their SipHash-2-4, also after a longer key", (length, expected) => {
  const key = new KeyHash(1, 2, [0x0302_0100, 0x0706_0504, 0x0b0a_0908, 0x0f0e_0d0c]);
  const fingerprint = (): string => Buffer.from(key.fingerprint.buffer).toString("hex");
  key.setText("x".repeat(400));
  expect(fingerprint()).not.toBe(expected);
  key.set(Uint8Array.from({ length }, (_, at) => at));
  expect(fingerprint()).toBe(expected);
});
