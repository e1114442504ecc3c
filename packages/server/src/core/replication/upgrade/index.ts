/**
 * upgrade: rolling upgrades, from nodes of two versions running side by side to the point after which no node can be
 * downgraded.
 *
 * Invariants
 * - A group's format level rises only when each node has marked its data directory or was declared dead by the
 *   operator.
 * - Levels never decrease, and every step is idempotent.
 *
 * It does not: change how entries are applied (the state machine follows its group's level), or validate connections
 * (`transport/` does).
 */
export { Upgrade } from "./upgrade.ts";
