import { expect, test } from "vitest";
import { DISK_RESERVE_BYTES, type GroupId, index } from "../../base/index.ts";
import type { Log, LogHandler, LogOptions } from "./index.ts";
import { LOG_START_GRACE_MS } from "./limits.ts";
import { entries, G1, G2, hardState, held, SMALL, texts, World } from "./testing/world.ts";

const SEGMENT = SMALL.segmentBytes as number;
const OPTIONS: LogOptions = { ...SMALL, absentBytesMax: 10 * SEGMENT, pinnedBytesMax: 100 * SEGMENT };

/** A WAL whose follower needs all entries. */
class Leader {
  readonly world = new World();
  log: Log;

  constructor(options: LogOptions = {}, handler: Partial<LogHandler> = {}) {
    this.log = this.world.open({ ...OPTIONS, ...options }, handler);
    this.write(1);
  }

  write(segments: number, group: GroupId = G1): void {
    const { world, log } = this;
    for (const until = log.stats.segments + segments; log.stats.segments < until; world.tick(log, 1)) {
      const next = log.last(group) + 1;
      world.append(log, group, entries(next, next, 1, 2_000), hardState(1, 1, next));
      log.release(group, index(next), index(1));
    }
  }

  get segments(): number {
    return Math.ceil(this.log.retainedBytes / SEGMENT);
  }
}

test.each([
  [1, 4],
  [7, 7],
  [50, 10],
])("with data of %i segments, absent followers get %i, even if one of them has missed more", (data, kept) => {
  const leader = new Leader();
  leader.log.room.dataBytes = data * SEGMENT;
  const sizes = Array.from({ length: 15 }, () => {
    leader.write(1);
    return leader.segments;
  });
  expect([Math.max(...sizes), leader.segments]).toEqual([kept, kept]);
});

test("an idle group that is too large to rewrite keeps the entries of its absent follower", () => {
  const leader = new Leader();
  leader.log.room.dataBytes = 10 * SEGMENT;
  leader.world.append(leader.log, G2, entries(1, 3, 1, 1_000));
  leader.log.release(G2, index(3), index(1));
  leader.write(7);
  expect(leader.log.first(G2)).toBe(1);
});

test("nodes that share a disk leave room on it, and give way when something else fills it", () => {
  const leaders = [new Leader(), new Leader(), new Leader()];
  const files = (): number => leaders.reduce((sum, { world }) => sum + world.segmentPaths().length, 0);
  for (const capacity of [80, 40]) {
    for (let round = 0; round < 25; round += 1) {
      for (const leader of leaders) {
        leader.log.pin(G1, leader.log.first(G1));
        leader.log.room.setDiskFreeBytes(DISK_RESERVE_BYTES + (capacity - files()) * SEGMENT);
        leader.write(1);
      }
    }
    expect(files()).toBeGreaterThan(0.6 * capacity);
    expect(files()).toBeLessThan(0.9 * capacity);
  }
});

test("the memory of the index limits a pin", () => {
  const leader = new Leader({ indexedEntriesMax: 100 });
  const { log } = leader;
  log.pin(G1, index(1));
  leader.write(30);
  expect(log.last(G1) - log.first(G1)).toSatisfy((count: number) => count > 85 && count <= 100);
  expect(log.room.limitedBy).toBe("memory");
});

test("surplus files are deleted under load, and the rest is recovered", () => {
  const leader = new Leader();
  const { log, world } = leader;
  log.pin(G1, index(1));
  leader.write(20);
  expect(log.bytesFrom(G1, index(1))).toBeGreaterThan(19 * SEGMENT);
  log.pin(G1, undefined);
  leader.write(16);
  expect(world.segmentPaths()).toHaveLength(6);
  world.disk.crash();
  const after = world.open();
  expect(held(after, G1)).toEqual(texts(entries(after.first(G1), log.last(G1), 1)));
});

test("a long WAL outlasts a restart until its readers have had time to return", () => {
  const leader = new Leader();
  leader.log.pin(G1, index(1));
  leader.write(20);
  leader.world.disk.crash();
  leader.log = leader.world.open(OPTIONS);
  leader.write(2);
  expect(leader.log.first(G1)).toBe(1);
  leader.world.nowMs += LOG_START_GRACE_MS;
  leader.log.tick();
  expect(leader.segments).toBe(4);
});

test("old entries are flushed although a pin holds even older ones", () => {
  const asked = new Set<GroupId>();
  const leader = new Leader({}, { onFlushNeeded: ([group]) => void asked.add(group as GroupId) });
  leader.log.pin(G1, index(1));
  leader.write(2);
  leader.world.append(leader.log, G2, entries(1, 1, 1));
  leader.write(6);
  expect([...asked]).toEqual([G2]);
});

test("a reader that is far behind gets many entries per disk read, although other groups lie between them", () => {
  const world = new World();
  const log = world.open({ segmentBytes: 1024 * 1024 });
  for (let at = 1; at <= 160; at += 1) {
    world.append(log, G1, entries(at, at, 1));
    world.append(log, G2, entries(at, at, 1, 20_000));
  }
  expect(world.read(log, G1, 1, 101)).toHaveLength(100);
});

test.each([1, 3])("a group with %i KB that never flushes is blamed only if it alone keeps the WAL long", (count) => {
  const leader = new Leader({ voteOnlyBytesMax: SEGMENT });
  const { log, world } = leader;
  world.append(log, G2, entries(1, count, 1, 1_000));
  log.pin(G1, log.last(G1));
  for (let segment = 0; segment < 12; segment += 1) {
    leader.write(1);
    expect(log.exceedsRetention(G2)).toBe(false);
  }
  log.pin(G1, undefined);
  log.tick();
  expect(log.exceedsRetention(G2)).toBe(count === 3);
});
