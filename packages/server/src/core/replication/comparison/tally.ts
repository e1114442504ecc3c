import type { ReplicaId } from "../../base/index.ts";
import type { RowPosition } from "../../execution/state-machine/index.ts";
import type { RangeDigest } from "../messages/index.ts";
import { SAVED_ROWS_MAX } from "./limits.ts";
import { END_POSITION } from "./row-hash.ts";

/** Evaluates the answers of a shard's voters for one range. A corrupt replica agrees with no other. */
export class Tally {
  readonly voters: readonly ReplicaId[];
  readonly digests: ReadonlyMap<ReplicaId, RangeDigest>;
  /** The intact replicas, grouped by their hashes. */
  readonly equalSets: readonly (readonly ReplicaId[])[];

  constructor(voters: readonly ReplicaId[], digests: ReadonlyMap<ReplicaId, RangeDigest>) {
    this.voters = voters;
    this.digests = digests;
    const byHash = new Map<number, ReplicaId[]>();
    for (const [replica, { hash, corruption }] of digests)
      if (corruption === undefined) byHash.set(hash, [...(byHash.get(hash) ?? []), replica]);
    this.equalSets = [...byHash.values()];
  }

  get hasDifference(): boolean {
    return this.equalSets.length > 1;
  }

  get isMismatch(): boolean {
    return this.hasDifference || this.equalSets.flat().length < this.digests.size;
  }

  /**
   * Whether intact replicas differ, and their histories do not prove that they have applied the same log. The minority
   * may then be the side that has the acknowledged writes. Only a recheck can tell.
   */
  get mayBeSplit(): boolean {
    const checksums = new Set(this.equalSets.flat().map((replica) => this.digests.get(replica)?.historyChecksum));
    return this.hasDifference && (checksums.size > 1 || checksums.has(undefined));
  }

  /** All rows before this position were compared. */
  get end(): RowPosition {
    return [...this.digests.values()].reduce((lowest, { end }) => (end < lowest ? end : lowest), END_POSITION);
  }

  get rows(): number {
    return Math.max(0, ...[...this.digests.values()].map(({ rows }) => rows));
  }

  /** The voters that have not hashed the whole range. */
  missing(): ReplicaId[] {
    return this.voters.filter(
      (voter) => !this.digests.has(voter) || this.digests.get(voter)?.corruption === "unreadable",
    );
  }

  /** The replicas that agree and are a majority of all voters, including those that have not answered. */
  majority(): readonly ReplicaId[] | undefined {
    return this.equalSets.find(({ length }) => 2 * length > this.voters.length);
  }

  /** The replicas that may be wrong. */
  suspects(): ReplicaId[] {
    const trusted = this.majority() ?? (this.hasDifference ? [] : this.equalSets.flat());
    return this.voters.filter((voter) => this.digests.has(voter) && !trusted.includes(voter));
  }

  /** Returns the hashes of the replica's rows that another replica lacks. Only a recheck can tell. */
  differingRows(replica: ReplicaId): number[] {
    const readable = [...this.digests.values()].filter(({ corruption }) => corruption !== "unreadable");
    const all = readable.map(({ rowHashes }) => new Set(rowHashes));
    const own = this.digests.get(replica)?.rowHashes ?? [];
    return own.filter((hash) => all.some((hashes) => !hashes.has(hash))).slice(0, SAVED_ROWS_MAX);
  }
}
