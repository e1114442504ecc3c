import { expect, test } from "vitest";
import { MEMORY_BUDGET_BYTES_MIN, memoryBudget } from "../core/base/index.ts";
import { defaultMemoryMib } from "./default-budget.ts";
import { MemoryController } from "./memory-controller.ts";

const MIB = 1024 * 1024;

/** A node whose row cache is always full, and whose evicted rows are garbage until a collection. */
class Model {
  readonly controller: MemoryController;
  otherBytes = 30 * MIB;
  engineBytes = 20 * MIB;
  garbageBytes = 0;
  cacheBytes = 0;
  keyIndexBytes = 0;
  shrinkAboveBytes = 0;
  residentBytes = 0;
  tlsConnections = 0;
  warnings = 0;
  hasIndexes = false;

  searchBytes = 0;
  sharedSearchBytes = 0;
  readonly heap = {
    bytes: () => this.heapBytes,
    collections: 0,
    collect: () => {
      this.garbageBytes = 0;
      this.heap.collections += 1;
    },
    trims: 0,
    trim: () => {
      this.heap.trims += 1;
    },
    growthBytes: 0,
    limitGrowth: (bytes: number) => {
      this.heap.growthBytes = bytes;
    },
  };

  constructor(totalMib: number, cacheMib?: number, returnsFreedMemory = false) {
    this.controller = new MemoryController(memoryBudget(totalMib * MIB, cacheMib && cacheMib * MIB), {
      heap: this.heap,
      returnedBytesMax: returnsFreedMemory ? 4096 * MIB : 0,
      searchBytes: () => this.searchBytes,
      engineBytes: () => this.engineBytes,
      raftBytes: () => 0,
      tlsConnections: () => this.tlsConnections,
      onTooManyTlsConnections: () => {
        this.warnings += 1;
      },
      rows: () => ({ cacheBytes: this.cacheBytes, memtableBytes: 0, keyIndexBytes: this.keyIndexBytes }),
      hasIndexes: () => this.hasIndexes,
      residentBytes: () => this.residentBytes,
      limitKeyIndex: (_bytes, shrinkAboveBytes) => {
        this.shrinkAboveBytes = shrinkAboveBytes;
      },
      limitSearches: (bytes) => {
        this.sharedSearchBytes = bytes;
      },
      limitRowCache: (bytes) => {
        this.garbageBytes += Math.max(0, this.cacheBytes - bytes);
        this.cacheBytes = bytes;
      },
    });
  }

  get heapBytes(): number {
    return this.otherBytes + this.keyIndexBytes + this.cacheBytes + this.garbageBytes;
  }

  /** Runs ticks that each produce this much garbage. Returns the peak of the heap and the engine together. */
  run(ticks: number, garbageMib: number): number {
    let peak = 0;
    for (let tick = 0; tick < ticks; tick += 1) {
      this.garbageBytes += garbageMib * MIB;
      peak = Math.max(peak, this.heapBytes + this.engineBytes);
      this.controller.tick();
    }
    return peak;
  }
}

test("an idle node gives most of its budget to the row cache, and forces no collection", () => {
  const node = new Model(4_096);
  node.run(100, 0);
  expect(node.cacheBytes).toBeGreaterThan(2_400 * MIB);
  expect(node.controller.forcedCollections).toBe(0);
  expect(new Model(4_096, 8).cacheBytes).toBe(8 * MIB);
});

test("garbage is collected within the budget, and costs the row cache little", () => {
  const node = new Model(1_024);
  const full = node.cacheBytes;
  expect(node.run(1_000, 5)).toBeLessThan(800 * MIB);
  expect(node.cacheBytes).toBeGreaterThan(full - 10 * MIB);
  expect(node.controller.forcedCollections).toBeLessThan(50);
});

test("the row cache yields to clients and the engine, and takes the clients' memory back", () => {
  const node = new Model(1_024);
  // The engine has used up its reserve.
  node.engineBytes = 200 * MIB;
  node.run(60, 2);
  node.garbageBytes = 0;
  node.run(1, 0);
  const full = node.cacheBytes;
  node.otherBytes += 200 * MIB;
  node.engineBytes += 100 * MIB;
  node.run(60, 2);
  expect(node.run(100, 2)).toBeLessThan(800 * MIB);
  expect(node.cacheBytes).toBeLessThanOrEqual(full - 300 * MIB);
  node.otherBytes -= 200 * MIB;
  node.garbageBytes = 0;
  node.run(1, 0);
  expect(node.cacheBytes).toBe(full - 100 * MIB);
});

test("the rows that made room for another user are collected at once", () => {
  const node = new Model(1_024);
  node.otherBytes += 200 * MIB;
  node.run(4, 0);
  expect(node.garbageBytes).toBe(0);
});

test("a node that is over its budget keeps a small row cache, and does not collect on every tick", () => {
  const node = new Model(512);
  node.otherBytes = 1_024 * MIB;
  node.run(100, 0);
  expect(node.cacheBytes).toBe(16 * MIB);
  expect(node.controller.forcedCollections).toBeLessThanOrEqual(2);
});

test("the rows of an emptied cache are collected, although the node is idle and within its budget", () => {
  const node = new Model(4_096);
  node.run(1, 0);
  [node.garbageBytes, node.cacheBytes] = [node.cacheBytes, 0];
  node.run(1, 0);
  expect(node.garbageBytes).toBe(0);
});

test("a full row cache leaves room for the engine's growth, and for what only RSS shows", () => {
  const node = new Model(2_048);
  const { tableCacheBytes, memtableBytes } = memoryBudget(2_048 * MIB);
  const unmeasuredBytes = 400 * MIB;
  let heapPeakBytes = 0;
  // The cache fills first and the engine later. RSS never falls.
  for (let tick = 0; tick < 400; tick += 1) {
    node.cacheBytes = Math.min(node.controller.rowCacheLimitBytes, tick * 10 * MIB);
    if (tick > 200) node.engineBytes += tableCacheBytes / 200;
    heapPeakBytes = Math.max(heapPeakBytes, node.heapBytes);
    node.residentBytes = heapPeakBytes + node.engineBytes + unmeasuredBytes;
    node.run(1, 5);
  }
  expect(node.residentBytes + memtableBytes).toBeLessThan(2_048 * MIB);
  // An emptied cache can fill again, because it reuses the memory that RSS still includes.
  node.cacheBytes = 0;
  node.run(10, 0);
  expect(node.controller.rowCacheLimitBytes).toBeGreaterThan(800 * MIB);
});

test("the row cache leaves room for TLS connections, and more than fit cause a warning", () => {
  const node = new Model(1_024);
  node.tlsConnections = memoryBudget(1_024 * MIB).tlsConnections;
  node.otherBytes += node.tlsConnections * 16 * 1024;
  const outsideHeapBytes = 148 * MIB + node.tlsConnections * 50 * 1024;
  for (let tick = 0; tick < 100; tick += 1) {
    node.residentBytes = node.heapBytes + node.engineBytes + outsideHeapBytes;
    node.run(1, 5);
  }
  expect(node.run(100, 5) + outsideHeapBytes).toBeLessThan(1_024 * MIB);
  expect(node.warnings).toBe(0);
  node.tlsConnections += 1;
  node.run(1, 0);
  expect(node.warnings).toBe(1);
});

test("the key index takes the row cache's memory down to a floor, and shrinks only when the cache has nothing left", () => {
  const node = new Model(2_048);
  node.keyIndexBytes = node.controller.keyIndexLimitBytes;
  node.run(10, 0);
  expect(node.keyIndexBytes).toBeGreaterThan(800 * MIB);
  expect(node.cacheBytes).toBe(memoryBudget(2_048 * MIB).rowCacheFloorBytes);
  const mustShrinkAfter = (mib: number): boolean => {
    node.otherBytes += mib * MIB;
    node.run(100, 5);
    return node.keyIndexBytes > node.shrinkAboveBytes;
  };
  expect([200, 200].map(mustShrinkAfter)).toEqual([false, true]);
});

test.each([64, 512, 1_024, 2_048, 8_192])("the default budget holds a chosen row cache of %i MiB", (cacheMib) => {
  const node = new Model(defaultMemoryMib(1, cacheMib, { bytes: 0, isLimit: false }), cacheMib);
  node.keyIndexBytes = (cacheMib * MIB) / 10;
  node.run(10, 0);
  expect(node.cacheBytes).toBe(cacheMib * MIB);
});

test("the limits that can be reached at once fit into every budget", () => {
  for (let total = MEMORY_BUDGET_BYTES_MIN; total < 2 ** 40; total *= 1.25) {
    const { inputBytes, outputBytes, keyIndexBytes, keyFilterBytes, tableCacheBytes } = memoryBudget(total);
    expect(inputBytes + outputBytes + keyIndexBytes + keyFilterBytes + tableCacheBytes).toBeLessThan(
      0.75 * total - 160 * MIB,
    );
    // The largest command of format level 2 fits twice, as it must for MULTI.
    expect(inputBytes).toBeGreaterThan(17 * MIB);
  }
});

test("near the budget, garbage is collected although the heap is below its limit", () => {
  const collections = (residentMib: number): number => {
    const node = new Model(512, 16);
    node.residentBytes = residentMib * MIB;
    node.run(6, 5);
    return node.controller.forcedCollections;
  };
  expect(collections(300)).toBe(0);
  expect(collections(490)).toBeGreaterThan(0);
});

test("the row cache leaves room for the batches and merges of search indexes", () => {
  const node = new Model(1_024);
  const full = node.cacheBytes;
  node.hasIndexes = true;
  node.run(3, 0);
  expect(Math.round((full - node.cacheBytes) / MIB)).toBe(102);
});

test("under pressure, the key index leaves room for search indexes too", () => {
  const node = new Model(512);
  node.otherBytes = 200 * MIB;
  node.run(5, 30);
  expect(node.controller.keyIndexLimitBytes).toBe(32 * MIB);
  node.hasIndexes = true;
  node.run(1, 0);
  expect(node.controller.keyIndexLimitBytes).toBe(8 * MIB);
});

test("a larger budget never gets a smaller row cache, also where glibc stops mapping its blocks", () => {
  const caches = Array.from({ length: 80 }, (_, at) => new Model(3_000 + 64 * at, undefined, true).cacheBytes);
  const mibs = caches.map((bytes) => Math.round(bytes / MIB));
  expect(mibs).toEqual(mibs.toSorted((one, other) => one - other));
  expect(caches.at(-1)).toBeGreaterThan(4096 * MIB);
});

test("if freed memory leaves RSS, the row cache gets the reserves, and yields when RSS shows another user", () => {
  const node = new Model(384, undefined, true);
  let hiddenBytes = 88 * MIB;
  const peakOver = (ticks: number): number => {
    let peak = 0;
    for (let tick = 0; tick < ticks; tick += 1) {
      node.residentBytes = hiddenBytes + node.run(1, 2);
      peak = Math.max(peak, node.residentBytes);
    }
    return peak;
  };
  expect(peakOver(200)).toBeLessThan(384 * MIB);
  expect(node.cacheBytes).toBeGreaterThan(new Model(384).cacheBytes + 50 * MIB);
  hiddenBytes += 60 * MIB;
  peakOver(60);
  expect(peakOver(200)).toBeLessThan(384 * MIB);
});

test.each([20, 25, 30, 35])(
  "%d MiB of garbage per tick fit into the smallest budget, and the cache recovers",
  (mib) => {
    const node = new Model(384, undefined, true);
    const peakOver = (ticks: number, garbageMib: number): number => {
      let peak = 0;
      for (let tick = 0; tick < ticks; tick += 1) {
        node.residentBytes = 104 * MIB + node.engineBytes + node.heapBytes + garbageMib * MIB;
        peak = Math.max(peak, node.residentBytes);
        node.run(1, garbageMib);
      }
      return peak;
    };
    peakOver(200, 1);
    const full = node.cacheBytes;
    peakOver(10, mib);
    expect(peakOver(200, mib)).toBeLessThan(384 * MIB);
    peakOver(2_400, 1);
    expect(node.cacheBytes).toBeGreaterThan(full - 2 * MIB);
  },
);

test("searches take their memory from the row cache at once", () => {
  const node = new Model(1_024);
  const full = node.cacheBytes;
  node.searchBytes = 200 * MIB;
  node.run(1, 0);
  expect(node.cacheBytes).toBe(full - 200 * MIB);
  expect(node.sharedSearchBytes).toBeCloseTo((full - 16 * MIB) / 3);
  node.searchBytes = 0;
  node.run(1_000, 0);
  expect(node.cacheBytes).toBe(full);
});

test("V8 is asked to collect before a collection must be forced, and the result lowers the cache's limit", () => {
  const node = new Model(1_024);
  const full = node.cacheBytes;
  node.otherBytes += 20 * MIB;
  node.run(3, 0);
  expect(node.heap.growthBytes).toBeLessThan(102 * MIB);
  node.heap.collect();
  node.run(2, 0);
  expect([node.cacheBytes, node.controller.forcedCollections]).toEqual([full - 20 * MIB, 0]);
});

test("free pages are given back only while RSS is high and grows", () => {
  const trimsAfter = (fromMib: number, mibPerTick: number): number => {
    const node = new Model(1_024);
    for (let tick = 0; tick < 100; tick += 1) {
      node.residentBytes = (fromMib + tick * mibPerTick) * MIB;
      node.run(1, 0);
    }
    return node.heap.trims;
  };
  expect([trimsAfter(500, 1), trimsAfter(900, 1), trimsAfter(900, 0)]).toEqual([0, 5, 1]);
});
