/**
 * check: the implementation of `sherd check`. It runs operations sequentially and compares each reply with a reference
 * model. With --data, it verifies the values in a node's data directory instead.
 *
 * Invariants
 * - The operations depend only on the seed and the number of iterations, so a printed seed reproduces them.
 * - The check uses its own keys, whatever else the store holds, and deletes them at the end.
 * - Every error counts as a difference, whatever its cause.
 *
 * This module does not start a cluster or test concurrency, which is the simulator's job.
 */

export { checkData } from "./data.ts";
export { OwnKeys } from "./own-keys.ts";
export { type CheckPlan, type Difference, runCheck } from "./run.ts";
