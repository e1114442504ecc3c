/* The replies of SHERD.ARCHIVE (docs/formats/archive-commands.md). */

import { ByteReader, ByteWriter, index, term } from "../base/index.ts";
import type { Entry, EntryKind } from "../raft/index.ts";
import type { LogRead } from "./types.ts";

/** The kind of error with which a replica says that its log does not continue at the requested index. */
export const LOG_DROPPED = "LOGDROPPED";
/** The kind of error with which a node says that it has no working replica of the group. */
export const NO_REPLICA_HERE = "NOREPLICA";

const HEADER_BYTES = 32;
const ENTRY_HEADER_BYTES = 13;

export const encodedBytesOf = (entries: readonly Entry[]): number =>
  entries.reduce((sum, { data }) => sum + ENTRY_HEADER_BYTES + data.length, 0);

export const LOG_READ_CODEC = {
  encode({ previousTerm, confirmedIndex, confirmedMs, entries }: LogRead): Uint8Array {
    const out = new ByteWriter(HEADER_BYTES + encodedBytesOf(entries));
    for (const field of [previousTerm, confirmedIndex, confirmedMs, entries[0]?.index ?? 0]) out.u64(field);
    for (const entry of entries) {
      out.u64(entry.term);
      out.u8(entry.kind);
      out.block(entry.data);
    }
    return out.view();
  },

  /** The entries refer to the memory of `bytes`. */
  decode(bytes: Uint8Array): LogRead {
    const input = new ByteReader(bytes);
    const header = { previousTerm: term(input.u64()), confirmedIndex: index(input.u64()), confirmedMs: input.u64() };
    const entries: Entry[] = [];
    for (let at = input.u64(); input.remaining > 0; at += 1)
      entries.push({ index: index(at), term: term(input.u64()), kind: input.u8() as EntryKind, data: input.block() });
    return { ...header, entries };
  },
};

/** As the time of a lease, it says that the reported time is no longer restorable. */
export const TIME_WITHDRAWN = 1;
