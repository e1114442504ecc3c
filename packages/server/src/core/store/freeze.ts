import type { Index } from "../base/index.ts";
import type { FrozenGeneration } from "./memory-database.ts";
import type { MemorySpace } from "./memory-space.ts";
import { SpaceFate } from "./space-table.ts";
import type { SystemRowChange } from "./system-rows.ts";

/** Everything that a flush writes for one database, except its rows. */
export interface FrozenDatabase extends FrozenGeneration {
  readonly space: MemorySpace;
  readonly fate: SpaceFate;
  /** The applied index and the system rows are stored with database 0. Other databases have neither. */
  readonly applied: Index | undefined;
  readonly systemRows: readonly SystemRowChange[];
}

/** Returns true if the keyspace has changes that no flush has taken. */
export const needsFlush = ({ flushState, systemRows, databases }: MemorySpace): boolean =>
  flushState.changed || flushState.insideCommand || systemRows.changed || databases.zero.changed;

/**
 * Captures the state of a keyspace between two commands, so that one write batch can store it. The result has database
 * 0 first, then either all other databases or only those that changed.
 */
export function freeze(space: MemorySpace, which: "all" | "changed"): FrozenDatabase[] {
  const { databases } = space;
  const applied = space.flushState.freeze();
  const fate = space.damage === undefined ? SpaceFate.live : SpaceFate.damaged;
  const frozen: FrozenDatabase[] = [
    { ...databases.zero.freeze(), space, fate, applied, systemRows: space.systemRows.freeze() },
  ];
  for (const database of databases.all) {
    if (database === databases.zero || (which === "changed" && !database.changed)) continue;
    frozen.push({ ...database.freeze(), space, fate: SpaceFate.live, applied: undefined, systemRows: [] });
  }
  return frozen;
}
