/** Limits for applying entries. */

const KIB = 1024;
const MIB = 1024 * 1024;

/** Within an entry, the clock is read after this many bytes of charged work. */
export const APPLY_CLOCK_CHECK_BYTES: number = 1 * MIB;
/** Every command counts as at least this much work. */
export const COMMAND_BASE_WORK_BYTES: number = 4 * KIB;
/** The keys of a smaller shard are in the CPU cache anyway, so they are not prefetched. */
export const WARMED_FROM_KEYS = 1_024;
