import { totalmem } from "node:os";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { inheritedMemoryLimit } from "./cgroup.ts";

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

/** The JavaScript memory of one thread. */
export interface Heap {
  /** The size of the heap and of all buffers, including garbage but not WebAssembly memories. */
  bytes(): number;
  /** Runs a full garbage collection. A background thread frees the buffers a few milliseconds later. */
  collect(): void;
}

/** `process.memoryUsage` reads a file, so it is called again only when V8's own counters have moved by this much. */
const REMEASURE_BYTES = 1024 * 1024;

export class ThreadHeap implements Heap {
  /** The RSS of the process when `bytes` last measured the heap. */
  residentBytes = 0;
  #bytes = 0;
  #counted = Number.NEGATIVE_INFINITY;
  #gc: (() => void) | undefined;

  bytes(): number {
    const { used_heap_size: used, external_memory: external } = getHeapStatistics();
    if (Math.abs(used + external - this.#counted) >= REMEASURE_BYTES) {
      this.#counted = used + external;
      const { heapTotal, arrayBuffers, rss } = process.memoryUsage();
      this.residentBytes = rss;
      this.#bytes = heapTotal + arrayBuffers;
    }
    return this.#bytes;
  }

  collect(): void {
    this.#gc ??= globalThis.gc === undefined ? exposedCollector() : () => globalThis.gc?.();
    this.#gc();
    this.#counted = Number.NEGATIVE_INFINITY;
  }
}

/** The flag affects only contexts that are created while it is set, so a program that embeds a node sees no change. */
function exposedCollector(): () => void {
  setFlagsFromString("--expose-gc");
  const gc = runInNewContext("gc") as () => void;
  setFlagsFromString("--no-expose-gc");
  return gc;
}
