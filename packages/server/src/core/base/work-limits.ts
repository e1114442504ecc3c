/**
 * Limits on the CPU time of commands. Time would differ between replicas, so the work of a command (also called its
 * cost) is measured in bytes scanned or copied.
 */

import { KIB, MIB } from "./units.ts";

/**
 * The maximum number of bytes that the commands of a transaction scan or copy at format level 1, counting repeats.
 *
 * Every replica applies a transaction without returning to its event loop. A node that is unresponsive for an election
 * timeout (500 ms or more) loses its leaderships, and the new leaders then have to do the same work. A byte was
 * measured at 0.3 to 1.4 ns on a slow host, so the limit corresponds to 0.05 to 0.2 s, or twice that under load. It
 * allows 16,384 commands with four arguments each.
 *
 * Every replica checks this limit when it applies a write, so it is part of the log format and can only change with a
 * new format level.
 */
export const LEVEL_1_TRANSACTION_WORK_MAX: number = 144 * MIB;
/** The fixed cost of an argument, in addition to its length. A key lookup takes 0.9 µs, and parsing a number 2 µs. */
export const WORK_PER_ARGUMENT_BYTES: number = 2 * KIB;
/** The cost of one cell of the LCS table. A cell takes less than a nanosecond, but format level 1 fixes this value. */
export const LCS_CELL_WORK_BYTES = 16;

// --- Writes
/**
 * The maximum estimated cost of the commands in one entry. The estimate covers the values that the commands read and
 * create, and the additional work of transactions.
 *
 * Every replica applies the entry, and applies it again after a restart. An entry that exhausted memory or blocked a
 * node for an election timeout would therefore take its shard down permanently. The limit corresponds to 0.1 to 0.4 s.
 *
 * The leader makes the estimate when it builds the entry. It counts a row of unknown size as empty, because a replica
 * loads rows command by command. A single command may exceed the limit, and then gets its own entry.
 */
export const ENTRY_COST_MAX: number = 256 * MIB;
/**
 * The maximum estimated cost of the entries that a leader has proposed but not yet applied. A single entry may exceed
 * it.
 *
 * The limit bounds the backlog to seconds of work. An entry in the log must be applied before any later request, even
 * if its clients have given up, whereas a write that has not been proposed can still be rejected in time.
 */
export const INFLIGHT_COST_MAX: number = 8 * ENTRY_COST_MAX;
