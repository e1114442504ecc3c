/**
 * changes: turns two stored versions of a key into the Redis commands that change the first into the second.
 *
 * A value that has kept its pages sends only its differences, as does a hash, list, set or sorted set that fits into
 * its head row in both versions. Any other value, a JSON document and a Bloom filter are sent whole.
 *
 * Invariants
 * - The commands for a whole value replace whatever the key holds, so they can be repeated. Differences need a target
 *   that holds exactly the old version.
 * - Expired keys and fields are sent like any others, because the source's log deletes them later.
 * - A difference reads the written pages and the paths to them, and skips the subtrees that both versions share. Only
 *   LSET makes it read all inner pages, because a list's leaf does not tell its position.
 * - Memory holds a bounded number of pages and elements, the numbers of changed pages, and a stream's groups.
 *
 * It sends nothing itself. The idle times of a stream's consumers are not transferred, because no command sets them.
 */
export { commandsOfChange, needsOldVersion, readValue } from "./key-change.ts";
export { LastingFailure } from "./lasting-failure.ts";
