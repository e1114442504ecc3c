import { statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { expect, test } from "vitest";
import { freeBytesOf } from "./free-space.ts";

const MIB = 1024 * 1024;

test("blocks are counted in the fragment size, and not in the transfer size", () => {
  expect(freeBytesOf("unused", { bavail: 10, bsize: MIB, frsize: 4_096 })).toBe(40_960);
  expect(freeBytesOf("unused", { bavail: 10, bsize: MIB, frsize: MIB })).toBe(10 * MIB);
  expect(freeBytesOf("unused", { bavail: 10, bsize: 1_024 })).toBe(10_240);
});

test.runIf(process.platform === "linux")("if Node reports no fragment size, the system is asked for it", () => {
  const real = freeBytesOf(tmpdir(), Object.assign(statfsSync(tmpdir()), { bavail: 10 }));
  expect(freeBytesOf(tmpdir(), { bavail: 10, bsize: 64 * MIB })).toBe(real);
  expect(freeBytesOf("/no/such/directory", { bavail: 10, bsize: MIB })).toBe(10 * MIB);
});
