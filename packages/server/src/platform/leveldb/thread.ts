/** The thread that runs LevelDB. All of its work runs on one stack: background work yields to requests. */

import { MessageChannel, type MessagePort, receiveMessageOnPort, workerData } from "node:worker_threads";
import { DISK_CHECK_MS, SherdError } from "../../core/base/index.ts";
import { DiskOperations, type OperationTable } from "../disk-operations.ts";
import { skipSyncsInThisThread } from "../syncs.ts";
import { type BlockingChannel, postBlockingReply } from "./blocking-replies.ts";
import { ColdReads } from "./cold-reads.ts";
import { compactionPolicyFor } from "./compaction-policy.ts";
import { Database, type DatabaseOptions } from "./database.ts";
import { diskFiles, freeBytesIn, trackedFiles } from "./disk-files.ts";
import { DiskLoader } from "./disk-loader.ts";
import { DiskWorker } from "./disk-worker.ts";
import type { Files } from "./files.ts";
import { REWRITE_FREE_BYTES_MIN } from "./full-compaction.ts";
import type { Reply, Request } from "./messages.ts";
import { OutOfMemoryError } from "./out-of-memory.ts";
import { Service } from "./service.ts";
import { publishMemoryBytes, type SharedState, Sleeper } from "./wake.ts";

export interface ThreadData {
  readonly module: WebAssembly.Module;
  readonly options: DatabaseOptions;
  readonly port: MessagePort;
  readonly blocking: BlockingChannel;
  readonly shared: SharedState;
  readonly operationTable: OperationTable;
  /** See `LevelEngineOptions`. */
  readonly startPauseMs: number;
  readonly reclaimAfterMs: number;
  /** True if the thread that has opened the engine skips syncs. */
  readonly skipsSyncs: boolean;
}

const { module, options, port, blocking, shared, operationTable, startPauseMs, reclaimAfterMs } =
  workerData as ThreadData;
if ((workerData as ThreadData).skipsSyncs) skipSyncsInThisThread();
const sleeper = new Sleeper(shared);
const diskWorker = new DiskWorker(sleeper, operationTable);
const operations = new DiskOperations(operationTable, "engine");
const measureFreeBytes = operations.tracked("file system call", () => freeBytesIn(options.path));

/** Background work does not yield before this time. */
let busyUntilMs = 0;
/** Reclamation waits until this time. Each write batch postpones it, unless it is urgent. */
let reclaimAtMs = performance.now() + reclaimAfterMs;
/** An idle thread checks the free space at this interval, because the WAL and other programs can fill the disk too. */
const IDLE_DISK_CHECK_MS = 10_000;
let service: Service | undefined;

/**
 * A buffer that is transferred to a closed port is freed at once. V8 would let 32 MiB of unused buffers pile up before
 * it collected them, and the C library would keep that memory for this thread.
 */
const closedPort = new MessageChannel().port1;
closedPort.close();
const free = (bytes: Uint8Array): void => closedPort.postMessage(undefined, [bytes.buffer as ArrayBuffer]);

function serve(): void {
  sleeper.acknowledge();
  if (service === undefined) return;
  for (let got = receiveMessageOnPort(port); got !== undefined; got = receiveMessageOnPort(port)) {
    const request = got.message as Request;
    if (request.kind === "write" && !service.isReclaimUrgent) reclaimAtMs = performance.now() + reclaimAfterMs;
    service.take(request);
    if (request.kind === "piece") free(request.bytes);
  }
  loader.poll();
  service.serve();
  publishMemoryBytes(shared, database.memoryBytes);
}

/**
 * Serves requests in the middle of background work. That work then runs undisturbed for as long as the requests took,
 * up to `Service.workMsMax`, so that it cannot starve.
 */
function onYield(): void {
  if (service === undefined || !(sleeper.isNotified || service.hasProgressToReport)) return;
  const beganMs = performance.now();
  if (beganMs < busyUntilMs) return;
  serve();
  const endedMs = performance.now();
  busyUntilMs = endedMs + Math.min(endedMs - beganMs, service.workMsMax);
}

function reply(message: Reply): void {
  if (message.kind === "readNow") return postBlockingReply(blocking, message);
  port.postMessage(message, message.kind === "read" ? [message.bytes.buffer as ArrayBuffer] : []);
}

function open(): boolean {
  try {
    const lost = database.open(options);
    service = new Service(database, options, reply, coldReads);
    reply({ kind: "done", id: 0, lost });
    return true;
  } catch (error) {
    if (!(error instanceof SherdError)) throw error;
    const { code, detail } = error;
    reply({ kind: "failed", id: 0, failure: { code, detail } });
    return false;
  }
}

function run(running: Service): void {
  const pausedUntilMs = performance.now() + startPauseMs;
  let checkDiskAtMs = 0;
  while (true) {
    if (performance.now() >= checkDiskAtMs) {
      const freeBytes = measureFreeBytes();
      running.setCompactionPolicy(compactionPolicyFor(freeBytes));
      running.setFreeBytes(freeBytes);
      checkDiskAtMs = performance.now() + DISK_CHECK_MS;
    }
    serve();
    if (running.closing) return running.close();
    const { hasWork, canReclaim } = running;
    const leftMs = (hasWork ? pausedUntilMs : Math.max(pausedUntilMs, reclaimAtMs)) - performance.now();
    if (hasWork && (leftMs <= 0 || running.isWorkAwaited || running.isCompacting)) running.work();
    else if (running.isCompacting) running.compact(measureFreeBytes());
    else if (canReclaim && leftMs <= 0) reclaim(running);
    else if (running.canSweep && performance.now() >= pausedUntilMs) running.sweep(rewriteBytesMax());
    else if (!sleeper.isNotified) sleeper.sleep(hasWork || canReclaim ? leftMs : IDLE_DISK_CHECK_MS);
  }
}

/** A step uses at most half of the free disk space, because the node's log and other programs keep writing. */
function rewriteBytesMax(): number {
  const freeBytes = measureFreeBytes();
  return freeBytes >= REWRITE_FREE_BYTES_MIN ? freeBytes / 2 : 0;
}

function reclaim(running: Service): void {
  const bytesMax = rewriteBytesMax();
  if (bytesMax > 0) running.reclaim(bytesMax);
  else reclaimAtMs = performance.now() + Math.max(reclaimAfterMs, DISK_CHECK_MS);
}

/** Files that are being read ahead are closed and removed only when those reads have ended. */
function finishLoads(): void {
  while (true) {
    sleeper.acknowledge();
    loader.poll();
    if (loader.isIdle) return;
    sleeper.sleep();
  }
}

const disk = trackedFiles(diskFiles(diskWorker), operations);
const files: Files = {
  ...disk,
  // No request can arrive until the database is open, so this thread syncs by itself instead of waiting for the disk
  // worker to start.
  sync: (file, created, serveRequests) => disk.sync(file, created, service === undefined ? undefined : serveRequests),
};
const loader = new DiskLoader(files, diskWorker);
const coldReads = new ColdReads(loader.files, loader, () => performance.now());
const database = new Database(module, coldReads.files, onYield, serve);
try {
  if (open()) run(service as unknown as Service);
} catch (error) {
  if (!(error instanceof OutOfMemoryError)) throw error;
  reply({ kind: "failed", id: 0, failure: { code: "SHERD_ENGINE_OUT_OF_MEMORY", detail: error.message } });
}
finishLoads();
diskWorker.end();
port.close();
blocking.port.close();
