/** Applies a node's memory budget to the components that `compose.ts` opens. */

import { isMainThread } from "node:worker_threads";
import { type MemoryBudget, RateLimitedLog } from "../core/base/index.ts";
import type { Env } from "../core/env/index.ts";
import type { Node } from "../core/node/index.ts";
import type { RaftCore } from "../core/raft/index.ts";
import type { Store, StoreOptions } from "../core/storage/store/index.ts";
import { indexedEntriesMaxFor, type LogOptions } from "../core/storage/wal/index.ts";
import type { LevelEngineOptions, ThreadEngine } from "../platform/leveldb/index.ts";
import { availableMemory, residentBytes, returnedBytesMax, ThreadHeap } from "../platform/memory.ts";
import { limitYoungGeneration } from "../platform/young-generation.ts";
import { MemoryController } from "./memory-controller.ts";
import { MemoryGuard } from "./memory-guard.ts";
import type { NodeConfig } from "./node-config.ts";
import type { NodeTls } from "./tls.ts";

/**
 * V8 sizes its young generation by the host's memory. The row cache cannot make up for that growth later, because the
 * C library keeps the memory of evicted rows.
 */
const YOUNG_GENERATION_FRACTION = 1 / 16;

const mib = (bytes: number): number => Math.round(bytes / 1024 / 1024);

export const engineLimits = (budget: MemoryBudget): Omit<LevelEngineOptions, "path"> => ({
  blockCacheBytes: budget.blockCacheBytes,
  tableCacheBytes: budget.tableCacheBytes,
  writeBufferBytes: budget.flushBytes / 2,
});

export const storeLimits = (budget: MemoryBudget): StoreOptions => ({
  cacheBytesMax: budget.rowCacheBytes,
  keyIndexBytesMax: budget.keyIndexBytes,
  keyFilterBytesMax: budget.keyFilterBytes,
  flushBytes: budget.flushBytes,
  memtableBytesMax: budget.memtableBytes,
  throttlesWrites: true,
  fetchedBytesMax: budget.fetchedBytes,
});

interface BudgetedParts {
  readonly engine: ThreadEngine;
  readonly store: Store;
  readonly raft: RaftCore;
  readonly node: Node;
}

/** Creates the controller, and logs how the budget is divided. */
export function controlMemory(
  budget: MemoryBudget,
  { log }: Pick<Env, "log">,
  { engine, store, raft, node }: BudgetedParts,
  { clients }: NodeTls,
): MemoryController {
  limitYoungGeneration(budget.totalBytes * YOUNG_GENERATION_FRACTION);
  const heap = new ThreadHeap(({ message }) => {
    const advice = "so RSS may exceed the memory budget; use Node.js 26, or leave more memory free";
    log("warn", `this version of Node.js cannot call malloc_trim, ${advice}`, { error: message });
  });
  const warnings = new RateLimitedLog({ log });
  const controller = new MemoryController(budget, {
    heap,
    // An embedded node shares its process with a program that the budget does not limit.
    residentBytes: isMainThread ? () => heap.residentBytes : () => 0,
    ...(isMainThread && { guard: new MemoryGuard(budget.totalBytes, heap, residentBytes) }),
    returnedBytesMax: isMainThread ? returnedBytesMax() : 0,
    searchBytes: () => node.components.host.indexing.searchBytes + node.aggregationMemory.bytes,
    engineBytes: engine.memoryBytes,
    raftBytes: () => raft.counters.heldBytes,
    tlsConnections: () => clients?.identity.connections ?? 0,
    onTooManyTlsConnections: (connections) => {
      const message = `the memory budget has room for ${budget.tlsConnections} TLS connections, and more are open, so RSS may exceed it; raise memoryMib`;
      warnings.log(performance.now(), "warn", "TLS connections", message, { connections });
    },
    rows: () => store,
    hasIndexes: () => store.keyspaces.some(({ keyObserver }) => keyObserver !== undefined),
    limitSearches: (bytes) => {
      node.components.host.indexing.sharedSearchBytes = bytes;
    },
    limitRowCache: (bytes) => store.limitCache(bytes),
    limitKeyIndex: (bytes, shrinkAboveBytes) => store.limitKeyIndex(bytes, shrinkAboveBytes),
  });
  node.components.busyNodes.onLongWork = (nowMs) => controller.onLongWork(nowMs);
  log("info", `the memory budget is ${mib(budget.totalBytes)} MiB`, {
    rowCacheMib: mib(controller.rowCacheLimitBytes),
    memtableMib: mib(budget.memtableBytes),
    keyIndexMib: mib(controller.keyIndexLimitBytes),
    tableCacheMib: mib(budget.tableCacheBytes),
    inputMib: mib(budget.inputBytes),
    outputMib: mib(budget.outputBytes),
  });
  const available = availableMemory().bytes;
  if (budget.totalBytes > available) {
    const advice = "the system may kill the node under load. Lower memoryMib or cacheMib, or provide more memory";
    log("warn", `the memory budget exceeds the ${mib(available)} MiB that this process may use, so ${advice}`);
  }
  return controller;
}

export const logOptions = ({ budget, walRetentionBytes }: NodeConfig): LogOptions => ({
  absentBytesMax: walRetentionBytes,
  indexedEntriesMax: indexedEntriesMaxFor(budget.totalBytes),
});
