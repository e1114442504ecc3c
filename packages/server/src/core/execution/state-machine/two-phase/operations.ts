/**
 * The log operations of two-phase commit and their replies (docs/formats/cross-shard.md). Each has a single argument.
 * All of them are idempotent, so they need no session.
 */

import {
  ByteReader,
  type ByteWriter,
  DATABASES,
  type DatabaseSet,
  type GroupId,
  latin1,
  latin1Bytes,
  NO_DATABASES,
  type SlotRange,
} from "../../../base/index.ts";
import type { ScannedKey } from "../../../storage/store/index.ts";
import { encodeFence, type Reply, readFence, type WriteFence } from "../../commands/index.ts";
import { type LibraryUpdate, readLibraryUpdate, writeLibraryUpdate } from "../../scripting/index.ts";
import { type SlotListing, type SlotsToList } from "../keyspace/listed-slots.ts";
import { readRange, readSlotReport, type SlotReport, writeRange, writeSlotReport } from "../moves/format.ts";
import { decodeReply, encodeReply } from "../replies/reply.ts";
import {
  readChanges,
  readSessionReply,
  type SessionReply,
  type ShardChanges,
  writeChanges,
  writeSessionReply,
} from "./changes.ts";
import { tryDecode } from "./decode-argument.ts";
import { readSlotListing, readSlotsToList, writeSlotListing, writeSlotsToList } from "./slot-listing-format.ts";
import {
  type BatchId,
  type Codec,
  codec,
  readBatchId,
  readBatchIdsToEnd,
  readDatabase,
  readFlag,
  readList,
  readOptional,
  readSlot,
  type SlotKey,
  writeBatchId,
  writeFlag,
  writeList,
  writeOptional,
  writeSlotKey,
} from "./wire.ts";

/** Locks keys before the coordinator fetches them, so that no other write can make the batch's validation fail. */
export interface Lock {
  readonly batch: BatchId;
  readonly keys: readonly SlotKey[];
  readonly isWholeShard: boolean;
  /** The databases whose keys the reply lists. This requires `isWholeShard`. */
  readonly listed: readonly number[];
  /** All keys of these slots, in all databases. */
  readonly range?: SlotRange | undefined;
  /** The reply must contain the function libraries. */
  readonly wantsLibraries?: true | undefined;
  /** The slots whose keys the reply lists. This requires `isWholeShard` and the rule `pagesScans`. */
  readonly slotsToList?: SlotsToList | undefined;
}

export const LOCK_CODEC: Codec<Lock> = codec<Lock>(
  (out, { batch, keys, isWholeShard, listed, range, wantsLibraries, slotsToList }) => {
    writeBatchId(out, batch);
    writeList(out, keys, writeSlotKey);
    writeFlag(out, isWholeShard);
    writeList(out, listed, (_, database) => out.u8(database));
    writeOptional(out, range, writeRange);
    writeFlag(out, wantsLibraries === true);
    if (slotsToList !== undefined) writeSlotsToList(out, slotsToList);
  },
  (input) => ({
    batch: readBatchId(input),
    keys: readList(input, () => ({ slot: readSlot(input), key: input.block() })),
    isWholeShard: readFlag(input),
    listed: readList(input, readDatabase),
    range: readOptional(input, readRange),
    wantsLibraries: readFlag(input) || undefined,
    slotsToList: input.remaining > 0 ? readSlotsToList(input) : undefined,
  }),
);

export interface LockReply {
  readonly logTimeMs: number;
  /** The number of keys in each database. */
  readonly keyCounts: readonly number[];
  /** The bytes of scripts that SCRIPT LOAD may still store. */
  readonly scriptBytesLeft: number;
  /** The keys of each listed database that have not expired by log time, or null if too many of them are long. */
  readonly lists: readonly (readonly ScannedKey[] | null)[];
  readonly libraryVersion: number;
  /** All function libraries, if the lock wants them. */
  readonly libraries?: LibraryUpdate | undefined;
  /** The shard stores the definition of an index. */
  readonly hasIndexes?: true | undefined;
  /** The answer to `Lock.slotsToList`. The slots of other shards are empty. */
  readonly listing?: SlotListing | undefined;
}

function writeFoundKey(out: ByteWriter, { slot, key, expiresAtMs }: ScannedKey): void {
  writeSlotKey(out, { slot, key: latin1Bytes(key) });
  out.u64(expiresAtMs);
}

const readFoundKey = (input: ByteReader): ScannedKey => ({
  slot: readSlot(input),
  key: latin1(input.block()),
  expiresAtMs: input.u64(),
});

const HAS_LIBRARIES = 1;
const HAS_INDEXES = 2;

function readCatalogFields(input: ByteReader): Pick<LockReply, "libraries" | "hasIndexes"> {
  const flags = input.u8();
  return {
    libraries: (flags & HAS_LIBRARIES) === 0 ? undefined : readLibraryUpdate(input),
    hasIndexes: (flags & HAS_INDEXES) !== 0 || undefined,
  };
}

export const LOCK_REPLY_CODEC: Codec<LockReply> = codec<LockReply>(
  (out, { logTimeMs, keyCounts, scriptBytesLeft, lists, libraryVersion, libraries, hasIndexes, listing }) => {
    out.u64(logTimeMs);
    for (const count of keyCounts) out.u64(count);
    out.u64(scriptBytesLeft);
    writeList(out, lists, (_, keys) => {
      writeFlag(out, keys !== null);
      if (keys !== null) writeList(out, keys, writeFoundKey);
    });
    out.u64(libraryVersion);
    out.u8((libraries === undefined ? 0 : HAS_LIBRARIES) | (hasIndexes === true ? HAS_INDEXES : 0));
    if (libraries !== undefined) writeLibraryUpdate(out, libraries);
    if (listing !== undefined) writeSlotListing(out, listing);
  },
  (input) => ({
    logTimeMs: input.u64(),
    keyCounts: Array.from({ length: DATABASES }, () => input.u64()),
    scriptBytesLeft: input.u64(),
    lists: readList(input, () => (readFlag(input) ? readList(input, readFoundKey) : null)),
    libraryVersion: input.u64(),
    ...readCatalogFields(input),
    listing: input.remaining > 0 ? readSlotListing(input) : undefined,
  }),
);

/** A key that a batch has looked up. The version is 0 if the key did not exist. */
export interface KeyVersion extends SlotKey {
  readonly version: number;
}

/**
 * Stands for the version of a row that the shard's last committed batch has written, until the reply to the `finish`
 * reports the real one. No stored row has it.
 */
export const UNREPORTED_VERSION: number = Number.MAX_SAFE_INTEGER;

/** What a shard needs in order to validate a batch that has skipped its fetch. */
export interface Unfetched {
  /** The batch that has written the rows with UNREPORTED_VERSION. */
  readonly previous: BatchId;
  /** The SHA-1s of the scripts that the batch assumes the shard to have. */
  readonly scripts: readonly string[];
}

/**
 * The first phase. The shard validates what the batch has read, locks it, and stores the changes without applying them.
 */
export interface Prepare {
  readonly batch: BatchId;
  /** The time that the batch has used to decide which keys have expired. */
  readonly timeMs: number;
  /** The earliest expiry time of a key or field that the batch has seen as unexpired. */
  readonly validUntilMs: number;
  readonly reads: readonly KeyVersion[];
  readonly changes: ShardChanges;
  readonly unfetched?: Unfetched | undefined;
}

const readUnfetched = (input: ByteReader): Unfetched => ({
  previous: readBatchId(input),
  scripts: readList(input, () => latin1(input.block())),
});

export const PREPARE_CODEC: Codec<Prepare> = codec<Prepare>(
  (out, { batch, timeMs, validUntilMs, reads, changes, unfetched }) => {
    writeBatchId(out, batch);
    out.u64(timeMs);
    out.u64(validUntilMs);
    writeList(out, reads, (_, read) => {
      writeSlotKey(out, read);
      out.u64(read.version);
    });
    writeChanges(out, changes);
    if (unfetched === undefined) return;
    writeBatchId(out, unfetched.previous);
    writeList(out, unfetched.scripts, (_, sha) => out.block(latin1Bytes(sha)));
  },
  (input) => ({
    batch: readBatchId(input),
    timeMs: input.u64(),
    validUntilMs: input.u64(),
    reads: readList(input, () => ({ slot: readSlot(input), key: input.block(), version: input.u64() })),
    changes: readChanges(input),
    unfetched: input.remaining > 0 ? readUnfetched(input) : undefined,
  }),
);

/** A client's write that must not run, because its session has a reply or an error for it. */
export interface AnsweredWrite {
  /** The index in `ShardChanges.replies`. */
  readonly index: number;
  readonly reply: Reply;
}

/** The reply to a prepare. A vote against the batch without `answered` writes means a conflict. */
export interface Vote {
  readonly isYes: boolean;
  readonly answered: readonly AnsweredWrite[];
  /** Only in a vote for a batch that has skipped its fetch, whose reply would have had it. */
  readonly logTimeMs?: number | undefined;
}

export const VOTE_CODEC: Codec<Vote> = codec<Vote>(
  (out, { isYes, answered, logTimeMs }) => {
    writeFlag(out, isYes);
    writeList(out, answered, (_, { index, reply }) => {
      out.u32(index);
      encodeReply(out, reply);
    });
    if (logTimeMs !== undefined) out.u64(logTimeMs);
  },
  (input) => ({
    isYes: readFlag(input),
    answered: readList(input, () => ({ index: input.u32(), reply: decodeReply(input) })),
    logTimeMs: input.remaining > 0 ? input.u64() : undefined,
  }),
);

/** The databases that a batch flushes and swaps. */
export interface ChangedDatabases {
  readonly cleared: DatabaseSet;
  readonly swapped: DatabaseSet;
}

/** The commit record, in the coordinator's own log. */
export interface Decision {
  readonly batch: BatchId;
  readonly participants: readonly GroupId[];
  /** No batch has stored a value with this id or a higher one. */
  readonly nextValueId: number;
  /** The replies for the sessions in which nodes have forwarded the requests. */
  readonly replies: readonly SessionReply[];
  /** Only from format level 4 on, and only if there are any. Only a continuous backup reads it. */
  readonly databases?: ChangedDatabases | undefined;
  /** Only under the rule `givesScriptsDistinctTimes`: the last time that a script of the batch has read. */
  readonly scriptTimeUs?: number | undefined;
}

/** The two optional fields at the end of a commit record are told apart by their sizes. */
const SCRIPT_TIME_BYTES = 8;

export const DECISION_CODEC: Codec<Decision> = codec<Decision>(
  (out, { batch, participants, nextValueId, replies, databases, scriptTimeUs }) => {
    writeBatchId(out, batch);
    writeList(out, participants, (_, group) => out.u32(group));
    out.u64(nextValueId);
    writeList(out, replies, writeSessionReply);
    if (scriptTimeUs !== undefined) out.f64(scriptTimeUs);
    if (databases === undefined) return;
    out.u16(databases.cleared);
    out.u16(databases.swapped);
  },
  (input) => ({
    batch: readBatchId(input),
    participants: readList(input, () => input.u32() as GroupId),
    nextValueId: input.u64(),
    replies: readList(input, readSessionReply),
    scriptTimeUs: input.remaining >= SCRIPT_TIME_BYTES ? input.f64() : undefined,
    databases: input.remaining > 0 ? { cleared: input.u16(), swapped: input.u16() } : undefined,
  }),
);

/**
 * The second phase. It ends every batch up to `upTo` on the shard: the batch `committed` is applied, and any other is
 * discarded. Later locks and prepares of those batches are rejected.
 */
export interface Finish {
  readonly upTo: BatchId;
  /** The last committed batch in which the shard took part. */
  readonly committed: BatchId;
  /**
   * Other committed batches that some shard may not have applied. A shard remembers only the last batch that it has
   * applied, so it keeps these with it. A recovery needs them if the commit records are lost.
   */
  readonly otherCommits?: readonly BatchId[];
}

export const FINISH_CODEC: Codec<Finish> = codec<Finish>(
  (out, { upTo, committed, otherCommits = [] }) => {
    writeBatchId(out, upTo);
    writeBatchId(out, committed);
    for (const batch of otherCommits) writeBatchId(out, batch);
  },
  (input) => {
    const finish = { upTo: readBatchId(input), committed: readBatchId(input) };
    return input.remaining === 0 ? finish : { ...finish, otherCommits: readBatchIdsToEnd(input) };
  },
);

export interface FinishReply {
  /** The last batch that the shard has applied, and the version that its rows got. */
  readonly applied: BatchId;
  readonly version: number;
  readonly slots: SlotReport;
  /** The databases in which expiry is suspended, if there are any. */
  readonly suspended?: DatabaseSet | undefined;
  readonly fence?: WriteFence | undefined;
}

export const FINISH_REPLY_CODEC: Codec<FinishReply> = codec<FinishReply>(
  (out, { applied, version, slots, suspended = NO_DATABASES, fence }) => {
    writeBatchId(out, applied);
    out.u64(version);
    writeSlotReport(out, slots);
    if (suspended !== NO_DATABASES || fence !== undefined) out.u16(suspended);
    if (fence !== undefined) out.bytes(encodeFence(fence));
  },
  (input) => ({
    applied: readBatchId(input),
    version: input.u64(),
    slots: readSlotReport(input),
    suspended: input.remaining > 0 ? input.u16() : undefined,
    fence: input.remaining > 0 ? readFence(input) : undefined,
  }),
);

const PREPARED_TIME = {
  decode(bytes: Uint8Array): number {
    const input = new ByteReader(bytes);
    readBatchId(input);
    return input.u64();
  },
};

/** Returns `Prepare.timeMs` without decoding the changes, or undefined if the bytes are malformed. */
export const preparedTimeOf = (bytes: Uint8Array): number | undefined => tryDecode(PREPARED_TIME, bytes);
