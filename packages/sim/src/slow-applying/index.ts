/** Runs in which a replica applies more slowly than clients write, and a majority must serve all the same. */
export { playSlowApplying, SITUATIONS, SLOW_APPLYING } from "./situations.ts";
export { INVARIANTS } from "./stage.ts";
