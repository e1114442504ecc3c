import { crc32 } from "../../base/index.ts";
import type { Command } from "../wire/index.ts";

/** The keys that some commands may change. It ignores databases, because MOVE and SWAPDB cross them. */
export interface Footprint {
  /** The hashes of the keys that the commands name. A collision only makes a write wait. */
  readonly hashes: ReadonlySet<number>;
  /** A command names no key, as FLUSHDB does. */
  readonly hasAllKeys: boolean;
  /** A command may use more keys than it names, as a script may. */
  readonly hasUndeclaredKeys: boolean;
}

export const UNKNOWN_FOOTPRINT: Footprint = { hashes: new Set(), hasAllKeys: true, hasUndeclaredKeys: true };

/** Returns undefined if none of the commands changes data. */
export function footprintOf(commands: readonly Command[]): Footprint | undefined {
  const hashes = new Set<number>();
  let hasUndeclaredKeys = false;
  for (const command of commands) {
    if (!command.changesData) continue;
    const keys = command.declaredKeys;
    if (keys === undefined) continue;
    if (keys.length === 0) return UNKNOWN_FOOTPRINT;
    for (const key of keys) hashes.add(crc32(key) | 0);
    hasUndeclaredKeys ||= command.hasUndeclaredKeys;
  }
  return hashes.size === 0 ? undefined : { hashes, hasAllKeys: false, hasUndeclaredKeys };
}
