import { expect, test } from "vitest";
import { slot } from "../../../base/index.ts";
import { VALIDATION_CODEC, VALIDATION_REPLY_CODEC } from "./validation-format.ts";

const u64 = (digit: number): string => `0${digit}00000000000000`;
const bytesOf = (hex: string): Uint8Array => Uint8Array.from(Buffer.from(hex.replaceAll(" ", ""), "hex"));

test("a validation has the documented bytes", () => {
  const reads = [{ slot: slot(4), key: Uint8Array.of(0x6b), version: 5 }];
  const message = { batch: { term: 1, counter: 2 }, validUntilMs: 3, reads, scripts: ["a"] };
  const bytes = bytesOf(`${u64(1)} ${u64(2)} ${u64(3)} 01000000 04000000 010000006b ${u64(5)} 01000000 0100000061`);
  expect([VALIDATION_CODEC.encode(message), VALIDATION_CODEC.decode(bytes)]).toEqual([bytes, message]);
});

test("its reply has the documented bytes", () => {
  const reply = { isCurrent: true, hasScripts: false, logTimeMs: 1, nextVersion: 2, absentSince: 3 };
  const bytes = bytesOf(`01 00 ${u64(1)} ${u64(2)} ${u64(3)}`);
  expect([VALIDATION_REPLY_CODEC.encode(reply), VALIDATION_REPLY_CODEC.decode(bytes)]).toEqual([bytes, reply]);
});
