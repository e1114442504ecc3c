/**
 * changes: prints the rounds of a mirror (`../standby`) as JSON lines, which docs/run/changes.md describes.
 *
 * Invariants
 * - A cursor is printed after all lines of its round, and names a state that has only whole transactions.
 * - No line depends on the consumer's data, so a consumer that has applied anything after its cursor recovers.
 * - The next lines are read only when the output has taken the previous ones, so memory does not grow with the data.
 *
 * It keeps no state between runs, and does not connect to a cluster.
 */
export { parseCursor } from "./cursor.ts";
export { printChanges } from "./feed.ts";
