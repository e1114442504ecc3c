/** The operations by which the coordinator makes the shards agree after a lost quorum (docs/formats/cross-shard.md). */

import type { ByteReader, ByteWriter } from "../../../base/index.ts";
import { type LibraryUpdate, readLibraryUpdate, writeLibraryUpdate } from "../../scripting/index.ts";
import {
  type BatchId,
  type Codec,
  codec,
  readBatchId,
  readFlag,
  readList,
  readOptional,
  writeBatchId,
  writeFlag,
  writeList,
  writeOptional,
} from "../two-phase/wire.ts";
import {
  type OwnedRange,
  readOwnedRange,
  readSlotReport,
  type SlotReport,
  writeOwnedRange,
  writeSlotReport,
} from "./format.ts";

/** A batch that a shard has voted for, and whose outcome it does not know. */
export interface PreparedBatch {
  readonly id: BatchId;
  /** The batch is a handover, and the shard is its source. */
  readonly releases: boolean;
  /** The slots that the shard gets as the destination of a handover. */
  readonly acquires: readonly OwnedRange[];
}

/** The part of a shard's state that must agree with that of the other shards. */
export interface ShardDescription {
  /** The last batch that has ended here, and the last one that was applied. */
  readonly finished: BatchId;
  readonly applied: BatchId;
  /** Further batches that the shard knows to be committed (see `Finish`). */
  readonly otherCommits: readonly BatchId[];
  readonly prepared: PreparedBatch | undefined;
  readonly slots: SlotReport;
  /** The slots that the shard has given away, and still has all rows of. */
  readonly released: readonly OwnedRange[];
  /** The highest value id that the shard has got from the coordinator, from level 7 on. */
  readonly highestValueId?: number;
  readonly libraryVersion: number;
  /** The function libraries, if they were asked for. */
  readonly libraries?: LibraryUpdate | undefined;
}

function writePrepared(out: ByteWriter, { id, releases, acquires }: PreparedBatch): void {
  writeBatchId(out, id);
  writeFlag(out, releases);
  writeList(out, acquires, writeOwnedRange);
}

const readPrepared = (input: ByteReader): PreparedBatch => ({
  id: readBatchId(input),
  releases: readFlag(input),
  acquires: readList(input, readOwnedRange),
});

export const SHARD_DESCRIPTION_CODEC: Codec<ShardDescription> = codec<ShardDescription>(
  (
    out,
    { finished, applied, otherCommits, prepared, slots, released, libraryVersion, libraries, highestValueId = 0 },
  ) => {
    writeBatchId(out, finished);
    writeBatchId(out, applied);
    writeList(out, otherCommits, writeBatchId);
    writeOptional(out, prepared, writePrepared);
    writeSlotReport(out, slots);
    writeList(out, released, writeOwnedRange);
    out.u64(libraryVersion);
    writeOptional(out, libraries, writeLibraryUpdate);
    if (highestValueId > 0) out.u64(highestValueId);
  },
  (input) => ({
    finished: readBatchId(input),
    applied: readBatchId(input),
    otherCommits: readList(input, readBatchId),
    prepared: readOptional(input, readPrepared),
    slots: readSlotReport(input),
    released: readList(input, readOwnedRange),
    libraryVersion: input.u64(),
    libraries: readOptional(input, readLibraryUpdate),
    ...(input.remaining > 0 && { highestValueId: input.u64() }),
  }),
);

/** Replaces the slots of a shard. It is a compare-and-set, so a delayed message has no effect. */
export interface Reassignment {
  /** The expected values of `ShardDescription.finished` and of the version of its slots. */
  readonly finished: BatchId;
  readonly version: number;
  readonly owned: readonly OwnedRange[];
  /** The newest function libraries, if the shard lacks them. */
  readonly libraries?: LibraryUpdate | undefined;
}

export const REASSIGNMENT_CODEC: Codec<Reassignment> = codec<Reassignment>(
  (out, { finished, version, owned, libraries }) => {
    writeBatchId(out, finished);
    out.u64(version);
    writeList(out, owned, writeOwnedRange);
    writeOptional(out, libraries, writeLibraryUpdate);
  },
  (input) => ({
    finished: readBatchId(input),
    version: input.u64(),
    owned: readList(input, readOwnedRange),
    libraries: readOptional(input, readLibraryUpdate),
  }),
);

/** The number of a recovery, counted from 1 over the life of the cluster. */
export const RECOVERY_NUMBER_CODEC: Codec<number> = codec<number>(
  (out, number) => out.u32(number),
  (input) => input.u32(),
);

export interface RecoveryEnd {
  readonly number: number;
  /** The highest `ShardDescription.highestValueId`, or 0. */
  readonly highestValueId: number;
}

export const RECOVERY_END_CODEC: Codec<RecoveryEnd> = codec<RecoveryEnd>(
  (out, { number, highestValueId }) => {
    out.u32(number);
    if (highestValueId > 0) out.u64(highestValueId);
  },
  (input) => ({ number: input.u32(), highestValueId: input.remaining > 0 ? input.u64() : 0 }),
);
