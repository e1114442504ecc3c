import type { ReplayedGroup } from "../../core/archive/index.ts";
import { hasDatabase, isInRange, type Slot, type SlotRange } from "../../core/base/index.ts";
import type { StoredPart, StoredRows } from "../../core/storage/store/index.ts";
import { pageName } from "../data/cluster-snapshot/page-name.ts";
import { PageLoader, type PageRef, readRows, type Sink, type StoredKey } from "../data/index.ts";

/** Names something that is missing, and that may have had any number of keys. */
export const leaveOutUnknown = (sink: Sink, reason: string, database = 0): Promise<void> =>
  sink.leaveOut({ database, key: Buffer.from("*"), reason });

/**
 * Gives the sink the keys of these slots in one of the clients' databases. The shard's store must have been flushed.
 */
export async function readStoredKeys(
  rows: StoredRows,
  { keyspace, machine }: ReplayedGroup,
  { database, ranges, nowMs }: { database: number; ranges: readonly SlotRange[]; nowMs: number },
  sink: Sink,
): Promise<void> {
  const timeMs = hasDatabase(machine.keyspace.suspended, database) ? 0 : nowMs;
  const id = keyspace.database(machine.slotSource.databaseNumbers[database] as number)?.prefix;
  if (id === undefined) return;
  const pages = new PageLoader((refs) => {
    const { slot } = refs[0] as PageRef;
    const names = refs.filter((ref) => ref.slot === slot).map(({ valueId, page }) => pageName(valueId, page));
    return new Promise((done) => rows.pages(id, slot, names, done));
  });
  const isWanted = (slot: Slot): boolean => ranges.some((range) => isInRange(range, slot));
  const read = (from?: Uint8Array) => new Promise<StoredPart>((done) => rows.part(id, "keys", from, done));
  for (let next: Promise<StoredPart> | undefined = read(); next !== undefined; ) {
    const part: StoredPart = await next;
    // The engine reads the next rows while these are stored.
    next = part.next && read(part.next);
    if (part.corruption !== undefined) await leaveOutUnknown(sink, `the keys in ${part.corruption}`, database);
    const readable: StoredKey[] = [];
    for (const { slot, name: key, row } of part.rows) {
      if (!isWanted(slot)) continue;
      if (row === undefined) await sink.leaveOut({ database, key, reason: "its row is corrupt" });
      else readable.push({ slot, key, kind: row.kind, expiresAtMs: row.expiresAtMs, payload: row.payload });
    }
    await readRows({ database, timeMs, rows: readable, pages }, sink);
  }
}
