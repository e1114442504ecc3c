import { readChanges, type ShardChanges, writeChanges } from "../two-phase/changes.ts";
import { type Codec, codec, readFlag, writeFlag } from "../two-phase/wire.ts";

export const CHANGES_CODEC: Codec<ShardChanges> = codec(writeChanges, readChanges);

/** The two parts of the cross-shard batch that changes the owner of a range. */
export interface Handover {
  readonly source: ShardChanges;
  readonly destination: ShardChanges;
}

/** The reply to an export. */
export interface ExportedChunk {
  /** A random number. The chunks of two leaders' exports do not fit together. */
  readonly exportId: number;
  /** Encoded `ShardChanges`, which the coordinator passes on unread. */
  readonly changes: Uint8Array;
  readonly rows: number;
  /** Every row of the range has been exported at least once. */
  readonly isScanned: boolean;
  /** The rows that have changed since the transfer began, or since they were exported. */
  readonly backlog: number;
  /** The handover has to wait for garbage collection, which stands still while the range is locked. */
  readonly isCollecting: boolean;
  /** Set if the range is locked and this is its last chunk. */
  readonly handover: Handover | undefined;
}

export const EXPORTED_CHUNK_CODEC: Codec<ExportedChunk> = codec<ExportedChunk>(
  (out, { exportId, changes, rows, isScanned, backlog, isCollecting, handover }) => {
    out.u32(exportId);
    out.block(changes);
    out.u32(rows);
    writeFlag(out, isScanned);
    out.u32(backlog);
    writeFlag(out, isCollecting);
    writeFlag(out, handover !== undefined);
    if (handover === undefined) return;
    writeChanges(out, handover.source);
    writeChanges(out, handover.destination);
  },
  (input) => ({
    exportId: input.u32(),
    changes: input.block(),
    rows: input.u32(),
    isScanned: readFlag(input),
    backlog: input.u32(),
    isCollecting: readFlag(input),
    handover: readFlag(input) ? { source: readChanges(input), destination: readChanges(input) } : undefined,
  }),
);
