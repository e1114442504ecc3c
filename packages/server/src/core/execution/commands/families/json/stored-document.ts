/** Chooses between the stored forms of a JSON document, a blob or chunks, and hides them from all commands. */

import { coverageProbe, type Paging, rulesAt, type Slot } from "../../../../base/index.ts";
import {
  allOf,
  CHUNK_BYTE_WORK,
  type Charge,
  type Chunk,
  ChunkedText,
  type ChunkSource,
  FlatText,
  type JsonText,
  KeyBudget,
  splitIntoChunks,
} from "../../../../json/index.ts";
import {
  abortCommand,
  CommandAborted,
  chunksOf,
  copyOf,
  encodeChunks,
  idOf,
  isChunkedBlob,
  type StoredChunk,
} from "../../../../storage/btree/index.ts";
import { newRow, type Row, RowKind } from "../../../../storage/store/index.ts";
import { slotFor } from "../../machinery/arguments/slots.ts";
import { BLOB_BYTES_MAX, blobLength, prefetchBlobs, putBlob, readBlob } from "../../machinery/runtime/blob.ts";
import { storePages } from "../../machinery/runtime/string-pages.ts";
import type { CommandContext } from "../../types.ts";
import { chargeOrAbort } from "../collections/budget.ts";

/** A command that misses a chunk after this many loads fetches all of them, which bounds its restarts. */
const READ_AHEAD_FROM_LOADS = 6;
/** Up to this length, one fetch of all chunks is cheaper than several of one, above all for the coordinator. */
const FETCHED_WHOLE_BYTES_MAX: number = 256 * 1024;
/** An index of a blob pays off from this many paths on, unless the blob is shorter than this share of a chunk. */
const INDEXED_PATHS_MIN = 4;
const INDEXED_CHUNK_SHARE_MIN: number = 1 / 8;

const scaleOf = ({ editedRowBytesMax, stringPageBytes }: Paging): number =>
  Math.max(editedRowBytesMax, stringPageBytes);
/** These are 8 KiB and 64 KiB, unless a test has lowered the sizes of pages. */
const chunkBytesOf = ({ pages }: CommandContext): number => scaleOf(pages.paging) / 2;
const blobBytesMaxOf = ({ pages, level }: CommandContext): number =>
  rulesAt(level).hasChunkedJson ? 4 * scaleOf(pages.paging) : Number.POSITIVE_INFINITY;

export const chargeOf =
  (context: CommandContext): Charge =>
  (work) =>
    chargeOrAbort(context, work);

/** The stored chunks of a document. Without a head row, there are none. */
class ChunkPages implements ChunkSource {
  readonly chunkBytes: number;
  readonly charge: Charge;
  readonly budget: KeyBudget;
  readonly id: number;
  readonly stored: readonly StoredChunk[];
  readonly #context: CommandContext;
  readonly #slot: Slot;
  #loads = 0;

  constructor(context: CommandContext, slot: Slot, key: Uint8Array, head?: Uint8Array, budget = new KeyBudget()) {
    this.budget = budget;
    this.chunkBytes = chunkBytesOf(context);
    this.charge = chargeOf(context);
    this.id = head === undefined ? 0 : idOf(head);
    this.stored = head === undefined ? [] : chunksOf(head);
    this.#context = context;
    this.#slot = slotFor(slot, key);
  }

  load(chunks: readonly Chunk[]): void {
    const unread = chunks.filter(({ bytes }) => bytes === undefined);
    if (unread.length > 0) this.#loads += 1;
    for (const chunk of unread) {
      chunk.bytes = this.#context.pages.page(this.#slot, this.id, chunk.page as number);
      if (chunk.bytes !== undefined) continue;
      const length = this.stored.reduce((sum, { summary }) => sum + summary.length, 0);
      const fetchesAll = this.#loads > READ_AHEAD_FROM_LOADS || length <= FETCHED_WHOLE_BYTES_MAX;
      // Nearly every path needs the last chunk.
      this.readAhead(fetchesAll ? this.stored : [...unread, ...this.stored.slice(-1)]);
      abortCommand();
    }
  }

  /** Queues the chunks that are not in memory. It has an effect only after a cache miss, and so changes no charge. */
  readAhead(chunks: readonly Chunk[] = this.stored): void {
    for (const { page, summary } of chunks)
      this.#context.pages.peekPage(this.#slot, this.id, page as number, summary.length);
  }
}

/** One command's access to the document under a key. `row` is the key's row, if it has a document. */
export class StoredDocument {
  readonly context: CommandContext;
  readonly charge: Charge;
  /** A command that keeps several documents open gives all of them the same budget. */
  budget: KeyBudget | undefined;
  protected readonly slot: Slot;
  protected readonly key: Uint8Array;
  protected readonly row: Row | null;
  #blob: Uint8Array | undefined;
  #pages: ChunkPages | undefined;

  constructor(context: CommandContext, slot: Slot, key: Uint8Array, row: Row | null) {
    this.context = context;
    this.charge = chargeOf(context);
    this.slot = slot;
    this.key = key;
    this.row = row;
  }

  /** The document must exist. Each use of the result may abort the command. */
  open(): JsonText {
    const row = this.row as Row;
    if (isChunkedBlob(row.payload)) {
      this.#pages ??= new ChunkPages(this.context, this.slot, this.key, row.payload, this.budget);
      return new ChunkedText(this.#pages.stored, this.#pages);
    }
    this.#blob ??= readBlob(this.context, this.slot, this.key, row);
    return new FlatText(this.#blob, this.charge);
  }

  /** Returns the form of a text in which this many paths are cheapest. A blob is split in memory to get an index. */
  forPaths(text: JsonText, count: number): JsonText {
    const { context } = this;
    if (count < INDEXED_PATHS_MIN || !(text instanceof FlatText) || !rulesAt(context.level).hasChunkedJson) return text;
    if (text.length < INDEXED_CHUNK_SHARE_MIN * chunkBytesOf(context)) return text;
    return new ChunkedText(
      this.#split(text.bytes),
      new ChunkPages(context, this.slot, this.key, undefined, this.budget),
    );
  }

  /**
   * Does the reads that `put` needs, so it may abort. A document in chunks becomes a blob only at half of a blob's
   * limit, so that it is not converted back and forth.
   */
  prepare(text: JsonText): Uint8Array | ChunkedText {
    if (text instanceof FlatText) return text.bytes;
    const staysChunked =
      text instanceof ChunkedText && text.length * (text.source === this.#pages ? 2 : 1) > blobBytesMaxOf(this.context);
    return staysChunked ? text : text.read(allOf(text));
  }

  /** Stores a whole text or a result of `prepare`, by default with the old TTL. Like `putBlob`, it does not abort. */
  put(text: Uint8Array | ChunkedText, expiresAtMs: number = this.row?.expiresAtMs ?? 0): void {
    const { context, slot, key } = this;
    if (text instanceof ChunkedText)
      this.#putChunks(text.chunks, text.source === this.#pages ? this.#pages : undefined, expiresAtMs);
    else if (text.length > blobBytesMaxOf(context)) this.#putChunks(this.#split(text), undefined, expiresAtMs);
    else putBlob(context, slot, key, RowKind.json, this.row, text, expiresAtMs, this.#blob);
  }

  #split(text: Uint8Array): Chunk[] {
    this.context.charge(CHUNK_BYTE_WORK * text.length);
    return splitIntoChunks(text, chunkBytesOf(this.context));
  }

  #putChunks(chunks: readonly Chunk[], old: ChunkPages | undefined, expiresAtMs: number): void {
    const { context, slot, key } = this;
    if (expiresAtMs !== 0 && expiresAtMs <= context.expiryCutoffMs(slot)) {
      context.delete(slot, key);
      return;
    }
    if (old !== undefined) coverageProbe("json: chunks edited");
    // The chunks of a new value may be views of arguments, which a transaction or script outlives.
    else if (context.mutablePayloads !== undefined)
      for (const chunk of chunks) chunk.bytes = copyOf(chunk.bytes as Uint8Array);
    const changes = encodeChunks(old?.id ?? context.pages.allocateValueId(), old?.stored ?? [], chunks);
    context.put(slot, key, newRow(RowKind.json, expiresAtMs, context.version, storePages(context, slot, key, changes)));
  }
}

/** Runs `work`, which reads these rows' documents. Their missing pages are fetched together instead of one by one. */
export function withDocuments<Result>(
  context: CommandContext,
  slot: Slot,
  keys: readonly Uint8Array[],
  rows: readonly (Row | null)[],
  work: () => Result,
): Result {
  try {
    prefetchBlobs(context, slot, keys, rows);
    return work();
  } catch (error) {
    if (!(error instanceof CommandAborted) || context.missCount === 0) throw error;
    const chunked = new Map<string, readonly [Uint8Array, Uint8Array]>();
    let bytes = 0;
    for (const [at, row] of rows.entries()) {
      if (row === null || !isChunkedBlob(row.payload)) continue;
      bytes += blobLength(row);
      if (bytes > BLOB_BYTES_MAX) break;
      const key = keys[at] as Uint8Array;
      chunked.set(`${slotFor(slot, key)} ${idOf(row.payload)}`, [key, row.payload]);
    }
    if (chunked.size > 1)
      for (const [key, head] of chunked.values()) new ChunkPages(context, slot, key, head).readAhead();
    throw error;
  }
}
