/**
 * Virtual time, seeded randomness, and a run's results: trace, coverage and violations. This folder knows nothing about
 * nodes, networks or clients.
 *
 * Invariants
 * - One queue holds all future events. Events with the same time run in the order in which they were scheduled.
 * - All randomness derives from one 64-bit seed, through named streams.
 * - The trace hash covers every message, reply and state change that the simulator observes.
 */
export { Coverage } from "./coverage.ts";
export { Random } from "./random.ts";
export { Violation } from "./violation.ts";
export { World } from "./world.ts";
