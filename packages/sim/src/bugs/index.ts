/**
 * Deliberate bugs, which show that the simulator can detect real ones. Normal runs do not use them.
 *
 * Invariants
 * - Production code is unaware of these bugs: each one wraps an interface from outside.
 * - Each bug represents a class of bugs that Raft-based stores have had.
 */
export { type Bug, hooksOf, settingOf, withoutBug } from "./bug.ts";
export { bugByName, bugs } from "./bugs.ts";
export { patched } from "./cross-shard-bugs.ts";
export { BUG_STEPS, controlOf, findBug, goalOfBug } from "./find.ts";
export { SLOW_FLUSH_MS, slowFlushes } from "./timings.ts";
