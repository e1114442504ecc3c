/**
 * Encodes and decodes a large reply one piece at a time, so that other work can run in between (docs/formats/entry.md).
 * The pieces together are the ordinary encoding with two more tags. A piece ends between two items or within the bytes
 * of a block, never within a header.
 */

import { ByteReader, ByteWriter, REPLY_BYTES_MAX, smallBytes, unreachable } from "../../../base/index.ts";
import {
  type Aggregate,
  bulk,
  byProtocol,
  flatItemsOf,
  isAggregate,
  itemCountOf,
  Packed,
  PackedEntries,
  PackedItems,
  type Reply,
  replyBytes,
} from "../../commands/index.ts";
import { decodeReply, encodeReply, ReplyTag } from "./reply.ts";

const PACKED_TYPES = ["array", "set", "map", "pairs"] as const;
const AGGREGATE_OF: ReadonlyMap<number, Aggregate["type"]> = new Map(
  (["array", "set", "map", "pairs", "mapOrPairs", "byProtocol"] as const).map((type) => [ReplyTag[type], type]),
);
/** A short item is never split, so the last item of a piece may make it this much too long. */
const SPARE_BYTES = 256;
/** No block is longer than this, so a malformed length cannot exhaust memory. Lua's heap bounds a script's reply. */
const BLOCK_BYTES_MAX: number = 2 * REPLY_BYTES_MAX;
const NO_CHUNKS: readonly Uint8Array[] = [];

/**
 * Returns the pieces of a reply, each of about `pieceBytes`. They depend only on the reply's contents, not on how it is
 * laid out in memory. A piece may be a view of the reply's bytes.
 */
export function* piecesOf(reply: Reply, pieceBytes: number): Generator<Uint8Array, void> {
  const encoder = new PieceEncoder(pieceBytes);
  yield* encoder.item(reply);
  if (encoder.out.length > 0) yield encoder.out.view();
}

class PieceEncoder {
  out: ByteWriter;
  readonly #pieceBytes: number;

  constructor(pieceBytes: number) {
    this.#pieceBytes = pieceBytes;
    this.out = new ByteWriter(pieceBytes + SPARE_BYTES);
  }

  *item(reply: Reply): Generator<Uint8Array, void> {
    if (reply instanceof Packed) return yield* this.#packed(reply);
    if (isAggregate(reply)) return yield* this.#aggregate(reply);
    if (reply.type === "bulk") {
      this.out.u8(ReplyTag.bulk);
      return yield* this.#block([reply.bytes]);
    }
    // A script can return a status or an error of any length.
    const encoded = new ByteWriter();
    encodeReply(encoded, reply);
    this.out.u8(ReplyTag.wrapped);
    yield* this.#block([encoded.view()]);
  }

  *#aggregate(reply: Aggregate): Generator<Uint8Array, void> {
    const count = itemCountOf(reply);
    this.out.u8(ReplyTag[reply.type]);
    if (reply.type !== "byProtocol") this.out.u32(reply.type === "array" || reply.type === "set" ? count : count / 2);
    for (const item of flatItemsOf(reply)) {
      if (this.out.length >= this.#pieceBytes) yield this.#close();
      if (isShort(item)) encodeReply(this.out, item);
      else yield* this.item(item);
    }
  }

  *#packed(reply: Packed): Generator<Uint8Array, void> {
    const { out } = this;
    out.u8(ReplyTag.packed);
    out.u8(PACKED_TYPES.indexOf(reply.type));
    out.u8(reply.differsInResp3 ? 1 : 0);
    out.u32(reply.count);
    out.u32(reply.decodedBytes);
    yield* this.#block(reply.chunks);
  }

  *#block(chunks: readonly Uint8Array[]): Generator<Uint8Array, void> {
    this.out.u32(chunks.reduce((bytes, { length }) => bytes + length, 0));
    for (const chunk of chunks) {
      for (let at = 0; at < chunk.length; ) {
        if (this.out.length >= this.#pieceBytes) yield this.#close();
        const part = chunk.subarray(at, at + this.#pieceBytes - this.out.length);
        at += part.length;
        if (part.length === this.#pieceBytes) yield part;
        else this.out.bytes(part);
      }
    }
  }

  #close(): Uint8Array {
    const piece = this.out.view();
    this.out = new ByteWriter(this.#pieceBytes + SPARE_BYTES);
    return piece;
  }
}

const isShort = (reply: Reply): boolean => !isAggregate(reply) && replyBytes(reply) < SPARE_BYTES;

/** An aggregate whose items are still arriving. */
interface OpenAggregate {
  readonly type: Aggregate["type"];
  readonly count: number;
  readonly items: Reply[];
}

/** A block whose bytes are still arriving. */
interface OpenBlock {
  readonly bytes: Uint8Array;
  filled: number;
  readonly toReply: (bytes: Uint8Array) => Reply;
}

const unwrap = (bytes: Uint8Array): Reply => decodeReply(new ByteReader(bytes));

/** Reassembles a reply from its pieces. */
export class ReplyAssembler {
  /** The reply, once its last piece has been added. */
  reply: Reply | undefined;
  readonly #open: OpenAggregate[] = [];
  #block: OpenBlock | undefined;

  /** Adds the next piece, and keeps no reference to it. Throws `ShortInput` or `RangeError` for malformed input. */
  add(piece: Uint8Array): void {
    const input = new ByteReader(piece);
    while (input.remaining > 0) {
      if (this.reply !== undefined) throw new RangeError("bytes after the end of a reply");
      if (this.#block === undefined) this.#readItemHeader(input);
      if (this.#block !== undefined) this.#fill(this.#block, input);
    }
  }

  #readItemHeader(input: ByteReader): void {
    const tag = input.u8();
    if (tag === ReplyTag.bulk) return this.#beginBlock(input, bulk);
    if (tag === ReplyTag.wrapped) return this.#beginBlock(input, unwrap);
    if (tag === ReplyTag.packed) return this.#beginBlock(input, readPackedHeader(input));
    const type = AGGREGATE_OF.get(tag);
    if (type === undefined) {
      input.at -= 1;
      return this.#complete(decodeReply(input));
    }
    const count = type === "byProtocol" ? 2 : input.u32() * (type === "array" || type === "set" ? 1 : 2);
    const open = { type, count, items: [] };
    if (open.count > 0) this.#open.push(open);
    else this.#complete(aggregateOf(open));
  }

  #beginBlock(input: ByteReader, toReply: OpenBlock["toReply"]): void {
    const length = input.u32();
    if (length > BLOCK_BYTES_MAX) throw new RangeError(`a block of ${length} bytes in a reply`);
    this.#block = { bytes: smallBytes(length), filled: 0, toReply };
  }

  #fill(block: OpenBlock, input: ByteReader): void {
    const part = input.take(Math.min(input.remaining, block.bytes.length - block.filled));
    block.bytes.set(part, block.filled);
    block.filled += part.length;
    if (block.filled < block.bytes.length) return;
    this.#block = undefined;
    this.#complete(block.toReply(block.bytes));
  }

  #complete(item: Reply): void {
    const parent = this.#open.at(-1);
    if (parent === undefined) {
      this.reply = item;
    } else if (parent.items.push(item) === parent.count) {
      this.#open.pop();
      this.#complete(aggregateOf(parent));
    }
  }
}

function readPackedHeader(input: ByteReader): OpenBlock["toReply"] {
  const type = PACKED_TYPES[input.u8()];
  if (type === undefined) throw new RangeError("a packed reply of an unknown type");
  const [isOfResp2, count, weight] = [input.u8() === 1, input.u32(), input.u32()];
  return (bytes) =>
    type === "array" || type === "set"
      ? new PackedItems(type, count, NO_CHUNKS, bytes, isOfResp2, weight)
      : new PackedEntries(type, count, NO_CHUNKS, bytes, isOfResp2, weight);
}

function aggregateOf({ type, items }: OpenAggregate): Reply {
  switch (type) {
    case "array":
    case "set":
      return { type, items };
    case "byProtocol":
      return byProtocol(items[0] as Reply, items[1] as Reply);
    case "map":
    case "pairs":
    case "mapOrPairs": {
      const entries: [Reply, Reply][] = [];
      for (let at = 0; at < items.length; at += 2) entries.push([items[at] as Reply, items[at + 1] as Reply]);
      return { type, entries };
    }
    default:
      return unreachable(type);
  }
}
