/** The format of a log's history, in the system row `terms` and in messages (docs/formats/store.md). */

import { type ByteReader, type ByteWriter, type Index, index, type Term, term } from "../../base/index.ts";

/** Older terms are forgotten. A term takes 18 bytes, and 4 more each time that its length doubles. */
export const HISTORY_TERMS_MAX = 512;

/** The entries of one term. */
export interface TermRecord {
  readonly term: Term;
  readonly first: Index;
  /** The record begins somewhere within the term, and has no checksums. */
  readonly isPartial: boolean;
  /** The checksums of the entries at `first` + 1, 2, 4, 8 and so on. The entry at `first` is the leader's no-op. */
  readonly checksums: readonly number[];
}

export interface HistorySummary {
  readonly committed: Index;
  /** The last terms of the log, oldest first. They include entries that are not committed. */
  readonly terms: readonly TermRecord[];
}

export function encodeTerms(out: ByteWriter, terms: readonly TermRecord[]): void {
  out.u16(terms.length);
  for (const record of terms) {
    out.u64(record.term);
    out.u64(record.first);
    out.u8(record.isPartial ? 1 : 0);
    out.u8(record.checksums.length);
    for (const checksum of record.checksums) out.u32(checksum);
  }
}

export function decodeTerms(input: ByteReader): TermRecord[] {
  const length = input.u16();
  if (length > HISTORY_TERMS_MAX) throw new RangeError(`a history of ${length} terms`);
  return Array.from({ length }, () => ({
    term: term(input.u64()),
    first: index(input.u64()),
    isPartial: input.u8() === 1,
    checksums: Array.from({ length: input.u8() }, () => input.u32()),
  }));
}
