import { coverageProbe, SherdError } from "../../base/index.ts";
import type { MemoryKeyspace } from "./memory-keyspace.ts";
import type { StoreParts } from "./parts.ts";
import { type PrefixRecord, PrefixStatus, putPrefixRecord } from "./prefix-records.ts";
import { putFormat, type StoreMetadata } from "./store-metadata.ts";
import { readSystemRows, type StoredSystemRows } from "./system-row-format.ts";

/**
 * Restores the store's state at a start, from the prefix records. Each record names one database of one replica, and
 * its status decides what happens:
 * - `live` or `corrupt`: the database becomes part of its replica's keyspace.
 * - `incoming`: the database belongs to a partly received snapshot, which is kept if its transfer can be resumed.
 * - `garbage`: the deletion of its rows continues.
 */
export function loadKeyspaces(parts: StoreParts, metadata: StoreMetadata, done: () => void): void {
  const { records } = metadata;
  for (const { prefix, status } of records) if (status === PrefixStatus.garbage) parts.gc.add(prefix);
  const inUse = records.filter(({ status }) => status === PrefixStatus.live || status === PrefixStatus.corrupt);
  const incoming = records.filter(({ status }) => status === PrefixStatus.incoming);
  // Every keyspace has a database 0, under whose prefix its system rows are stored.
  const ofDatabaseZero = inUse.filter(({ database }) => database === 0);
  addKeyspaces(parts, ofDatabaseZero, () => {
    for (const record of inUse) if (record.database > 0) addOtherDatabase(parts, record);
    for (const { size } of parts.keyspaces.all) size.load();
    parts.incomingSnapshots.load(incoming, (abandoned) =>
      updateMetadata(parts, metadata.isNew, abandoned, () => parts.indexFiles.load(records, parts.keyspaces.all, done)),
    );
  });
}

/** Adds a keyspace for each record. Their system rows are read one keyspace after the other. */
function addKeyspaces(parts: StoreParts, [record, ...others]: readonly PrefixRecord[], done: () => void): void {
  if (record === undefined) return done();
  const keyspace = parts.keyspaces.construct(record.group, record.replica, record.prefix);
  readSystemRows(parts.engine, parts.codec, record.prefix, (stored) => {
    restoreSystemRows(keyspace, record, stored);
    parts.keyspaces.add(keyspace);
    parts.keyIndexLoader.add(keyspace.databases.zero.keyIndex);
    addKeyspaces(parts, others, done);
  });
}

function restoreSystemRows(
  { systemRows, flushState, lifecycle }: MemoryKeyspace,
  { prefix, status, group }: PrefixRecord,
  { rows, applied, corruption }: StoredSystemRows,
): void {
  if (corruption !== undefined || applied === undefined) {
    const reason = corruption ?? "the applied index is missing";
    const detail = `The system rows of group ${group} (key prefix ${prefix}) cannot be used: ${reason}.`;
    return lifecycle.openAsCorrupt(new SherdError("SHERD_STORE_DAMAGED", detail));
  }
  for (const [name, bytes] of rows) systemRows.load(name, bytes);
  flushState.load(applied);
  if (status === PrefixStatus.corrupt) lifecycle.openAsCorrupt(undefined);
}

/** Adds a database other than 0 to the keyspace of its replica. */
function addOtherDatabase(parts: StoreParts, { prefix, group, replica, database }: PrefixRecord): void {
  const keyspace = parts.keyspaces.all.find((other) => other.group === group && other.replica === replica);
  if (keyspace !== undefined) return parts.keyIndexLoader.add(keyspace.databases.add(database, prefix).keyIndex);
  const detail = `Database ${database} of group ${group} (key prefix ${prefix}) exists, but database 0 is missing.`;
  parts.env.fatal(new SherdError("SHERD_STORE_DAMAGED", detail));
}

/** Writes the format version of a new store, and marks the snapshots that cannot be resumed as garbage. */
function updateMetadata(
  { codec, writes, gc }: StoreParts,
  isNew: boolean,
  abandoned: readonly PrefixRecord[],
  done: () => void,
): void {
  if (!isNew && abandoned.length === 0) return done();
  writes.addSmall({
    fill: (batch) => {
      if (isNew) putFormat(codec, batch);
      for (const record of abandoned) putPrefixRecord(codec, batch, { ...record, status: PrefixStatus.garbage });
    },
    written: () => {
      if (abandoned.length > 0) coverageProbe("store: incoming snapshot discarded at startup");
      for (const { prefix } of abandoned) gc.add(prefix);
      done();
    },
  });
  // The event loop does not call the store until it is open, so start the write here.
  writes.runIteration();
}
