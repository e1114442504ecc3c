import {
  type ByteReader,
  type ByteWriter,
  latin1,
  latin1Bytes,
  type ReplicaId,
  replicaId,
  type Term,
  term,
} from "../../../base/index.ts";
import { bulkText, integer, OK } from "../../commands/index.ts";
import type { ShardFeature, ShardState, SystemRowWriter } from "../feature.ts";
import { withDecoded } from "../two-phase/decode-argument.ts";
import { type Codec, codec, readList, readOptional, writeList, writeOptional } from "../two-phase/wire.ts";

const ROW = "comparison";

/** A position among all rows of a replica, as latin1: the physical database as one byte, and then a `RawRow.key`. */
export type RowPosition = string;

/** The rows that the replicas compare at one log position. */
export interface ComparedRange {
  /** A random number, by which the leader asks for the results. */
  readonly id: number;
  readonly from: RowPosition;
  /** The exclusive end. Only a recheck has one. */
  readonly to: RowPosition | undefined;
  /** The range also ends once its rows have cost this much. */
  readonly bytesMax: number;
}

/** The state of the running check of a shard's replicas, or else of the last one. */
export interface CheckProgress {
  /** The latest operator's request when the check began. */
  readonly request: number;
  /** Where the check continues. Undefined if it has ended. */
  readonly next: RowPosition | undefined;
  readonly rows: number;
  /** The replicas of which some rows were not checked. */
  readonly missed: readonly ReplicaId[];
  /** The `request` of the last check that has ended. */
  readonly endedRequest: number;
  /** The Unix times at which the last check and the last complete check have ended, or 0. */
  readonly endedAtMs: number;
  readonly completeAtMs: number;
  /** The term in which the check began, for as long as all voters have been equal in all its ranges. Otherwise 0. */
  readonly equalSoFarTerm: Term;
  /** The term in which the last check began that has found all voters equal in all rows, or 0. */
  readonly equalTerm: Term;
}

const NEVER_CHECKED: CheckProgress = {
  request: 0,
  next: undefined,
  rows: 0,
  missed: [],
  endedRequest: 0,
  endedAtMs: 0,
  completeAtMs: 0,
  equalSoFarTerm: term(0),
  equalTerm: term(0),
};

const writePosition = (out: ByteWriter, position: RowPosition): void => out.block(latin1Bytes(position));
const readPosition = (input: ByteReader): RowPosition => latin1(input.block());

export const COMPARED_RANGE_CODEC: Codec<ComparedRange> = codec(
  (out, { id, from, to, bytesMax }) => {
    out.u64(id);
    writePosition(out, from);
    writeOptional(out, to, writePosition);
    out.u64(bytesMax);
  },
  (input) => ({
    id: input.u64(),
    from: readPosition(input),
    to: readOptional(input, readPosition),
    bytesMax: input.u64(),
  }),
);

export const CHECK_PROGRESS_CODEC: Codec<CheckProgress> = codec<CheckProgress>(
  (out, { request, rows, endedRequest, endedAtMs, completeAtMs, next, missed, equalSoFarTerm, equalTerm }) => {
    for (const field of [request, rows, endedRequest, endedAtMs, completeAtMs]) out.u64(field);
    writeOptional(out, next, writePosition);
    writeList(out, missed, (_, replica) => out.u64(replica));
    // Both are 0 below format level 9, so the older levels keep their format.
    if (equalSoFarTerm !== 0 || equalTerm !== 0) for (const field of [equalSoFarTerm, equalTerm]) out.u64(field);
  },
  (input) => ({
    request: input.u64(),
    rows: input.u64(),
    endedRequest: input.u64(),
    endedAtMs: input.u64(),
    completeAtMs: input.u64(),
    next: readOptional(input, readPosition),
    missed: readList(input, () => replicaId(input.u64())),
    equalSoFarTerm: term(input.remaining > 0 ? input.u64() : 0),
    equalTerm: term(input.remaining > 0 ? input.u64() : 0),
  }),
);

/** The replicated part of the comparison of replicas (`replication/comparison`). No reply depends on a replica's rows. */
export class ComparisonFeature implements ShardFeature<"compareRange" | "compareProgress"> {
  progress: CheckProgress;
  #saved: CheckProgress;
  #range: ComparedRange | undefined;
  readonly #applied: ShardState["applied"];

  constructor({ keyspace, applied }: ShardState) {
    this.#applied = applied;
    const row = keyspace.system(ROW);
    this.progress = row === undefined ? NEVER_CHECKED : CHECK_PROGRESS_CODEC.decode(row);
    this.#saved = this.progress;
  }

  readonly operations: ShardFeature<"compareRange" | "compareProgress">["operations"] = {
    compareRange: ({ args }) =>
      withDecoded(COMPARED_RANGE_CODEC, args[0] as Uint8Array, (range) => {
        this.#range = range;
        const { lsn } = this.#applied;
        return typeof lsn === "number" ? integer(lsn) : bulkText(lsn);
      }),
    compareProgress: ({ args }) =>
      withDecoded(CHECK_PROGRESS_CODEC, args[0] as Uint8Array, (progress) => {
        this.progress = progress;
        return OK;
      }),
  };

  /** Call this after each entry. It returns the range that the entry has named. */
  takeRange(): ComparedRange | undefined {
    const range = this.#range;
    this.#range = undefined;
    return range;
  }

  save({ put }: SystemRowWriter): void {
    if (this.#saved !== this.progress) put(ROW, CHECK_PROGRESS_CODEC.encode(this.progress).slice());
    this.#saved = this.progress;
  }
}
