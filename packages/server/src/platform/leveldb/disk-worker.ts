import { getSystemErrorName } from "node:util";
import { MessageChannel, type MessagePort, receiveMessageOnPort, type Worker } from "node:worker_threads";
import { type OperationTable } from "../disk-operations.ts";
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
  readonly #thread: Worker;
  readonly #results: Results;
  readonly #sleeper: Sleeper;
  readonly #loaded: MessagePort;

  constructor(sleeper: Sleeper, operationTable: OperationTable) {
    this.#sleeper = sleeper;
    this.#results = new Results(sleeper.shared);
    const { port1, port2: loaded } = new MessageChannel();
    this.#loaded = port1;
    const workerData: DiskWorkerData = { shared: sleeper.shared, operationTable, loaded };
    this.#thread = startThread(new URL("disk-worker-thread.js", import.meta.url), {
      workerData,
      transferList: [loaded],
      resourceLimits: { maxYoungGenerationSizeMb: YOUNG_GENERATION_MIB },
    });
  }

  /** Calls `serve` whenever a request arrives during the sync. `serve` must call `Sleeper.acknowledge`. */
  sync(file: number, directory: string | undefined, serve: () => void): void {
    const code = this.#await((resultIndex) => ({ kind: "sync", file, directory, resultIndex }), serve);
    if (code === 0) return;
    const name = getSystemErrorName(code);
    throw Object.assign(new Error(`${name}, sync`), { code: name });
  }

  remove(path: string): void {
    this.#thread.postMessage({ kind: "remove", path } satisfies DiskWorkerJob);
  }

  /** The engine's thread is woken when the load has completed. */
  load(id: number, extents: readonly Extent[]): void {
    this.#thread.postMessage({ kind: "load", id, extents } satisfies DiskWorkerJob);
  }

  /** Returns the id of a completed load, if there is one. */
  takeLoaded(): number | undefined {
    requireDiskWorker(this.#sleeper.shared);
    return receiveMessageOnPort(this.#loaded)?.message as number | undefined;
  }

  /** Returns when all jobs are done. */
  end(): void {
    this.#await(
      (resultIndex) => ({ kind: "end", resultIndex }),
      () => this.#sleeper.acknowledge(),
    );
  }

  #await(job: (resultIndex: number) => DiskWorkerJob, serve: () => void): number {
    return this.#results.await(
      (resultIndex) => this.#thread.postMessage(job(resultIndex)),
      () => {
        if (this.#sleeper.isNotified) serve();
        else this.#sleeper.sleep();
      },
    );
  }
}
