// Runs before every file of unit tests, and records how much memory the worker holds after it.
import { readFileSync } from "node:fs";
import { afterAll, TestRunner } from "vitest";
import { collectGarbage, WORKER_BYTES_MAX } from "./worker-memory.ts";

/** V8 counts the untouched pages of WebAssembly memories toward its limit, but Node reports them nowhere. Linux does. */
function memoryBytes(): number {
  if (process.platform !== "linux") return process.memoryUsage.rss();
  return Number(/^VmData:\s*(\d+) kB$/m.exec(readFileSync("/proc/self/status", "utf8"))?.[1]) * 1024;
}

// Node and the bundler reserve over a gigabyte that V8 does not count.
const worker = globalThis as { sherdBytesAtStart?: number };
const bytesAtStart = (worker.sherdBytesAtStart ??= memoryBytes());
const heldBytes = (): number => memoryBytes() - bytesAtStart;

const { file } = TestRunner.getCurrentSuite();
afterAll(() => {
  // A collection takes up to half a second, so it runs only if it can save the worker.
  if (heldBytes() > WORKER_BYTES_MAX) collectGarbage();
  file.meta.heldBytes = heldBytes();
}, 0);
