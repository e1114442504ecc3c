import { crc32 } from "../../base/index.ts";
import type { Command } from "../wire/index.ts";

/** The keys that some commands may change. It ignores databases, because MOVE and SWAPDB cross them. */
export interface Footprint {
  /** The hashes of the keys that the commands name. A collision only makes a write wait. */
  readonly hashes: ReadonlySet<number>;
  /** A command changes whole databases. */
  readonly hasAllKeys: boolean;
  /** A command may use more keys than it names, as a script or FT.DROPINDEX may. */
  readonly hasUndeclaredKeys: boolean;
}

export const UNKNOWN_FOOTPRINT: Footprint = { hashes: new Set(), hasAllKeys: true, hasUndeclaredKeys: true };

const ON_DATABASES: ReadonlySet<string | undefined> = new Set(["flushdb", "flushall", "swapdb"]);

/** Returns undefined if none of the commands changes data. */
export function footprintOf(commands: readonly Command[]): Footprint | undefined {
  const hashes = new Set<number>();
  let hasUndeclaredKeys = false;
  for (const command of commands) {
    if (!command.changesData) continue;
    const keys = command.declaredKeys;
    if (keys === undefined) continue;
    if (ON_DATABASES.has(command.spec?.name)) return UNKNOWN_FOOTPRINT;
    for (const key of keys) hashes.add(crc32(key) | 0);
    hasUndeclaredKeys ||= command.hasUndeclaredKeys || keys.length === 0;
  }
  return hashes.size === 0 && !hasUndeclaredKeys ? undefined : { hashes, hasAllKeys: false, hasUndeclaredKeys };
}
