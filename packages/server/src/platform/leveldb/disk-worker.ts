import { getSystemErrorName } from "node:util";
import type { Worker } from "node:worker_threads";
import { type OperationTable } from "../disk-operations.ts";
import { startThread } from "../thread.ts";
import { Results, type SharedState, type Sleeper } from "./wake.ts";

export interface DiskWorkerData {
  readonly shared: SharedState;
  readonly operationTable: OperationTable;
}

/** A job for `disk-worker-thread.ts`. */
export type DiskWorkerJob =
  | {
      readonly kind: "sync";
      readonly file: number;
      readonly directory: string | undefined;
      readonly resultIndex: number;
    }
  | { readonly kind: "remove"; readonly path: string }
  /** Completes when all earlier jobs are done. The thread then exits. */
  | { readonly kind: "end"; readonly resultIndex: number };

/**
 * A second thread that blocks on the disk, so that the engine's thread can serve reads while a table or a batch is
 * being synced. It also deletes files, which takes ext4 up to 90 ms for a large table.
 */
export class DiskWorker {
  readonly #thread: Worker;
  readonly #results: Results;
  readonly #sleeper: Sleeper;

  constructor(sleeper: Sleeper, operationTable: OperationTable) {
    this.#sleeper = sleeper;
    this.#results = new Results(sleeper.shared);
    const workerData: DiskWorkerData = { shared: sleeper.shared, operationTable };
    this.#thread = startThread(new URL("disk-worker-thread.js", import.meta.url), { workerData });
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
