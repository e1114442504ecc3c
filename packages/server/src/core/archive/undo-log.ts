import { BumpAllocator, type Slot } from "../base/index.ts";
import { type Keyspace, newRow, type Row, RowKind } from "../storage/store/index.ts";

/** The copies of one round take at most this much memory. Further old versions are read from the engine. */
const BYTES_MAX: number = 32 * 1024 * 1024;
/** A copy costs about this much besides its payload. */
const COPY_BYTES = 200;
/** This is the size of a tree's largest pages. Anything larger is left to the engine, whose reads are bounded. */
const PAYLOAD_BYTES_MAX = 4_096;

/** The copies share buffers, because allocating one for each would cost more than filling it. */
const copies = new BumpAllocator(64 * 1024);

/** The versions that the keys and pages of one slot had when a round began. Null means that there was none. */
export interface OldVersions {
  /** The keys are latin1. */
  readonly rows: Map<string, Row | null>;
  /** The names are latin1. */
  readonly pages: Map<string, Uint8Array | null>;
}

export const copyOfRow = (row: Row): Row => newRow(row.kind, row.expiresAtMs, row.version, copies.copy(row.payload));

/** Returns a copy of a page if it is small and in memory, or null if the page is known not to exist. */
export function cachedPage(keyspace: Keyspace, slot: Slot, name: Uint8Array): Uint8Array | null | undefined {
  const page = keyspace.page(slot, name, false);
  return page && (page.length <= PAYLOAD_BYTES_MAX ? copies.copy(page) : undefined);
}

/**
 * Copies rows and pages from the row cache before a round first changes them. A difference needs these old versions, and
 * reading one from an engine snapshot costs several times as much as applying a command.
 */
export class UndoLog {
  #bytesLeft = BYTES_MAX;

  /** Returns undefined for a plain string, which is always sent whole, and for a row that it cannot keep. */
  row(keyspace: Keyspace, slot: Slot, key: Uint8Array): Row | null | undefined {
    if (this.#bytesLeft <= 0) return undefined;
    const row = keyspace.get(slot, key, false);
    if (row && (row.kind === RowKind.string || row.payload.length > PAYLOAD_BYTES_MAX)) return undefined;
    this.#bytesLeft -= COPY_BYTES + (row?.payload.length ?? 0);
    return row && copyOfRow(row);
  }

  page(keyspace: Keyspace, slot: Slot, name: Uint8Array): Uint8Array | null | undefined {
    if (this.#bytesLeft <= 0) return undefined;
    const page = cachedPage(keyspace, slot, name);
    this.#bytesLeft -= COPY_BYTES + (page?.length ?? 0);
    return page;
  }
}
