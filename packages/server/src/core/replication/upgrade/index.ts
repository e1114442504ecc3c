/**
 * upgrade: completes a rolling upgrade. While nodes of two releases run side by side, the cluster keeps the old format
 * level, and any node can be downgraded. This folder raises the level once all nodes run the new release
 * (`upgrade.ts`).
 *
 * Invariants
 * - A group's format level rises only when every node has recorded the new level in its data directory, or has been
 *   declared dead by the operator.
 * - Levels never decrease, and every step is idempotent.
 *
 * This folder does not change how entries are applied (the state machine follows its group's level), or validate
 * connections (`transport/` does).
 */
export { Upgrade } from "./upgrade.ts";
