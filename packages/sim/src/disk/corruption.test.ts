import { expect, test } from "vitest";
import { World } from "../../../server/src/core/storage/wal/testing/world.ts";
import { BAD_CONTENTS, BLOCK_BYTES, isSegment, POSITION_PATH } from "./index.ts";

const SEGMENT = "log/00000001.segment";
const FRAME_BYTES = 64;

/** A disk with a segment and a position, whose writes take 1 ms. */
function walDisk(seed = 1) {
  const world = new World(seed, { writeMs: [1, 1] });
  const { disk } = world;
  for (const path of [SEGMENT, POSITION_PATH]) disk.put(path, new Uint8Array(2 * BLOCK_BYTES));
  const mount = () => disk.mount((error) => world.env().fatal(error));
  let mounted = mount();
  const write = (path: string, position: number, value: number): void => {
    mounted.open(path).write(position, [new Uint8Array(FRAME_BYTES).fill(value)], () => {});
    world.run();
  };
  const frameAt = (frame: number): number => BLOCK_BYTES + frame * FRAME_BYTES;
  return {
    world,
    disk,
    write,
    random32: () => world.random32(),
    append: (frame: number) => write(SEGMENT, frameAt(frame), 1),
    isIntact: (frame: number) =>
      disk
        .bytes(SEGMENT)
        .subarray(frameAt(frame), frameAt(frame + 1))
        .every((byte) => byte === 1),
    restart: () => {
      disk.crash();
      mounted = mount();
    },
  };
}

test.each(["garbage", "zeros"] as const)(
  "%s is undone in the frames of the last 200 ms, and only there",
  (contents) => {
    for (const isAfterCrash of [false, true]) {
      const { world, disk, append, isIntact, restart, random32 } = walDisk();
      append(0);
      append(1);
      world.nowMs += 199.5;
      if (isAfterCrash) disk.crash();
      expect(disk.corruption.spoilLastBlock(contents, random32)).toBe(true);
      restart();
      expect([isIntact(0), isIntact(1)]).toEqual([false, true]);
    }
  },
);

test("a write of the position is no frame, and neither keeps nor ends the exemption", () => {
  const { world, disk, append, write, isIntact, restart, random32 } = walDisk();
  append(0);
  world.nowMs += 300;
  append(1);
  write(POSITION_PATH, 0, 1);
  disk.corruption.spoilLastBlock("zeros", random32);
  disk.corruption.spoilBlock((path) => path === POSITION_PATH, "zeros", random32);
  restart();
  expect([isIntact(0), isIntact(1), disk.bytes(POSITION_PATH)[0]]).toEqual([false, true, 0]);
});

test.each([
  [149, true],
  [151, false],
])("%i ms after a slow write of the position, which counts as 50 ms, the exemption is %s", (laterMs, isExempt) => {
  const { world, disk, append, write, isIntact, restart, random32 } = walDisk();
  append(0);
  disk.slowFactor = 1_000;
  write(POSITION_PATH, 0, 1);
  world.nowMs += laterMs;
  disk.corruption.spoilLastBlock("zeros", random32);
  restart();
  expect(isIntact(0)).toBe(isExempt);
});

test("a frame that a crash left in the window stays there until a later frame leaves it", () => {
  const { world, disk, append, isIntact, restart, random32 } = walDisk();
  const survives = (): boolean => {
    world.nowMs += 1_000;
    disk.corruption.spoilLastBlock("zeros", random32);
    restart();
    return isIntact(0);
  };
  append(0);
  restart();
  expect(survives()).toBe(true);
  append(1);
  expect(survives()).toBe(false);
});

test("the position keeps one block if the segments are damaged too", () => {
  const { world, disk, append, write, restart, random32 } = walDisk();
  append(0);
  for (const at of [0, BLOCK_BYTES]) write(POSITION_PATH, at, 1);
  world.nowMs += 300;
  while (disk.corruption.spoilBlock((path) => path === POSITION_PATH, "zeros", random32));
  const blocks = () => [0, BLOCK_BYTES].map((at) => disk.bytes(POSITION_PATH)[at]);
  restart();
  expect(blocks()).toEqual([0, 0]);
  disk.corruption.spoilBlock(isSegment, "zeros", random32);
  restart();
  expect(blocks()).toEqual([1, 0]);
});

test("old contents are earlier states of a block, also of a file that was replaced", () => {
  const [frames, versions] = [new Set<number>(), new Set<number | undefined>()];
  for (let seed = 1; seed <= 30; seed += 1) {
    const { disk, append, isIntact, random32 } = walDisk(seed);
    for (const frame of [0, 1, 2, 3, 4]) append(frame);
    for (const version of [1, 2, 3]) disk.put("map", Uint8Array.of(version));
    disk.corruption.spoilLastBlock("old contents", random32);
    disk.corruption.spoilBlock((path) => path === "map", "old contents", random32);
    frames.add([0, 1, 2, 3, 4].filter(isIntact).length);
    versions.add(disk.bytes("map")[0]);
  }
  expect([frames, versions]).toEqual([new Set([0, 3, 4]), new Set([1, 2])]);
});

test.each(BAD_CONTENTS)("a write heals %s in its own bytes", (contents) => {
  const { disk, write, random32 } = walDisk();
  disk.put("small", new Uint8Array(FRAME_BYTES));
  write("small", 0, 1);
  expect(disk.corruption.spoilBlock((path) => path === "small", contents, random32)).toBe(true);
  write("small", 0, 2);
  expect(disk.corruption.isDamaged("small")).toBe(false);
});

test("a flipped bit and a misdirected write stay unless they hit a frame of the last 200 ms", () => {
  for (const laterMs of [0, 300]) {
    const { world, disk, append, isIntact, restart, random32 } = walDisk();
    append(0);
    expect(disk.corruption.flipBit(random32)).toBe(true);
    disk.corruption.misdirectNextWrite(() => 0);
    append(1);
    world.nowMs += laterMs;
    restart();
    expect([isIntact(0), isIntact(1), disk.bytes(SEGMENT)[0]]).toEqual([laterMs === 0, laterMs === 0, 1]);
  }
});
