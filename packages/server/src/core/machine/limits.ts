/** Limits of applying entries. */

const KIB = 1024;
const MIB = 1024 * 1024;

/** Within an entry the clock is looked at after so many bytes that its commands wrote or walked over, ... */
export const APPLY_LOOK_BYTES: number = 1 * MIB;
/** ... a command counting as so many, whatever it does. */
export const APPLY_COMMAND_BYTES: number = 4 * KIB;
/** The keys of a shard that has fewer are in the processor's cache anyway. */
export const WARMED_FROM_KEYS = 1_024;
