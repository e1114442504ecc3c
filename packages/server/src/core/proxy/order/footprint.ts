import { crc32 } from "../../base/index.ts";
import { deletesDocuments, dropsIndex } from "../../execution/commands/index.ts";
import type { Command } from "../wire/index.ts";

/** The keys that some commands may change. It ignores databases, because MOVE and SWAPDB cross them. */
export interface Footprint {
  /** The hashes of the keys that the commands name. A collision only makes a write wait. */
  readonly hashes: ReadonlySet<number>;
  /** A command changes whole databases, or deletes the documents of an index. */
  readonly hasAllKeys: boolean;
}

export const ALL_KEYS: Footprint = { hashes: new Set(), hasAllKeys: true };

/** Functions, indexes and aliases count as one key, so that their changes stay in order. */
const DEFINITIONS_HASH = 0;

const ON_DATABASES: ReadonlySet<string | undefined> = new Set(["flushdb", "flushall", "swapdb"]);

export const changesDatabases = ({ isOnAllShards, spec }: Command): boolean =>
  isOnAllShards && ON_DATABASES.has(spec?.name);

export const isScript = ({ spec }: Command): boolean => spec?.hasUndeclaredKeys === true;

const dropsDocuments = ({ spec, args }: Command): boolean =>
  spec !== undefined && dropsIndex(spec) && deletesDocuments(spec, args) === true;

/** Returns undefined if none of the commands changes data. */
export function footprintOf(commands: readonly Command[]): Footprint | undefined {
  const hashes = new Set<number>();
  let [hasWrite, hasAllKeys] = [false, false];
  for (const command of commands) {
    const keys = command.changesData ? command.declaredKeys : undefined;
    if (keys === undefined) continue;
    hasWrite = true;
    for (const key of keys) hashes.add(crc32(key) | 0);
    if (keys.length > 0 || isScript(command)) continue;
    hashes.add(DEFINITIONS_HASH);
    hasAllKeys ||= changesDatabases(command) || dropsDocuments(command);
  }
  return hasWrite ? { hashes, hasAllKeys } : undefined;
}
