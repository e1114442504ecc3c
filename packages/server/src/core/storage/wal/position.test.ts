import { expect, test } from "vitest";
import { crc32 } from "../../base/index.ts";
import { type Log, readLog } from "./index.ts";
import { encodePosition } from "./position.ts";
import { entries, Fatal, G1, hardState, NOOP, SMALL, World } from "./testing/world.ts";

const SEGMENT = "log/00000001.segment";
const POSITION = "log/position";
const BLOCK = 4_096;
const WINDOW_MS = 200;
const LOST =
  /^SHERD_LOG_DAMAGED: log\/00000001\.segment at offset \d+: the log ends before frame \d+, but log\/position says that frame \d+ was durable\. .*copied while the node was running.*sherd cluster replace.*sherd export/;

/** Each returns the new contents of a block, given its earlier ones. */
const HARMS: Readonly<Record<string, (old: Uint8Array) => Uint8Array>> = {
  garbage: () => new Uint8Array(BLOCK).fill(0xa5),
  zeros: () => new Uint8Array(BLOCK),
  "old contents": (old) => old,
};

const blockOf = (bytes: Uint8Array, block: number): Uint8Array => bytes.subarray(block * BLOCK, (block + 1) * BLOCK);
const copyOf = ({ disk }: World): Map<string, Uint8Array> =>
  new Map(disk.paths().map((path) => [path, disk.bytes(path).slice()]));

/** A WAL with the entries 1 to 3, of which `old` is a copy, followed by the entries 4 to 6 and a vote. */
function written(world: World = new World()) {
  const log = world.open();
  world.append(log, G1, entries(1, 3, 1, 1_340), hardState(1, 1, 0));
  world.run();
  const old = copyOf(world);
  world.append(log, G1, entries(4, 6, 1));
  world.append(log, G1, [], hardState(2, 7, 0));
  const spoil = (path: string, block: number, harm: string): void =>
    blockOf(world.disk.bytes(path), block).set(HARMS[harm]!(blockOf(old.get(path)!, block)));
  const spoilEnd = (harm: string): void =>
    spoil(SEGMENT, Math.floor(world.disk.bytes(SEGMENT).findLastIndex((byte) => byte !== 0) / BLOCK), harm);
  return { world, log, old, spoil, spoilEnd };
}

function crashAfter(world: World, ms: number): void {
  let isOver = false;
  world.schedule(ms, () => {
    isOver = true;
  });
  world.runUntil(() => isOver);
  world.disk.crash();
}

const STOPS: Readonly<Record<string, (world: World, log: Log) => void>> = {
  "a crash 200 ms later": (world) => crashAfter(world, WINDOW_MS),
  "a graceful stop": (world, log) => {
    world.close(log);
    world.disk.crash();
  },
  "two crashes around a start": (world) => {
    world.disk.crash();
    world.open();
    world.disk.crash();
  },
};

const harms = Object.keys(HARMS);
const eachHarm = <Other>(others: readonly Other[]): [string, Other][] =>
  harms.flatMap((harm) => others.map((other): [string, Other] => [harm, other]));

test.each(eachHarm(Object.keys(STOPS)))("%s in the last block after %s prevents the start", (harm, stop) => {
  const { world, log, spoilEnd } = written();
  STOPS[stop]!(world, log);
  spoilEnd(harm);
  const before = copyOf(world);
  expect(() => world.open()).toThrow(LOST);
  expect(copyOf(world)).toEqual(before);
  expect(world.messages).toEqual([]);
});

test.each(eachHarm([0, 1]))("with %s in block %i of the position, the other block protects the end", (harm, block) => {
  const { world, spoil, spoilEnd } = written(new World(1, { writeMs: [49, 49] }));
  crashAfter(world, WINDOW_MS);
  spoil(POSITION, block, harm);
  spoilEnd("zeros");
  expect(() => world.open()).toThrow(LOST);
});

test.each(Object.keys(STOPS))("after %s, each block of the position names the last frame", (stop) => {
  const { world, log } = written(new World(1, { writeMs: [49, 49] }));
  STOPS[stop]!(world, log);
  const position = world.disk.bytes(POSITION);
  expect(blockOf(position, 0)).toEqual(blockOf(position, 1));
});

test("one bad block anywhere either prevents the start or loses nothing, also in recycled files", () => {
  const world = new World();
  const log = world.open();
  const copies = [copyOf(world)];
  let refusals = 0;
  for (let at = 1; log.stats.segments < 6; at += 3) {
    world.append(log, G1, entries(at, at + 2, at, 900), hardState(at, at + 1, 0));
    log.release(G1, log.last(G1), log.last(G1));
    log.tick();
    world.run();
    const now = copyOf(world);
    for (const [path, bytes] of now) {
      for (let block = 0; block * BLOCK < bytes.length; block += 1) {
        const olds = copies.flatMap((copy) => (copy.has(path) ? [blockOf(copy.get(path)!, block)] : []));
        const contents = [...olds, new Uint8Array(BLOCK), new Uint8Array(BLOCK).fill(0xa5)];
        for (const content of new Map(contents.map((one) => [crc32(one), one])).values()) {
          const after = new World();
          for (const [name, file] of now) after.disk.put(name, file);
          blockOf(after.disk.bytes(path), block).set(content);
          const found = recoveredOrCode(after);
          if (found === "SHERD_LOG_DAMAGED") refusals += 1;
          else expect(found, `${path}, block ${block}`).toBe(`last ${at + 2}, term ${at}, vote ${at + 1}`);
        }
      }
    }
    copies.push(now);
  }
  expect(refusals).toBeGreaterThan(100);
});

function recoveredOrCode(world: World): string {
  try {
    const group = world.open().recovered.get(G1);
    return `last ${group?.last}, term ${group?.hardState.term}, vote ${group?.hardState.vote}`;
  } catch (error) {
    return (error as Error).message.split(":")[0] as string;
  }
}

const UNUSABLE: readonly (readonly [string, (wal: ReturnType<typeof written>) => void, warnings: number])[] = [
  ["missing", ({ world }) => world.disk.lose(POSITION), 0],
  ["stale", ({ world, old }) => world.disk.put(POSITION, old.get(POSITION)!), 0],
  ["empty", ({ world }) => world.disk.put(POSITION, new Uint8Array(0)), 1],
  ["cut short", ({ world }) => world.disk.put(POSITION, world.disk.bytes(POSITION).subarray(0, 5_000)), 1],
  ["corrupt in one block", ({ spoil }) => spoil(POSITION, 1, "garbage"), 1],
  ["corrupt in both blocks", ({ world }) => world.disk.bytes(POSITION).fill(0xa5), 1],
  ["beside its temporary file", ({ world }) => world.disk.put(`${POSITION}.new`, new Uint8Array(9)), 0],
];

test.each(UNUSABLE)("a start with a position that is %s loses nothing, and repairs it", (_name, harm, warnings) => {
  const wal = written();
  const { world } = wal;
  crashAfter(world, WINDOW_MS);
  harm(wal);
  expect(recoveredOrCode(world)).toBe("last 6, term 2, vote 7");
  expect(world.messages).toHaveLength(warnings);
  world.disk.crash();
  wal.spoilEnd("old contents");
  expect(() => world.open()).toThrow(LOST);
});

test("a release that ignores the position may truncate a torn frame and reuse its number", () => {
  for (let seed = 1; seed <= 30; seed += 1) {
    const { world, log } = written(new World(seed));
    world.run();
    log.append(G1, undefined, entries(7, 9, 2, 900), NOOP);
    log.startWrite();
    world.disk.crash();
    const position = world.disk.bytes(POSITION).slice();
    world.disk.lose(POSITION);
    world.append(world.open(), G1, entries(7, 7, 3), hardState(3, 1, 0));
    world.disk.crash();
    world.disk.put(POSITION, position);
    expect(recoveredOrCode(world)).toBe("last 7, term 3, vote 1");
  }
});

test("the position does not name a frame in flight, however long its write takes", () => {
  for (let seed = 1; seed <= 30; seed += 1) {
    const { world, log } = written(new World(seed));
    world.disk.slowFactor = 5_000;
    log.append(G1, undefined, entries(7, 9, 2, 900), NOOP);
    log.startWrite();
    world.schedule(1, () => {
      world.disk.slowFactor = 2;
    });
    crashAfter(world, 2 * WINDOW_MS);
    expect(world.open().last(G1)).toBeOneOf([6, 9]);
  }
});

test("a copy whose position is newer than its segments is refused, but can be read up to the loss", () => {
  const { world, old } = written();
  crashAfter(world, WINDOW_MS);
  const read = () =>
    readLog(
      world.env(),
      world.disk.mount((error) => world.env().fatal(error)),
      "log",
    );
  expect(read().lostFrames).toBeUndefined();
  world.disk.put(SEGMENT, old.get(SEGMENT)!);
  expect(() => world.open()).toThrow(LOST);
  expect([read().last(G1), read().lostFrames]).toEqual([3, expect.stringContaining("says that frame 5 was durable")]);
  // The runbook tells the operator of a single node to accept the loss in this way.
  world.disk.lose(POSITION);
  expect(recoveredOrCode(world)).toBe("last 3, term 1, vote 1");
});

test("a WAL without segments is refused at every start, by its position or because it must exist", () => {
  const { world } = written();
  crashAfter(world, WINDOW_MS);
  for (const path of world.disk.paths()) if (path !== POSITION) world.disk.lose(path);
  expect(() => world.open()).toThrow(/SHERD_LOG_DAMAGED: The log has no segment, but log\/position says/);
  world.disk.lose(POSITION);
  expect(() => world.open({ ...SMALL, mustExist: true })).toThrow(/SHERD_LOG_GAP: The write-ahead log is missing/);
  world.run();
  expect(world.disk.paths()).toEqual([]);
});

test("a boot counter that an earlier start has used is refused", () => {
  const world = new World();
  world.open({ ...SMALL, bootCounter: 5 });
  world.disk.crash();
  for (const bootCounter of [4, 5]) {
    expect(() => world.open({ ...SMALL, bootCounter })).toThrow(/SHERD_DATA_OLDER_COPY: identity.json .* from start 5/);
  }
  expect(world.open({ ...SMALL, bootCounter: 6 }).recovered.size).toBe(0);
});

test("a position of another version is refused", () => {
  const { world } = written();
  world.disk.crash();
  const block = encodePosition({ frame: 1, bootCounter: 1 });
  block[8] = 2;
  new DataView(block.buffer).setUint32(28, crc32(block.subarray(0, 28)), true);
  world.disk.bytes(POSITION).set(block);
  expect(() => world.open()).toThrow(/SHERD_DATA_FORMAT: log\/position has format version 2/);
});

test("on a full disk the position is kept up to date, and only its creation fails", () => {
  const { world, log, spoilEnd } = written();
  world.disk.capacityBytes = world.disk.usedBytes();
  world.close(log);
  world.append(world.open(), G1, entries(7, 7, 2));
  crashAfter(world, WINDOW_MS);
  spoilEnd("zeros");
  expect(() => world.open()).toThrow(LOST);
  world.disk.lose(POSITION);
  world.disk.capacityBytes = world.disk.usedBytes();
  expect(() => world.open()).toThrow(Fatal);
  expect(() => world.open()).toThrow(/SHERD_DISK_FULL: Writing log\/position/);
});

test("appends do not wait for a write of the position", () => {
  const { world, log } = written();
  let isHeld = false;
  world.disk.beforeRequest = (_request, path) => {
    isHeld ||= path === POSITION;
    world.disk.slowFactor = path === POSITION ? 10_000 : 2;
  };
  world.runUntil(() => isHeld);
  const sinceMs = world.nowMs;
  for (let at = 7; at < 17; at += 1) world.append(log, G1, entries(at, at, 2));
  expect(world.nowMs - sinceMs).toBeLessThanOrEqual(20);
});

test("a busy WAL writes its position once in 75 ms, and an idle one stops writing", () => {
  const { world, log } = written();
  const writes: string[] = [];
  world.disk.beforeRequest = (_request, path) => writes.push(path);
  for (const untilMs = world.nowMs + 760; world.nowMs < untilMs; ) world.append(log, G1, [], hardState(2, 7, 0));
  expect(writes.filter((path) => path === POSITION)).toHaveLength(10);
  world.run();
  writes.length = 0;
  world.tick(log, 100);
  expect(writes).toEqual([]);
});
