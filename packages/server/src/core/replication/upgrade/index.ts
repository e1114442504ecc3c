/**
 * upgrade: raises the format level. While nodes of this release and the last one run side by side, the cluster keeps
 * the old level, and any node can be downgraded. `upgrade.ts` raises the level once all nodes run this release. A
 * cluster of an older level does not serve at all, and `opening.ts` opens it.
 *
 * Invariants
 * - A node stores data of a level only after it has recorded that level in its data directory.
 * - A cluster that has served leaves its level only when every node has recorded the new one, or has been declared
 *   dead by the operator.
 * - Levels never decrease, and every step is idempotent.
 *
 * This folder does not change how entries are applied (the state machine follows its group's level), keep requests from
 * a group below LEVEL_SERVED_MIN (`ReplicaRequests` does), or validate connections (`transport/` does).
 */
export { Opening } from "./opening.ts";
export { Upgrade } from "./upgrade.ts";
