/** The read by which the coordinator fetches rows, pages and scripts from a shard (docs/formats/cross-shard.md). */

import { type ByteReader, type ByteWriter, latin1, latin1Bytes } from "../../../base/index.ts";
import { newRow, type Row, type RowKind, type RowMetadata } from "../../../storage/store/index.ts";
import type { KeyVersion } from "./operations.ts";
import {
  type Codec,
  codec,
  type NumberedPage,
  readFlag,
  readList,
  readOptionalBlock,
  readPage,
  readSlot,
  writeFlag,
  writeList,
  writeOptionalBlock,
  writePages,
  writeSlotKey,
} from "./wire.ts";

/** `version` is the one that the coordinator has cached, or 0 if it assumes that the key does not exist. */
export interface KeyQuery extends KeyVersion {
  /** Without this flag, the reply has only the length of a long string or inline blob. */
  readonly needsValue: boolean;
  /** The coordinator has the payload of `version`. */
  readonly hasValue: boolean;
  /** These pages are sent only if the row still has `version`. */
  readonly pages: readonly number[];
}

export interface ScriptQuery {
  readonly sha: string;
  /** The coordinator has the text, and asks only whether the shard has it too. */
  readonly hasText: boolean;
}

export interface Fetch {
  readonly scripts: readonly ScriptQuery[];
  readonly keys: readonly KeyQuery[];
}

export interface FetchedKey {
  /**
   * The row as it is stored, even if it has expired. It is null if there is none, and undefined if the coordinator's
   * cached copy is up to date.
   */
  readonly row: Row | RowMetadata | null | undefined;
  readonly pages: readonly NumberedPage[];
}

export interface FetchReply {
  readonly logTimeMs: number;
  /** For each script null if the shard lacks it, and otherwise its text, which is empty if `hasText` was set. */
  readonly scripts: readonly (Uint8Array | null)[];
  /** A reply is limited in size, so it may cover only the first keys, and only the first pages of its last key. */
  readonly keys: readonly FetchedKey[];
}

export const hasPayload = (row: Row | RowMetadata): row is Row => row.payload instanceof Uint8Array;

function writeQuery(out: ByteWriter, query: KeyQuery): void {
  writeSlotKey(out, query);
  out.u64(query.version);
  writeFlag(out, query.needsValue);
  writeFlag(out, query.hasValue);
  writeList(out, query.pages, (_, page) => out.u32(page));
}

const readQuery = (input: ByteReader): KeyQuery => ({
  slot: readSlot(input),
  key: input.block(),
  version: input.u64(),
  needsValue: readFlag(input),
  hasValue: readFlag(input),
  pages: readList(input, () => input.u32()),
});

export const FETCH_CODEC: Codec<Fetch> = codec<Fetch>(
  (out, { scripts, keys }) => {
    writeList(out, scripts, (_, { sha, hasText }) => {
      out.block(latin1Bytes(sha));
      writeFlag(out, hasText);
    });
    writeList(out, keys, writeQuery);
  },
  (input) => ({
    scripts: readList(input, () => ({ sha: latin1(input.block()), hasText: readFlag(input) })),
    keys: readList(input, readQuery),
  }),
);

const RowTag = { unchanged: 0, absent: 1, whole: 2, metadata: 3 } as const;

function writeFetchedRow(out: ByteWriter, row: FetchedKey["row"]): void {
  if (!row) return out.u8(row === null ? RowTag.absent : RowTag.unchanged);
  out.u8(hasPayload(row) ? RowTag.whole : RowTag.metadata);
  out.u8(row.kind);
  out.u64(row.expiresAtMs);
  out.u64(row.version);
  if (hasPayload(row)) out.block(row.payload);
  else out.u32(row.payload.length);
}

function readFetchedRow(input: ByteReader): FetchedKey["row"] {
  const tag = input.u8();
  if (tag === RowTag.unchanged) return undefined;
  if (tag === RowTag.absent) return null;
  const [kind, expiresAtMs, version] = [input.u8() as RowKind, input.u64(), input.u64()];
  return newRow(kind, expiresAtMs, version, tag === RowTag.whole ? input.block() : { length: input.u32() });
}

export const FETCH_REPLY_CODEC: Codec<FetchReply> = codec<FetchReply>(
  (out, { logTimeMs, scripts, keys }) => {
    out.u64(logTimeMs);
    writeList(out, scripts, writeOptionalBlock);
    writeList(out, keys, (_, { row, pages }) => {
      writeFetchedRow(out, row);
      writePages(out, pages);
    });
  },
  (input) => ({
    logTimeMs: input.u64(),
    scripts: readList(input, readOptionalBlock),
    keys: readList(input, () => ({ row: readFetchedRow(input), pages: readList(input, readPage) })),
  }),
);
