/**
 * Runs with a planted mistake in a command, while nodes crash and links break. A skip changes what a log means, so these
 * runs have their own clients and checks.
 *
 * Invariants that a run checks
 * - A stopped shard names the cause, all nodes stay up and ready, and the other shards serve.
 * - The shard comes back with every other acknowledged write, transactions stay atomic, and the replicas end up equal.
 * - A retried command takes effect once, and nobody sees the effect of a skipped one.
 */
export { FAILED_COMMANDS, playFailedCommands } from "./scenarios.ts";
