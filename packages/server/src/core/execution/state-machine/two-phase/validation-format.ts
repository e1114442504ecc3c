/** The read by which a shard validates a cross-shard batch that changes nothing (docs/formats/cross-shard.md). */

import { latin1, latin1Bytes } from "../../../base/index.ts";
import type { KeyVersion } from "./operations.ts";
import {
  type BatchId,
  type Codec,
  codec,
  readBatchId,
  readFlag,
  readList,
  readSlot,
  writeBatchId,
  writeFlag,
  writeList,
  writeSlotKey,
} from "./wire.ts";

export interface Validation {
  readonly batch: BatchId;
  /** The earliest expiry time of the keys and fields that the batch has read, in any shard. */
  readonly validUntilMs: number;
  readonly reads: readonly KeyVersion[];
  /** The SHA-1s of the scripts that the shard must have. */
  readonly scripts: readonly string[];
}

export interface ValidationReply {
  /** Whether all rows are current and unexpired, and no other batch can be changing them. */
  readonly isCurrent: boolean;
  readonly hasScripts: boolean;
  readonly logTimeMs: number;
  /** The version of the first command that the shard has not applied. */
  readonly nextVersion: number;
  /** No command from this version on has removed a row of one of the absent keys. It is 0 if no key is absent. */
  readonly absentSince: number;
}

export const VALIDATION_CODEC: Codec<Validation> = codec<Validation>(
  (out, { batch, validUntilMs, reads, scripts }) => {
    writeBatchId(out, batch);
    out.u64(validUntilMs);
    writeList(out, reads, (_, read) => {
      writeSlotKey(out, read);
      out.u64(read.version);
    });
    writeList(out, scripts, (_, sha) => out.block(latin1Bytes(sha)));
  },
  (input) => ({
    batch: readBatchId(input),
    validUntilMs: input.u64(),
    reads: readList(input, () => ({ slot: readSlot(input), key: input.block(), version: input.u64() })),
    scripts: readList(input, () => latin1(input.block())),
  }),
);

export const VALIDATION_REPLY_CODEC: Codec<ValidationReply> = codec<ValidationReply>(
  (out, { isCurrent, hasScripts, logTimeMs, nextVersion, absentSince }) => {
    writeFlag(out, isCurrent);
    writeFlag(out, hasScripts);
    out.u64(logTimeMs);
    out.u64(nextVersion);
    out.u64(absentSince);
  },
  (input) => ({
    isCurrent: readFlag(input),
    hasScripts: readFlag(input),
    logTimeMs: input.u64(),
    nextVersion: input.u64(),
    absentSince: input.u64(),
  }),
);
