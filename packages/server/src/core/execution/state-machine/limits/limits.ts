/** Limits for applying entries. */

import { KIB, MIB } from "../../../base/index.ts";

/** While an entry is applied, the clock is read after this much charged work, to see whether it is time to yield. */
export const APPLY_CLOCK_CHECK_BYTES: number = MIB / 4;
/** Every command adds this much toward APPLY_CLOCK_CHECK_BYTES, in addition to its charged work. */
export const COMMAND_BASE_WORK_BYTES: number = 4 * KIB;
/**
 * On a fast disk, a logged command may use blocking reads for this long before it aborts, because an abort, an iteration
 * and a restart cost more than a read. That is enough for a few dozen rows. More are read faster together.
 */
export const FIRST_BLOCKING_READS_MS = 2;
/** On any disk, a transaction of scripts may use those reads once it has done this much work, which a restart would repeat. */
export const COSTLY_TRANSACTION_WORK_BYTES: number = MIB;
/** On a fast disk, a command that is no script aborts for a look-ahead if its entry has this many more commands. */
export const LOOK_AHEAD_COMMANDS_MIN = 4;
/** A shard prefetches keys into the CPU cache only if it has this many. The keys of a smaller one are there anyway. */
export const CPU_PREFETCH_SHARD_KEYS_MIN = 1_024;
