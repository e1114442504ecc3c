import { Worker } from "node:worker_threads";

const APPEND = `
const { path, text, done } = require("node:worker_threads").workerData;
try {
  require("node:fs").appendFileSync(path, text);
} finally {
  Atomics.store(done, 0, 1);
  Atomics.notify(done, 0);
}`;

/**
 * Appends to a file whose disk may hang, and blocks for at most `msMax`. It is for a process that is about to kill
 * itself: it needs no further turn of the event loop, and cannot report a failure.
 */
export function appendInThread(path: string, text: string, msMax: number): void {
  const done = new Int32Array(new SharedArrayBuffer(4));
  // The thread must not preload the process's modules, which it would read from a disk.
  new Worker(APPEND, { eval: true, execArgv: [], env: {}, workerData: { path, text, done } }).unref();
  Atomics.wait(done, 0, 0, msMax);
}
