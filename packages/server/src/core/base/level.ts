/**
 * A format level is one version number for all of sherd's formats: log entries, rows, snapshots and messages between
 * nodes. It also fixes the rules by which entries are applied, including limits and error texts
 * (docs/formats/README.md).
 *
 * Each Raft group stores its level in its replicated state, and raises it with a log entry, so all its replicas switch
 * at the same index. The level is not taken from the cluster map, because replicas see a new map at different times.
 *
 * Levels 1 to 9 have been released and never change. Their entries are applied by the same rules for ever, bugs
 * included, because a replica of an older release may have applied them. Code that depends on a level asks for a
 * named rule (rules.ts), because `LEVEL_NEWEST` may rise with a later release.
 */
export type Level = number;

/** The level of release 0.1.0. A group that has not stored a level has this one. */
export const LEVEL_1: Level = 1;
/** The level of release 0.2.0. */
export const LEVEL_2: Level = 2;
/** The level of release 0.3.0. */
export const LEVEL_3: Level = 3;
/** The level of release 0.4.0. */
export const LEVEL_4: Level = 4;
/** The level of release 0.5.0. */
export const LEVEL_5: Level = 5;
/** The level of release 0.6.0. */
export const LEVEL_6: Level = 6;
/** The level of release 0.7.0. */
export const LEVEL_7: Level = 7;
/** The level of releases 0.8.0 and 0.9.0. */
export const LEVEL_8: Level = 8;
/** The level of release 0.10.0. */
const LEVEL_9: Level = 9;
/** The level of release 0.11.0. */
const LEVEL_10: Level = 10;
/** The highest level that this version reads and writes. It also reads all lower levels. */
export const LEVEL_NEWEST: Level = LEVEL_10;
/**
 * The lowest level at which a group takes requests, and that a peer must support. It is the level of the last release,
 * from which a rolling upgrade is possible. A group below it only applies its log, and then raises its level.
 */
export const LEVEL_SERVED_MIN: Level = LEVEL_9;
/** All levels that this version knows, in ascending order. */
export const LEVELS: readonly Level[] = Array.from({ length: LEVEL_NEWEST }, (_, at) => at + 1);

/** True if a release has written the level. Tests hold such a level to the files that `npm run freeze` has recorded. */
export const isFrozenLevel = (level: Level): boolean => level <= LEVEL_9;

/** True if a group at the level takes requests. */
export const isServedLevel = (level: Level): boolean => level >= LEVEL_SERVED_MIN;

/** True if this version can upgrade from the level. */
export const isOlderLevel = (level: Level): boolean => level < LEVEL_NEWEST;
