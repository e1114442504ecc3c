/** The changes that a cross-shard batch or a move of slots makes to one shard, and their format. */

import {
  type ByteReader,
  type ByteWriter,
  type DatabaseSet,
  latin1,
  latin1Bytes,
  ShortInput,
  type Slot,
} from "../../../base/index.ts";
import type { UnlinkedPage } from "../../../storage/btree/index.ts";
import { newRow, type RowKind } from "../../../storage/store/index.ts";
import {
  encodeFence,
  type KeyEvent,
  type Reply,
  type RowChange,
  readFence,
  replyBytes,
  type WriteFence,
} from "../../commands/index.ts";
import { type LibraryUpdate, readLibraryUpdate, writeLibraryUpdate } from "../../scripting/index.ts";
import type { SessionHeader } from "../entry.ts";
import {
  type Acquisition,
  type Release,
  readAcquisition,
  readRelease,
  writeAcquisition,
  writeRelease,
} from "../moves/format.ts";
import { NO_WRITER, type WriterId } from "../notifications/change-observer.ts";
import { readKeyEvents, writeKeyEvents } from "../notifications/key-event-format.ts";
import { decodeReply, encodeReply } from "../replies/reply.ts";
import { piecesOf, ReplyAssembler } from "../replies/reply-pieces.ts";
import {
  type NumberedPage,
  readDatabase,
  readFlag,
  readList,
  readOptional,
  readOptionalBlock,
  readPage,
  readSlot,
  writeFlag,
  writeList,
  writeOptional,
  writeOptionalBlock,
  writePages,
  writeSlotKey,
} from "./wire.ts";

/** The changes to the pages of one value. */
export interface ValueChange {
  readonly slot: Slot;
  readonly valueId: number;
  readonly pages: readonly NumberedPage[];
  readonly unlinked: readonly UnlinkedPage[];
}

export const ScriptAction = { use: 1, pin: 2, clear: 3 } as const;

/** A call of `ScriptTexts.used`, `pin` or `clear`. */
export interface ScriptChange {
  readonly action: (typeof ScriptAction)[keyof typeof ScriptAction];
  readonly sha: string;
  readonly text: Uint8Array | null;
}

/** A reply that a session keeps for retries. */
export interface SessionReply {
  readonly sessionHeader: SessionHeader;
  readonly slot: Slot;
  readonly reply: Reply;
}

/**
 * The net effect of a batch on one shard. It is applied in the order of these fields. Databases have their logical
 * numbers from before the swaps. Rows get their version when they are applied.
 */
export interface ShardChanges {
  readonly clearedDatabases: readonly number[];
  /** These include the unlinking of the pages of replaced and deleted values. */
  readonly values: readonly ValueChange[];
  readonly rows: readonly RowChange[];
  readonly swaps: readonly (readonly [number, number])[];
  readonly scripts: readonly ScriptChange[];
  /** The replies for clients' own sessions. */
  readonly replies: readonly SessionReply[];
  /** The shard gives slots away, or gets some. */
  readonly release?: Release | undefined;
  readonly acquisition?: Acquisition | undefined;
  readonly libraries?: LibraryUpdate | undefined;
  /** Replaces the set of databases in which expiry is suspended. A batch with this field has no swaps. */
  readonly suspended?: DatabaseSet | undefined;
  /** Replaces the write fence. */
  readonly fence?: WriteFence | undefined;
  /** With an acquisition, the last time that the source has given to a script, if there is one. */
  readonly scriptTimeUs?: number | undefined;
  /** For each of `rows`, the client that wrote it, or NO_WRITER if several did. The list may be empty. */
  readonly writers?: readonly WriterId[] | undefined;
  /** The keyspace notifications that the shard's leader sends when it applies the changes. */
  readonly events?: readonly KeyEvent[] | undefined;
}

export const NO_CHANGES: ShardChanges = {
  clearedDatabases: [],
  values: [],
  rows: [],
  swaps: [],
  scripts: [],
  replies: [],
};

const DELETED = 0;
/** The bits that say which of the last fields are present. */
const HAS_EVENTS = 1;
const HAS_SUSPENDED = 2;
const HAS_FENCE = 4;
const HAS_SCRIPT_TIME = 8;
const REPLY_PIECE_BYTES: number = 64 * 1024;

function writeRow(out: ByteWriter, change: RowChange): void {
  const { row } = change;
  writeSlotKey(out, change);
  out.u8(row?.kind ?? DELETED);
  if (row === null) return;
  out.u64(row.expiresAtMs);
  out.block(row.payload);
}

function readRow(input: ByteReader): RowChange {
  const [slot, key, kind] = [readSlot(input), input.block(), input.u8()];
  return { slot, key, row: kind === DELETED ? null : newRow(kind as RowKind, input.u64(), 0, input.block()) };
}

function writeValue(out: ByteWriter, { slot, valueId, pages, unlinked }: ValueChange): void {
  out.u32(slot);
  out.u64(valueId);
  writePages(out, pages);
  writeList(out, unlinked, (_, { page, mayHaveLinks, hasOverflowPages }) => {
    out.u32(page);
    writeFlag(out, mayHaveLinks);
    writeFlag(out, hasOverflowPages);
  });
}

const readValue = (input: ByteReader): ValueChange => ({
  slot: readSlot(input),
  valueId: input.u64(),
  pages: readList(input, readPage),
  unlinked: readList(input, () => ({
    page: input.u32(),
    mayHaveLinks: readFlag(input),
    hasOverflowPages: readFlag(input),
  })),
});

function writeScript(out: ByteWriter, { action, sha, text }: ScriptChange): void {
  out.u8(action);
  out.block(latin1Bytes(sha));
  writeOptionalBlock(out, text);
}

const readScript = (input: ByteReader): ScriptChange => ({
  action: input.u8() as ScriptChange["action"],
  sha: latin1(input.block()),
  text: readOptionalBlock(input),
});

export function writeSessionReply(out: ByteWriter, { sessionHeader, slot, reply }: SessionReply): void {
  out.u64(sessionHeader.session);
  out.u64(sessionHeader.sequence);
  out.u64(sessionHeader.ackedBelow);
  out.u32(slot);
  // The pieces of a long reply keep its elements packed.
  const isLong = replyBytes(reply) > REPLY_PIECE_BYTES;
  writeFlag(out, isLong);
  if (isLong) writeList(out, [...piecesOf(reply, REPLY_PIECE_BYTES)], (_, piece) => out.block(piece));
  else encodeReply(out, reply);
}

function readPieces(input: ByteReader): Reply {
  const assembler = new ReplyAssembler();
  for (const piece of readList(input, () => input.block())) assembler.add(piece);
  if (assembler.reply === undefined) throw new ShortInput("The last piece of a reply is missing.");
  return assembler.reply;
}

export const readSessionReply = (input: ByteReader): SessionReply => ({
  sessionHeader: { session: input.u64(), sequence: input.u64(), ackedBelow: input.u64() },
  slot: input.u32() as Slot,
  reply: readFlag(input) ? readPieces(input) : decodeReply(input),
});

/** The rows of one request follow each other, so a writer is left out if it repeats the previous one. */
function writeWriters(out: ByteWriter, writers: readonly WriterId[]): void {
  let previous = NO_WRITER;
  writeList(out, writers, (_, writer) => {
    writeOptionalBlock(out, writer === previous ? null : latin1Bytes(writer));
    previous = writer;
  });
}

function readWriters(input: ByteReader): WriterId[] {
  let writer = NO_WRITER;
  return readList(input, () => {
    const bytes = readOptionalBlock(input);
    if (bytes !== null) writer = latin1(bytes);
    return writer;
  });
}

export function writeChanges(out: ByteWriter, changes: ShardChanges): void {
  writeList(out, changes.clearedDatabases, (_, database) => out.u8(database));
  writeList(out, changes.values, writeValue);
  writeList(out, changes.rows, writeRow);
  writeList(out, changes.swaps, (_, pair) => out.bytes(Uint8Array.from(pair)));
  writeList(out, changes.scripts, writeScript);
  writeList(out, changes.replies, writeSessionReply);
  writeOptional(out, changes.release, writeRelease);
  writeOptional(out, changes.acquisition, writeAcquisition);
  writeOptional(out, changes.libraries, writeLibraryUpdate);
  writeOptional(out, changes.writers, writeWriters);
  const { events, suspended, fence, scriptTimeUs } = changes;
  out.u8(
    (events === undefined ? 0 : HAS_EVENTS) |
      (suspended === undefined ? 0 : HAS_SUSPENDED) |
      (fence === undefined ? 0 : HAS_FENCE) |
      (scriptTimeUs === undefined ? 0 : HAS_SCRIPT_TIME),
  );
  if (events !== undefined) writeKeyEvents(out, events);
  if (suspended !== undefined) out.u16(suspended);
  if (fence !== undefined) out.bytes(encodeFence(fence));
  if (scriptTimeUs !== undefined) out.f64(scriptTimeUs);
}

function readLastFields(input: ByteReader): Pick<ShardChanges, "events" | "suspended" | "fence" | "scriptTimeUs"> {
  const present = input.u8();
  return {
    events: (present & HAS_EVENTS) === 0 ? undefined : readKeyEvents(input),
    suspended: (present & HAS_SUSPENDED) === 0 ? undefined : input.u16(),
    fence: (present & HAS_FENCE) === 0 ? undefined : readFence(input),
    scriptTimeUs: (present & HAS_SCRIPT_TIME) === 0 ? undefined : input.f64(),
  };
}

/** The result holds views of the input. */
export const readChanges = (input: ByteReader): ShardChanges => ({
  clearedDatabases: readList(input, readDatabase),
  values: readList(input, readValue),
  rows: readList(input, readRow),
  swaps: readList(input, () => [readDatabase(input), readDatabase(input)] as const),
  scripts: readList(input, readScript),
  replies: readList(input, readSessionReply),
  release: readOptional(input, readRelease),
  acquisition: readOptional(input, readAcquisition),
  libraries: readOptional(input, readLibraryUpdate),
  writers: readOptional(input, readWriters),
  ...readLastFields(input),
});
