import { concurrentReadsMax } from "../thread-pool.ts";
import type { DiskWorker } from "./disk-worker.ts";
import type { Extent, Files, PageCacheLoader } from "./files.ts";

type Worker = Pick<DiskWorker, "load" | "takeLoaded">;

/** Loads extents of real files through the disk worker, and keeps their descriptors valid meanwhile. */
export class DiskLoader implements PageCacheLoader {
  /**
   * These files postpone closing a descriptor that is being read, because its number could be given to any other file
   * of the process. A file is removed only after it is closed, because otherwise this thread would free its blocks.
   */
  readonly files: Files;
  readonly #disk: Files;
  readonly #worker: Worker;
  readonly #loads: Map<number, { readonly extents: readonly Extent[]; readonly done: () => void }> = new Map();
  readonly #toClose: Set<number> = new Set();
  /** Each path has the descriptors that were still to be closed when it was removed. */
  readonly #toRemove: Map<string, Set<number>> = new Map();
  #lastId = 0;

  constructor(disk: Files, worker: Worker) {
    this.#disk = disk;
    this.#worker = worker;
    this.files = {
      ...disk,
      close: (file) => {
        if (this.#isInUse(file)) this.#toClose.add(file);
        else disk.close(file);
      },
      remove: (path) => {
        if (this.#toClose.size > 0) this.#toRemove.set(path, new Set(this.#toClose));
        else disk.remove(path);
      },
    };
  }

  get isAvailable(): boolean {
    return concurrentReadsMax() > 0;
  }

  get isIdle(): boolean {
    return this.#loads.size === 0;
  }

  load(extents: readonly Extent[], done: () => void): void {
    this.#lastId += 1;
    this.#loads.set(this.#lastId, { extents, done });
    this.#worker.load(this.#lastId, extents);
  }

  /** Calls back the loads that have completed. */
  poll(): void {
    while (!this.isIdle) {
      const id = this.#worker.takeLoaded();
      if (id === undefined) return;
      this.#loads.get(id)?.done();
      this.#loads.delete(id);
      for (const file of this.#toClose) if (!this.#isInUse(file)) this.#close(file);
    }
  }

  #close(file: number): void {
    this.#toClose.delete(file);
    this.#disk.close(file);
    for (const [path, awaited] of this.#toRemove) {
      awaited.delete(file);
      if (awaited.size > 0) continue;
      this.#toRemove.delete(path);
      this.#disk.remove(path);
    }
  }

  #isInUse(file: number): boolean {
    for (const { extents } of this.#loads.values()) if (extents.some((extent) => extent.file === file)) return true;
    return false;
  }
}
