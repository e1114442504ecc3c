import { unlinkSync } from "node:fs";
import { getSystemErrorName } from "node:util";
import { MessageChannel, type MessagePort, receiveMessageOnPort, type Worker } from "node:worker_threads";
import { type OperationTable } from "../disk-operations.ts";
import { skipsSyncs } from "../syncs.ts";
import { startThread } from "../thread.ts";
import type { Extent } from "./files.ts";
import { Results, requireDiskWorker, type SharedState, type Sleeper } from "./wake.ts";

export interface DiskWorkerData {
  readonly shared: SharedState;
  readonly operationTable: OperationTable;
  /** Receives the id of each completed load. */
  readonly loaded: MessagePort;
}

/** Loads create short-lived objects, for which V8 would otherwise grow this thread's heap by tens of megabytes. */
const YOUNG_GENERATION_MIB = 3;

/** A job for `disk-worker-thread.ts`. */
export type DiskWorkerJob =
  | {
      readonly kind: "sync";
      readonly file: number;
      readonly directory: string | undefined;
      readonly resultIndex: number;
    }
  | { readonly kind: "remove"; readonly path: string }
  | { readonly kind: "load"; readonly id: number; readonly extents: readonly Extent[] }
  /** Completes when all earlier jobs are done. The thread then exits. */
  | { readonly kind: "end"; readonly resultIndex: number };

/**
 * A second thread that blocks on the disk, so that the engine's thread can serve reads while a table or a batch is
 * being synced. It also deletes files, which takes ext4 up to 90 ms for a large table, and loads blocks into the page
 * cache.
 */
export class DiskWorker {
  readonly #workerData: DiskWorkerData;
  #thread: Worker | undefined;
  readonly #results: Results;
  readonly #sleeper: Sleeper;
  readonly #loaded: MessagePort;

  constructor(sleeper: Sleeper, operationTable: OperationTable) {
    this.#sleeper = sleeper;
    this.#results = new Results(sleeper.shared);
    const { port1, port2: loaded } = new MessageChannel();
    this.#loaded = port1;
    this.#workerData = { shared: sleeper.shared, operationTable, loaded };
    // Without syncs, only loads need the thread, and most temporary nodes never have one.
    if (!skipsSyncs()) this.#started();
  }

  #started(): Worker {
    this.#thread ??= startThread(new URL("disk-worker-thread.js", import.meta.url), {
      workerData: this.#workerData,
      transferList: [this.#workerData.loaded],
      resourceLimits: { maxYoungGenerationSizeMb: YOUNG_GENERATION_MIB },
    });
    return this.#thread;
  }

  /** Calls `serve` whenever a request arrives during the sync. `serve` must call `Sleeper.acknowledge`. */
  sync(file: number, directory: string | undefined, serve: () => void): void {
    const code = this.#await((resultIndex) => ({ kind: "sync", file, directory, resultIndex }), serve);
    if (code === 0) return;
    const name = getSystemErrorName(code);
    throw Object.assign(new Error(`${name}, sync`), { code: name });
  }

  remove(path: string): void {
    if (this.#thread !== undefined) return this.#thread.postMessage({ kind: "remove", path } satisfies DiskWorkerJob);
    try {
      unlinkSync(path);
    } catch {
      // LevelDB finds a leftover file after its next compaction, and asks to remove it again.
    }
  }

  /** The engine's thread is woken when the load has completed. */
  load(id: number, extents: readonly Extent[]): void {
    this.#started().postMessage({ kind: "load", id, extents } satisfies DiskWorkerJob);
  }

  /** Returns the id of a completed load, if there is one. */
  takeLoaded(): number | undefined {
    requireDiskWorker(this.#sleeper.shared);
    return receiveMessageOnPort(this.#loaded)?.message as number | undefined;
  }

  /** Returns when all jobs are done. */
  end(): void {
    if (this.#thread === undefined) return;
    this.#await(
      (resultIndex) => ({ kind: "end", resultIndex }),
      () => this.#sleeper.acknowledge(),
    );
  }

  #await(job: (resultIndex: number) => DiskWorkerJob, serve: () => void): number {
    return this.#results.await(
      (resultIndex) => this.#started().postMessage(job(resultIndex)),
      () => {
        if (this.#sleeper.isNotified) serve();
        else this.#sleeper.sleep();
      },
    );
  }
}
