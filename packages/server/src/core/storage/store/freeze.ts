import type { Index } from "../../base/index.ts";
import type { FrozenPrefix } from "./memory-database.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import { PrefixStatus } from "./prefix-records.ts";
import type { SystemRowChange } from "./system-rows.ts";

/** Everything that a flush writes for one database, except its keys and pages. */
export interface FrozenDatabase extends FrozenPrefix {
  readonly keyspace: MemoryKeyspace;
  /** The status for the database's prefix record. */
  readonly status: PrefixStatus;
  /** The applied index and the system rows are stored with database 0. Other databases have neither. */
  readonly applied: Index | undefined;
  readonly systemRows: readonly SystemRowChange[];
}

/** Returns true if the keyspace has changes that no flush has frozen yet. */
export const needsFlush = ({ flushState, systemRows, databases, indexRoots }: MemoryKeyspace): boolean =>
  flushState.changed ||
  flushState.insideCommand ||
  systemRows.changed ||
  databases.all.some(({ changed }) => changed) ||
  indexRoots.some(({ wantsFlush }) => wantsFlush);

/**
 * Freezes the metadata of a keyspace between two commands, so that one write batch can store it while later commands
 * run. The result has database 0 first, then either all other databases or only those that changed.
 */
export function freeze(keyspace: MemoryKeyspace, which: "all" | "changed"): FrozenDatabase[] {
  const { databases } = keyspace;
  const applied = keyspace.flushState.freeze();
  const status = keyspace.corruption === undefined ? PrefixStatus.live : PrefixStatus.corrupt;
  const frozen: FrozenDatabase[] = [
    { ...databases.zero.freeze(), keyspace, status, applied, systemRows: keyspace.systemRows.freeze() },
  ];
  for (const database of databases.all) {
    if (database === databases.zero || (which === "changed" && !database.changed)) continue;
    frozen.push({ ...database.freeze(), keyspace, status: PrefixStatus.live, applied: undefined, systemRows: [] });
  }
  return frozen;
}
