/** SCAN in a script returns the same pages wherever the keys are, and a loop takes linear time. */
import { afterEach, describe, expect, test, vi } from "vitest";
import { LEVEL_6, SLOT_COUNT } from "../../packages/server/src/core/base/index.ts";
import { restrictedScript } from "../../packages/server/src/core/execution/commands/index.ts";
import { OverlayChanges } from "../../packages/server/src/core/execution/commands/machinery/runtime/overlay-changes.ts";
import { shown } from "../../packages/server/src/core/execution/commands/testing/rows.ts";
import { ListedSlots } from "../../packages/server/src/core/execution/state-machine/index.ts";
import { RowLookups } from "../../packages/server/src/core/execution/state-machine/rows/row-lookups.ts";
import {
  type Parsed,
  parse,
  TestCluster,
} from "../../packages/server/src/core/replication/coordinator/testing/cluster.ts";
import { KeyScanner } from "../../packages/server/src/core/storage/store/scans/key-scanner.ts";

/** Deletes all matches in one call, like the group flush of WordPress' Redis Object Cache. */
const FLUSH_GROUP = `local cursor, deleted = 0, 0
  repeat
    local page = redis.call('scan', cursor, 'match', ARGV[1])
    for _, key in ipairs(page[2]) do redis.call('del', key) deleted = deleted + 1 end
    cursor = tonumber(page[1])
  until cursor == 0
  return deleted`;
const PAGE = "return redis.call('scan', unpack(ARGV))";
const PAGE_SIZE = "return #redis.call('scan', unpack(ARGV))[2]";

afterEach(() => void vi.restoreAllMocks());

function withSetting(text: string, ...words: string[]): Parsed {
  const { spec, slot, args } = parse(["eval", text, "0", ...words]) as Parsed;
  return { ...restrictedScript(spec, args, "", false, true), slot };
}

/** Runs the request on the only shard, or else on the coordinator. */
function run(cluster: TestCluster, request: Parsed): string {
  const { spec, slot, args } = request;
  if (cluster.shards.length === 1) return shown(cluster.shardOf(slot).apply(spec.opcode, slot, args));
  let reply = "no reply";
  cluster.submit(request, (given) => (reply = shown(given)));
  cluster.runUntilIdle();
  return reply;
}

const paged = (cluster: TestCluster, text: string, ...args: string[]): string =>
  run(cluster, withSetting(text, ...args));
const plain = (cluster: TestCluster, text: string, ...args: string[]): string =>
  run(cluster, parse(["eval", text, "0", ...args]) as Parsed);

function filled(cluster: TestCluster, count: number): TestCluster {
  expect(plain(cluster, `for i = 1, ${count} do redis.call('set', 'k' .. i, 1) end`)).toBe("(nil)");
  return cluster;
}

describe.each([1, 3])("with %i shards", (shards) => {
  test("the request decides whether a small database has pages, and COUNT decides their size", () => {
    const cluster = filled(new TestCluster(shards), 3_000);
    expect(plain(cluster, PAGE_SIZE, "7", "count", "10")).toBe("3000");
    expect(Number(paged(cluster, PAGE_SIZE, "0", "count", "10"))).toBeCloseTo(1_000, -1);
    expect(Number(paged(cluster, PAGE_SIZE, "0", "count", "2000"))).toBeCloseTo(2_000, -1);
    expect(paged(cluster, PAGE, String(77 * SLOT_COUNT + 9_000))).toBe(paged(cluster, PAGE, "9000"));
    expect(paged(cluster, PAGE_SIZE, "0", "type", "hash")).toBe("0");
  });

  test("a page and its charges are the same for unflushed, stored and previously listed keys", () => {
    const cluster = filled(new TestCluster(shards), 3_000);
    expect(paged(cluster, FLUSH_GROUP, "*7")).toBe("300");
    const { keyPage } = RowLookups.prototype;
    let left: number[] = [];
    vi.spyOn(RowLookups.prototype, "keyPage").mockImplementation(function (this: RowLookups, from, count) {
      const page = keyPage.call(this, from, count);
      left = [this.workLeft, this.valuesLeft, this.lookupsLeft];
      return page;
    });
    const warm = [paged(cluster, PAGE, "5000"), left];
    for (const shard of cluster.shards) shard.restart();
    expect([paged(cluster, PAGE, "5000"), left]).toEqual(warm);
    expect(paged(cluster, `redis.call('scan', 0, 'count', 9999) ${PAGE}`, "5000")).toBe(warm[0]);
  });

  test("pages show the script's own writes once, and no expired key", () => {
    const cluster = filled(new TestCluster(shards), 3_000);
    cluster.direct("pexpire k3 5");
    cluster.clock.nowMs += 10;
    const text = `redis.call('del', 'k1') redis.call('scan', 0) redis.call('set', 'k2', 2)
      for i = 1, 50 do redis.call('mset', 'a' .. i, 1, 'b' .. i, 1) end
      redis.call('select', 1) redis.call('set', 'elsewhere', 1) redis.call('select', 0)
      local cursor, count = '0', 0
      repeat local page = redis.call('scan', cursor) cursor, count = page[1], count + #page[2] until cursor == '0'
      return count`;
    expect(paged(cluster, text)).toBe("3098");
  });

  test("a loop over a large database is linear, and one page lists little more than itself", () => {
    const cluster = filled(new TestCluster(shards), 101_000);
    const memtableWalks = vi.spyOn(KeyScanner.prototype, "scan");
    const listings = vi.spyOn(ListedSlots.prototype, "add");
    expect(Number(plain(cluster, PAGE_SIZE, "0"))).toBeCloseTo(1_000, -2);
    expect(Math.max(...listings.mock.calls.map(([{ end }]) => end))).toBeLessThan(SLOT_COUNT / 50);
    const pages = vi.spyOn(ListedSlots.prototype, "page");
    const visitsOfAllWrites = vi.spyOn(OverlayChanges.prototype, "toArray");
    expect(plain(cluster, FLUSH_GROUP, "*77")).toBe("1010");
    expect(memtableWalks.mock.calls.length).toBeLessThan(40);
    expect(pages.mock.calls.length).toBeLessThan(500);
    expect(visitsOfAllWrites.mock.calls.length).toBeLessThan(30);
    expect(plain(cluster, PAGE_SIZE, "0")).toBe("99990");
  });

  test("the listings and restarts of a script are few, whatever the order of its cursors", () => {
    const cluster = filled(new TestCluster(shards), 30_000);
    const listings = vi.spyOn(ListedSlots.prototype, "add");
    const pages = vi.spyOn(ListedSlots.prototype, "page");
    const calls = 60;
    const counts = ["8000 + i", "8000 - i", "i * 270", "16383 - i * 270", "i * i * 7919 % 16384"].map((cursor) => {
      listings.mockClear();
      pages.mockClear();
      const count = paged(
        cluster,
        `local n = 0 for i = 0, ${calls} do n = n + #redis.call('scan', ${cursor})[2] end return n`,
      );
      expect.soft(listings.mock.calls.length, cursor).toBeLessThanOrEqual(4 * (shards + 1));
      expect.soft(pages.mock.calls.length, cursor).toBeLessThan(3 * calls);
      return Number(count);
    });
    expect(Math.min(...counts)).toBeGreaterThan(55_000);
  });

  test("a slot with too many keys fails only the pages that contain it", () => {
    const cluster = filled(new TestCluster(shards), 2_000);
    cluster.direct(["eval", "for i = 1, 100001 do redis.call('set', '{a}' .. i, 1) end", "1", "a"]);
    expect(plain(cluster, FLUSH_GROUP, "k*")).toContain("each hash slot has at most 100000 keys");
    expect(Number(plain(cluster, PAGE_SIZE, "0"))).toBeCloseTo(1_000, -1);
  });
});

test("the coordinator's pages follow the earlier requests of the batch, SWAPDB and FLUSHDB", () => {
  const cluster = filled(new TestCluster(3), 2);
  for (const line of ["del k1 k2", "set new 1"]) cluster.submit(parse(line.split(" ")) as Parsed, () => {});
  expect(paged(cluster, PAGE, "0")).toBe('["0" ["new"]]');
  expect(paged(cluster, `redis.call('swapdb', 0, 1) ${PAGE}`, "0")).toBe('["0" []]');
  expect(paged(cluster, `redis.call('select', 1) ${PAGE}`, "0")).toBe('["0" ["new"]]');
  const flush = "redis.call('select', 1) redis.call('flushdb') redis.call('set', 'last', 1)";
  expect(paged(cluster, `${flush} ${PAGE}`, "0")).toBe('["0" ["last"]]');
});

test("level 6 keeps its limit", () => {
  const cluster = filled(new TestCluster(1, undefined, undefined, LEVEL_6), 100_001);
  expect(plain(cluster, PAGE, "0")).toContain("at most 100000 keys; find the keys with SCAN beforehand");
});
