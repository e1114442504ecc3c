import { expect, test, vi } from "vitest";
import { lookAtRoom } from "./disk-room.ts";

const MIB = 1024 * 1024;

test.each([
  [127, 0, true],
  [128, 0, false],
  [400, 300, true],
  [430, 300, false],
  [1_151, 50_000, true],
  [1_152, 50_000, false],
])("with %d MiB free and %d MiB in the engine the disk is full: %s", (free, stored, isFull) => {
  const told = vi.fn();
  lookAtRoom({ freeBytes: (done) => done(free * MIB) }, { sizeBytes: (done) => done(stored * MIB) }, told);
  expect(told.mock.calls).toEqual([[free * MIB, isFull]]);
});
