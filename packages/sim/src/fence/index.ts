/** Runs that set and lift the write fence while clients write. */
export { FENCE, playFence } from "./run.ts";
