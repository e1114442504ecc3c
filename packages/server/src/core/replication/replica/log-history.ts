/**
 * A summary of a replica's log that outlives the log's truncation. Two summaries show whether their logs have split,
 * even if one replica lags far behind, or if both logs have the same indexes and terms (docs/inside/nodes.md).
 */

import { ByteReader, ByteWriter, type Index, index, type Term } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import {
  type AppliedPosition,
  decodeTerms,
  encodeTerms,
  HISTORY_TERMS_MAX,
  type HistorySummary,
  type TermRecord,
} from "../../execution/state-machine/index.ts";
import { BOOTSTRAP, type Entry, EntryKind } from "../../raft/index.ts";
import type { Keyspace } from "../../storage/store/index.ts";

const ROW = "terms";

const termAt = ({ terms }: HistorySummary, at: number): Term | undefined =>
  terms.findLast(({ first }) => first <= at)?.term;

/** A leader never changes its entries, so two records of a term differ only if the term has had two leaders. */
const haveDifferentLeaders = (one: TermRecord, other: TermRecord): boolean =>
  !one.isPartial &&
  !other.isPartial &&
  (one.first !== other.first || one.checksums.some((checksum, at) => checksum !== (other.checksums[at] ?? checksum)));

const truncated = (terms: readonly TermRecord[], last: number): TermRecord[] =>
  terms
    .filter(({ first }) => first <= last)
    .map((record) => ({ ...record, checksums: record.checksums.filter((_, at) => record.first + 2 ** at <= last) }));

/**
 * What a position alone says about its log. A new group can be flushed after its first leader's no-op, before it has
 * reached the level that stores histories. Nothing of that log is unknown.
 */
function historyAt({ term, index: first }: AppliedPosition): TermRecord[] {
  const record = { term, first, isPartial: true, checksums: [] };
  return first === BOOTSTRAP.index + 1 ? [...historyAt(BOOTSTRAP), { ...record, isPartial: false }] : [record];
}

/** Follows the log of one replica. `load` must be called first. */
export class LogHistory implements HistorySummary {
  committed: Index = index(0);
  terms: readonly TermRecord[] = [];
  readonly #env: Pick<Env, "checksum">;
  #last = 0;
  #saved: readonly TermRecord[] | undefined;

  constructor(env: Pick<Env, "checksum">) {
    this.#env = env;
  }

  /** Continues from rows that are at `applied`. If they have no history, it begins there. */
  load(keyspace: Pick<Keyspace, "system">, applied: AppliedPosition): void {
    const row = keyspace.system(ROW);
    this.terms = row === undefined ? [] : decodeTerms(new ByteReader(row));
    this.#truncateAfter(applied.index);
    if (this.terms.at(-1)?.term !== applied.term) this.terms = historyAt(applied);
    this.committed = applied.index;
  }

  /** The entry replaces any entries from its index on. */
  append(entry: Entry): void {
    if (entry.index <= this.#last) this.#truncateAfter(entry.index - 1);
    this.#last = entry.index;
    const record = this.terms.at(-1);
    if (record?.term !== entry.term) {
      const next = { term: entry.term, first: entry.index, isPartial: record === undefined, checksums: [] };
      this.terms = [...this.terms.slice(1 - HISTORY_TERMS_MAX), next];
    } else if (!record.isPartial && entry.index === record.first + 2 ** record.checksums.length) {
      // A recovery from a lost quorum turns configuration changes into empty entries, whose checksum is 0.
      const checksum = entry.kind === EntryKind.normal ? this.#env.checksum(entry.data) : 0;
      this.terms = this.terms.with(-1, { ...record, checksums: [...record.checksums, checksum] });
    }
  }

  /** Call this for every flush, so that the stored history covers the stored rows. */
  save(keyspace: Pick<Keyspace, "putSystem">): void {
    if (this.#saved === this.terms) return;
    const out = new ByteWriter(256);
    encodeTerms(out, this.terms);
    keyspace.putSystem(ROW, out.copy());
    this.#saved = this.terms;
  }

  /** Makes the next `save` write the row, because it gets another keyspace. */
  onKeyspaceReplaced(): void {
    this.#saved = undefined;
  }

  /** True if Raft cannot have produced both logs. A summary that is old, or from a deposed leader, is never enough. */
  contradicts(other: HistorySummary): boolean {
    const committed = Math.min(this.committed, other.committed);
    const [ownTerm, otherTerm] = [termAt(this, committed), termAt(other, committed)];
    if (ownTerm !== undefined && otherTerm !== undefined && ownTerm !== otherTerm) return true;
    const records = new Map(other.terms.map((record) => [record.term, record]));
    return this.terms.some((record) => haveDifferentLeaders(record, records.get(record.term) ?? record));
  }

  /**
   * Returns a checksum of the log from the end of term `since` up to the index `last`, or undefined if the history does
   * not reach back that far. Two logs with the same checksum have not split in that span.
   */
  checksumBetween(since: Term, last: Index): number | undefined {
    // No entry precedes the bootstrap, and only the oldest record can be partial.
    const skipped = Math.max(since, BOOTSTRAP.term);
    if ((this.terms[0]?.term ?? Number.POSITIVE_INFINITY) > skipped) return undefined;
    const later = this.terms.filter(({ term }) => term > skipped);
    const out = new ByteWriter(256);
    encodeTerms(out, truncated(later, last));
    return this.#env.checksum(out.view());
  }

  #truncateAfter(last: number): void {
    this.#last = last;
    this.terms = truncated(this.terms, last);
  }
}
