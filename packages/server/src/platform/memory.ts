import { totalmem } from "node:os";
import { constants, PerformanceObserver, type PerformanceObserverEntryList } from "node:perf_hooks";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { isMainThread } from "node:worker_threads";
import { inheritedMemoryLimit } from "./cgroup.ts";
import { loadMallocTrim } from "./malloc-trim.ts";
import { systemFileText } from "./system-file.ts";

export interface AvailableMemory {
  readonly bytes: number;
  /** True if `bytes` is the limit of a container or a service, and false if other programs share it. */
  readonly isLimit: boolean;
}

/** The memory that this process shares with others: the host's, or the lower limit of a parent control group. */
export function sharedMemoryBytes(inheritedLimit: number = inheritedMemoryLimit()): number {
  return inheritedLimit === process.constrainedMemory() ? totalmem() : Math.min(totalmem(), inheritedLimit);
}

/** The memory available to this process: the shared memory, or the limit of its own control group if that is lower. */
export function availableMemory(host: number = sharedMemoryBytes()): AvailableMemory {
  const limit = process.constrainedMemory();
  return limit > 0 && limit < host ? { bytes: limit, isLimit: true } : { bytes: host, isLimit: false };
}

const INITIAL_ENVIRONMENT = "/proc/self/environ";
/** The size of a block of the row cache. */
const MAPPED_BYTES_MAX = 256 * 1024;

/** glibc maps this much in such blocks, and takes further ones from its heap. */
const MAPPED_TOTAL_BYTES_MAX = 16_384 * MAPPED_BYTES_MAX;

/**
 * Returns the size up to which the blocks of a row cache leave RSS when they are evicted. It is 0 unless the process has
 * started with the settings of `bin/allocator.cjs`.
 */
export function returnedBytesMax(): number {
  const environment = systemFileText(INITIAL_ENVIRONMENT);
  const thresholdBytes = Number(/(?:^|\0)MALLOC_MMAP_THRESHOLD_=(\d+)/.exec(environment)?.[1]);
  return thresholdBytes <= MAPPED_BYTES_MAX ? MAPPED_TOTAL_BYTES_MAX : 0;
}

/** `process.memoryUsage` throws if it cannot read /proc/self/stat. V8's own counters then stand in for it. */
export function memoryUsage(): NodeJS.MemoryUsage {
  try {
    return process.memoryUsage();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    const { total_heap_size: heapTotal, used_heap_size: heapUsed, external_memory: external } = getHeapStatistics();
    return { rss: heapTotal + external, heapTotal, heapUsed, external, arrayBuffers: external };
  }
}

/** Returns the RSS of the process, or 0 if it cannot be read. This is much cheaper than `memoryUsage`. */
export function residentBytes(): number {
  try {
    return process.memoryUsage.rss();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    return 0;
  }
}

/** The JavaScript memory of one thread. */
export interface Heap {
  /** The size of the heap and of all buffers, including garbage but not WebAssembly memories. */
  bytes(): number;
  /** Runs a full garbage collection. A background thread frees the buffers a few milliseconds later. */
  collect(): void;
  /**
   * Asks V8 to start a collection by itself before its objects have grown by this much. That one is incremental, so it
   * pauses the thread far more briefly than `collect`. The limit takes effect after the next collection.
   */
  limitGrowth(bytes: number): void;
  /** Gives the free pages of the C library back to the system, where that is possible. */
  trim(): void;
  /** The number of full collections so far, including those that V8 has started. */
  readonly collections: number;
}

/** `process.memoryUsage` reads a file, so it is called again only when V8's own counters have moved by this much. */
const REMEASURE_BYTES = 1024 * 1024;

/** `bin/v8-flags.cjs` starts with this, and says why. */
const GROWTH_PERCENT_MAX = 300;
/** Flags would also affect a program that embeds the node. `bin/v8-flags.cjs` has the same limit for the version. */
const MAY_SET_FLAGS = isMainThread && Number.parseInt(process.versions.node, 10) <= 26;

export class ThreadHeap implements Heap {
  /** The RSS of the process when `bytes` last measured the heap. */
  residentBytes = 0;
  collections = 0;
  #bytes = 0;
  #usedBytes = 1;
  #counted = Number.NEGATIVE_INFINITY;
  #growthPercent = GROWTH_PERCENT_MAX;
  #trim: (() => void) | undefined;
  #gc: (() => void) | undefined;
  readonly #onTrimFailed: (error: Error) => void;

  /** `onTrimFailed` is called once if this system should be able to trim, but cannot. */
  constructor(onTrimFailed: (error: Error) => void) {
    this.#onTrimFailed = onTrimFailed;
    const count = (list: PerformanceObserverEntryList): void => {
      for (const { detail } of list.getEntries() as readonly { readonly detail?: unknown }[])
        if ((detail as { readonly kind: number }).kind === constants.NODE_PERFORMANCE_GC_MAJOR) this.collections += 1;
    };
    new PerformanceObserver(count).observe({ entryTypes: ["gc"] });
  }

  bytes(): number {
    const { used_heap_size: used, external_memory: external } = getHeapStatistics();
    this.#usedBytes = used;
    if (Math.abs(used + external - this.#counted) >= REMEASURE_BYTES) {
      this.#counted = used + external;
      const { heapTotal, arrayBuffers, rss } = memoryUsage();
      this.residentBytes = rss;
      this.#bytes = heapTotal + arrayBuffers;
    }
    return this.#bytes;
  }

  limitGrowth(bytes: number): void {
    const percent = Math.min(GROWTH_PERCENT_MAX, Math.ceil((10 * bytes) / this.#usedBytes) * 10);
    if (MAY_SET_FLAGS && percent !== this.#growthPercent) setFlagsFromString(`--heap-growing-percent=${percent}`);
    this.#growthPercent = percent;
  }

  trim(): void {
    this.#trim ??= loadMallocTrim(this.#onTrimFailed) ?? (() => {});
    this.#trim();
    this.#counted = Number.NEGATIVE_INFINITY;
  }

  collect(): void {
    this.#gc ??= globalThis.gc === undefined ? exposedCollector() : () => globalThis.gc?.();
    this.#gc();
    this.#counted = Number.NEGATIVE_INFINITY;
  }

  /** Runs a full garbage collection, and returns when the freed memory has left RSS. */
  reclaim(): void {
    if (MAY_SET_FLAGS) setFlagsFromString("--no-concurrent-array-buffer-sweeping");
    this.collect();
    if (MAY_SET_FLAGS) setFlagsFromString("--concurrent-array-buffer-sweeping");
    this.trim();
  }
}

/** The flag affects only contexts that are created while it is set, so a program that embeds a node sees no change. */
function exposedCollector(): () => void {
  setFlagsFromString("--expose-gc");
  const gc = runInNewContext("gc") as () => void;
  setFlagsFromString("--no-expose-gc");
  return gc;
}
