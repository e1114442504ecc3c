import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import type {} from "vitest";

declare module "vitest" {
  interface TaskMeta {
    /** How much the worker has grown up to the end of the file. Up to `WORKER_BYTES_MAX`, it may include garbage. */
    heldBytes?: number;
  }
}

/**
 * A worker that holds more than this after a file is replaced. V8 collects garbage all the time once its heap, buffers
 * and WebAssembly memories reach 8 GiB together, and the next file must have most of that for itself.
 */
export const WORKER_BYTES_MAX: number = 3 * 2 ** 30;

export function collectGarbage(): void {
  setFlagsFromString("--expose-gc");
  const gc = runInNewContext("gc") as () => void;
  setFlagsFromString("--no-expose-gc");
  gc();
}
