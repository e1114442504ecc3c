/**
 * A format level names everything that may appear in a log entry, a row, a snapshot or a message between nodes, and the
 * rules by which entries are applied. Each group stores its level in its own state, and a log entry raises it. Replicas
 * see the cluster map at different times, so the state machine never takes the level from there.
 *
 * Levels 1 and 2 are frozen. Entries that were logged at these levels are applied by the same rules for ever, bugs
 * included, because replicas of an older release may apply the same entries. Code that depends on a level names it by
 * number, never as `LEVEL_NEWEST`.
 */
export type Level = number;

/** Written by release 0.1.0. State without a level row has this level. */
export const LEVEL_1: Level = 1;
/** Written by release 0.2.0. */
export const LEVEL_2: Level = 2;
/** Written by this version. */
export const LEVEL_3: Level = 3;
/** The highest level that this version reads and writes. It also reads all lower levels. */
export const LEVEL_NEWEST: Level = LEVEL_3;
