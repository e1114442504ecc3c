/** The thread behind `DiskWorker`. */
import { close, fdatasync, fsync, open, unlink } from "node:fs";
import { promisify } from "node:util";
import { parentPort, workerData } from "node:worker_threads";
import { DiskOperations } from "../disk-operations.ts";
import { concurrentReadsMax } from "../thread-pool.ts";
import type { DiskWorkerData, DiskWorkerJob } from "./disk-worker.ts";
import { LoadQueue, readAndDiscard } from "./load-queue.ts";
import { finish, finishAll, wake } from "./wake.ts";

const sync = promisify(fdatasync);
const syncAll = promisify(fsync);
const openFile = promisify(open);
const closeFile = promisify(close);
const removeFile = promisify(unlink);

const { shared, operationTable, loaded } = workerData as DiskWorkerData;
const operations = new DiskOperations(operationTable, "disk worker");
const port = parentPort as NonNullable<typeof parentPort>;
const running = new Set<Promise<void>>();
const loads = new LoadQueue((extent, done) => {
  const operation = operations.begin("store read");
  readAndDiscard(extent, () => {
    operations.end(operation);
    done();
  });
}, concurrentReadsMax);

async function syncWithName(file: number, directory: string | undefined): Promise<void> {
  await sync(file);
  if (directory === undefined) return;
  const descriptor = await openFile(directory, "r");
  await syncAll(descriptor);
  await closeFile(descriptor);
}

/** A dropped keyspace has thousands of files. Deleting them all at once would take the threads that the WAL needs. */
const REMOVALS_IN_FLIGHT_MAX = 2;
const toRemove = new Set<string>();
let removals = 0;

async function remove(path: string): Promise<void> {
  toRemove.add(path);
  if (removals === REMOVALS_IN_FLIGHT_MAX) return;
  removals += 1;
  for (const next of toRemove) {
    toRemove.delete(next);
    // LevelDB finds a leftover file after its next compaction, and asks to remove it again.
    await operations.track("file system call", removeFile(next)).catch(() => undefined);
  }
  removals -= 1;
}

async function run(job: Exclude<DiskWorkerJob, { kind: "end" }>): Promise<void> {
  switch (job.kind) {
    case "sync":
      return operations.track("store sync", syncWithName(job.file, job.directory)).then(
        () => finish(shared, job.resultIndex, 0),
        (error: NodeJS.ErrnoException) => finish(shared, job.resultIndex, error.errno as number),
      );
    case "load":
      await new Promise<void>((resolve) => loads.add(job.extents, resolve));
      loaded.postMessage(job.id);
      return wake(shared);
    case "remove":
      return remove(job.path);
  }
}

async function take(job: DiskWorkerJob): Promise<void> {
  if (job.kind === "end") {
    await Promise.all(running);
    port.close();
    return finish(shared, job.resultIndex, 0);
  }
  const done = run(job);
  running.add(done);
  await done;
  running.delete(done);
}

port.on("message", (job: DiskWorkerJob) => void take(job));
process.once("exit", () => finishAll(shared));
