/** What the cluster map records about the comparison of replicas. */

import { type GroupId, META_GROUP } from "../../base/index.ts";

/** The map keeps this many mismatches. A further one replaces the oldest. */
const MISMATCHES_MAX = 32;

/**
 * - `rebuilt`: a majority agreed, and the other replicas were told to discard their rows.
 * - `undecided`: no majority agreed, or a split was not ruled out, so nothing was changed.
 * - `transient`: the difference was gone at the recheck, for example because a client had overwritten the key.
 * - `split`: the log of the named node contradicts that of its group. Its replica has stopped, and keeps its rows.
 */
export const MISMATCH_OUTCOMES = ["rebuilt", "undecided", "transient", "split"] as const;

/** A difference between the replicas of a shard. The names of these fields are public. */
export interface MismatchStatus {
  readonly id: number;
  readonly group: GroupId;
  /** The Unix time at which it was found. */
  readonly atMs: number;
  readonly outcome: (typeof MISMATCH_OUTCOMES)[number];
  /** The names of the minority's nodes, or of all compared nodes if there was no majority. */
  readonly nodes: readonly string[];
  /** True if the only finding is that rows fail their checksums. */
  readonly isCorruption: boolean;
  /** Set if the outcome is `undecided` because the minority may have acknowledged writes that the majority lacks. */
  readonly mayBeSplit?: true;
  /** The file in which each compared node has saved its version of the rows, relative to its data directory. */
  readonly file?: string | undefined;
  /** The number of older, unacknowledged mismatches for which the list had no room. Only its oldest entry has this. */
  readonly dropped?: number;
}

export interface Mismatch extends MismatchStatus {
  /** Describes the first rows that differ. The status omits this, because the names of keys can be secret. */
  readonly rows: readonly string[];
}

export interface ComparisonRecord {
  /** Rises each time that an operator asks for a check. */
  readonly request: number;
  /** The mismatches that no operator has acknowledged, oldest first. */
  readonly mismatches: readonly Mismatch[];
}

/** Returns the new record, or the given one to change nothing. */
export type ChangeComparison = (record: ComparisonRecord, mapVersion: number) => ComparisonRecord;

const EMPTY: ComparisonRecord = { request: 0, mismatches: [] };

export const comparisonOf = (map: { readonly comparison?: ComparisonRecord | undefined }): ComparisonRecord =>
  map.comparison ?? EMPTY;

/** The time keeps the number rising even if a recovery from a lost quorum has continued with an older map. */
export const requestCheck =
  (nowMs: number): ChangeComparison =>
  (record) => ({ ...record, request: Math.max(record.request + 1, Math.floor(nowMs)) });

/** A split or an undecided mismatch is found repeatedly, but listed only once, with the file that is deleted last. */
export const addMismatch =
  (found: Omit<Mismatch, "id">): ChangeComparison =>
  (record, id) => {
    const identityOf = ({ group, outcome, nodes, rows, mayBeSplit }: typeof found): string =>
      JSON.stringify([group, outcome, nodes, rows, mayBeSplit]);
    const { mismatches } = record;
    const known = mismatches.find(
      (one) => (one.outcome === "undecided" || one.outcome === "split") && identityOf(one) === identityOf(found),
    );
    if (known === undefined) return { ...record, mismatches: withinLimit([...mismatches, { id, ...found }]) };
    if (known.file === found.file) return record;
    return { ...record, mismatches: mismatches.map((one) => (one === known ? { ...one, file: found.file } : one)) };
  };

function withinLimit(mismatches: readonly Mismatch[]): readonly Mismatch[] {
  const [oldest, next, ...rest] = mismatches;
  if (mismatches.length <= MISMATCHES_MAX || next === undefined) return mismatches;
  return [{ ...next, dropped: (oldest?.dropped ?? 0) + 1 }, ...rest];
}

export const acknowledgeMismatches =
  (ids: readonly number[]): ChangeComparison =>
  (record) => {
    const mismatches = record.mismatches.filter(({ id }) => !ids.includes(id));
    return mismatches.length === record.mismatches.length ? record : { ...record, mismatches };
  };

export const toMismatchStatus = ({ rows: _rows, ...status }: Mismatch): MismatchStatus => status;

/** What the operator should do about a mismatch with `mayBeSplit`. It is a clause without a full stop. */
export const POSSIBLE_SPLIT_ADVICE =
  "save both sides before you replace, add or remove a node (docs/run/verify.md#a-difference-that-may-be-a-split)";

export function describeMismatch(mismatch: Omit<MismatchStatus, "id">): string {
  const { dropped } = mismatch;
  const note = dropped === undefined ? "" : ` (older mismatches dropped from the full list: ${dropped})`;
  return describeOutcome(mismatch) + note;
}

function describeOutcome({ group, outcome, nodes, isCorruption, mayBeSplit }: Omit<MismatchStatus, "id">): string {
  if (outcome === "split")
    return `the history of ${group === META_GROUP ? "the meta group" : `shard ${group}`} has split: the replica on ${nodes.join(", ")} has stopped, and keeps writes that the others lack`;
  const what = `shard ${group} had ${isCorruption ? "corrupt" : "differing"} rows on ${nodes.join(", ")}`;
  if (outcome === "rebuilt") return `${what}, so it is rebuilt there from the majority`;
  if (mayBeSplit === true)
    return `${what}; its history does not rule out a split, so nothing was changed, and either side may have writes that the other lacks`;
  if (outcome === "undecided") return `${what}; no majority of its replicas agreed, so nothing was changed`;
  return `${what}; the recheck found no difference, so nothing was changed`;
}
