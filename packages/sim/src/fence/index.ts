/** Runs that set and lift the write fence while clients write. */

export { LOAD_HIDDEN } from "./load-readers.ts";
export { FENCE, playFence } from "./run.ts";
