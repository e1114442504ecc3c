import {
  type BloomFilter,
  bitmapBytesOf,
  bitmapChunks,
  decodeHeader,
  decodeTrailer,
  encodeHeader,
  encodeTrailer,
  TRAILER_BYTES_MAX,
} from "../../../core/bloom/index.ts";
import { decodeValue, InvalidRdb, openPayload, payloadTypeOf, withoutPause } from "../../../core/rdb/index.ts";
import { CHUNK_BYTES, UNSPOOLED_BYTES_MAX } from "../limits.ts";
import type { IncrementalReader } from "../reading/incremental-reader.ts";
import { attemptOf, readAtomically } from "../reading/read-whole.ts";
import type { Attempt, Source } from "../reading/source.ts";
import { fieldsOf, listOf } from "../store/replies.ts";
import { digestOfPieces } from "../values/digest.ts";
import { isHole } from "../values/holes.ts";
import { type ChunkedValue, filled, firstPart } from "../values/value.ts";
import { checkBlob, inlineValueOf, orUnreadable } from "./blob.ts";
import type { Add, ModuleTraits, TransferType } from "./transfer-type.ts";

function filterOf(value: ChunkedValue): BloomFilter {
  const tail: Uint8Array[] = [];
  let left = value.bytes;
  for (const piece of value.map(firstPart)) {
    left -= piece.length;
    if (left < TRAILER_BYTES_MAX) tail.push(piece);
  }
  return decodeTrailer(Buffer.concat(tail), value.bytes);
}

const traits: ModuleTraits = {
  // Valkey and Kvrocks have filters of other layouts, and lack this command.
  probe: (key) => ["BF.SCANDUMP", key, "0"],
  wholeBytesMax: UNSPOOLED_BYTES_MAX,
  validated(value) {
    filterOf(value);
    return value;
  },
};

export const bloomType: TransferType = {
  lineForm: "bytes",
  module: traits,
  // sherd's MEMORY USAGE does not count the pages that have never been written.
  async estimateBytes(store, key) {
    const size = fieldsOf(await store.call(key, ["BF.INFO", key])).get("Size");
    return typeof size === "number" ? size : Number.POSITIVE_INFINITY;
  },
  readWhole: readDump,
  readItems: readChunks,
  fromRow: ({ payload }) => inlineValueOf("bloom", payload),
  fromPages: (walk) =>
    filled("bloom", async (value) => {
      for await (const piece of walk.stringPieces()) value.add([piece]);
    }),
  check: (value) => checkBlob(value, TRAILER_BYTES_MAX, decodeTrailer),
  toSource: (value) => ({ type: "bloom", filter: filterOf(value), pieces: value.map(firstPart) }),
  whyUnstorable: (_value, target, key) => target.whyUnavailable("target", key, traits.probe(key)),
  *commands(value) {
    const filter = filterOf(value);
    yield ["bf.loadchunk", "1", encodeHeader(filter)];
    for (const { iterator, bytes } of bitmapChunks(filter, value.map(firstPart)))
      if (!isHole(bytes)) yield ["bf.loadchunk", String(iterator), bytes];
  },
  digest: (value) => `bloom ${digestOfPieces(value)}`,
};

async function readDump(source: Source, key: Uint8Array): Promise<Attempt> {
  // BF.INFO fails if the key has another type by now.
  const found = await readAtomically(source, key, [
    ["DUMP", key],
    ["BF.INFO", key],
  ]);
  if ("status" in found) return found;
  return attemptOf("bloom", found.expiresAtMs, (add) =>
    orUnreadable(() => decodeDump(found.replies[0] as Uint8Array, add)),
  );
}

function unknownEncoding(): never {
  throw new InvalidRdb("the source's Bloom filters have an unknown encoding");
}

function decodeDump(bytes: Uint8Array, add: Add): void {
  const payload = openPayload(bytes, true);
  if (payload === undefined || payloadTypeOf(payload) !== "bloom") unknownEncoding();
  const other = unknownEncoding;
  const piece = (part: Uint8Array): void => add([part]);
  withoutPause(
    decodeValue(payload, { piece, member: other, scored: other, field: other, entry: other, streamState: other }),
  );
}

/** A chunk's iterator is 1 plus the size of the bitmaps up to its end. */
async function readChunks(reader: IncrementalReader, add: Add): Promise<boolean> {
  const scan = async (iterator: number) => listOf(await reader.call(["BF.SCANDUMP", reader.key, String(iterator)]));
  const [, header] = await scan(0);
  const filter = orUnreadable(() => (header instanceof Uint8Array ? decodeHeader(header) : unknownEncoding()));
  let offset = 0;
  while (offset < bitmapBytesOf(filter)) {
    const [next, bytes] = await scan(offset + 1);
    if (!(bytes instanceof Uint8Array) || bytes.length === 0 || next !== offset + 1 + bytes.length) return false;
    for (let at = 0; at < bytes.length; at += CHUNK_BYTES) add([bytes.subarray(at, at + CHUNK_BYTES)]);
    offset += bytes.length;
  }
  add([encodeTrailer(filter)]);
  return offset === bitmapBytesOf(filter);
}
