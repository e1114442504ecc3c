/* The container of all objects of an archive: a signature, and compressed frames with checksums. */

import { promisify } from "node:util";
import { constants, crc32, inflateRaw } from "node:zlib";
import { SherdError } from "../../core/base/index.ts";
import { deflateBlock } from "../data/files/deflate.ts";

const FORMAT = 1;
const MAGIC = "SHERDARC";
const FRAME_HEADER_BYTES = 8;
/** Well above the largest segment and the largest chunk. It keeps a corrupt length from exhausting the memory. */
const FRAME_BYTES_MAX: number = 256 * 1024 * 1024;
const ZLIB_OPTIONS = { level: constants.Z_BEST_SPEED, maxOutputLength: FRAME_BYTES_MAX };
/** Each chunk of zlib's output costs a round trip to the thread pool, so large frames get large chunks. */
const ZLIB_CHUNK_BYTES_MIN: number = 64 * 1024;
const inflate = (bytes: Buffer): Promise<Buffer> =>
  promisify(inflateRaw)(bytes, { ...ZLIB_OPTIONS, chunkSize: Math.max(ZLIB_CHUNK_BYTES_MIN, 2 * bytes.length) });

/** The format's complement tells another format from a corrupt byte. */
export const SIGNATURE: Buffer = Buffer.from([...Buffer.from(MAGIC), FORMAT, 0xff - FORMAT]);

export function damaged(location: string, problem: string): SherdError {
  const advice = "`sherd backup --verify` shows which times this affects.";
  return new SherdError("SHERD_BACKUP_CORRUPT", `${location} ${problem}.`, { advice });
}

/** For use in `catch`. It returns the error if an object is corrupt or missing, and throws any other. */
export function asDamage(error: unknown): SherdError {
  if (error instanceof SherdError && ["SHERD_BACKUP_CORRUPT", "SHERD_OBJECT_MISSING"].includes(error.code))
    return error;
  throw error;
}

export async function encodeFrame(content: Uint8Array): Promise<Buffer> {
  const compressed = await deflateBlock(content, ZLIB_OPTIONS);
  const header = Buffer.alloc(FRAME_HEADER_BYTES);
  header.writeUInt32LE(compressed.length, 0);
  header.writeUInt32LE(crc32(compressed), 4);
  return Buffer.concat([header, compressed]);
}

/** Encodes an object whose first frame is JSON. */
export async function encodeObject(value: object, ...more: Uint8Array[]): Promise<Buffer> {
  const frames = [Buffer.from(JSON.stringify(value)), ...more].map(encodeFrame);
  return Buffer.concat([SIGNATURE, ...(await Promise.all(frames))]);
}

function checkSignature(found: Buffer, location: string): void {
  if (found.equals(SIGNATURE)) return;
  const format = found.readUInt8(MAGIC.length);
  if (found.toString("latin1", 0, MAGIC.length) !== MAGIC || found.at(-1) !== 0xff - format)
    throw damaged(location, "has a wrong signature");
  const advice = "Use the release of sherd that has written it, or a newer one.";
  throw new SherdError("SHERD_DATA_FORMAT", `${location} has archive format ${format}.`, { advice });
}

export async function* decodeFrames(
  input: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  location: string,
): AsyncGenerator<Buffer, undefined> {
  let expected: "signature" | "header" | "content" = "signature";
  let [needed, buffered, checksum] = [SIGNATURE.length, 0, 0];
  let pieces: Uint8Array[] = [];
  for await (const piece of input) {
    pieces.push(piece);
    buffered += piece.length;
    if (buffered < needed) continue;
    let rest = Buffer.concat(pieces);
    while (rest.length >= needed) {
      const bytes = rest.subarray(0, needed);
      rest = rest.subarray(needed);
      if (expected === "header") {
        [expected, needed, checksum] = ["content", bytes.readUInt32LE(0), bytes.readUInt32LE(4)];
        if (needed === 0 || needed > FRAME_BYTES_MAX) throw damaged(location, "has a frame of an impossible length");
        continue;
      }
      if (expected === "signature") checkSignature(bytes, location);
      else if (crc32(bytes) === checksum) yield await inflate(bytes);
      else throw damaged(location, "has a wrong checksum");
      [expected, needed] = ["header", FRAME_HEADER_BYTES];
    }
    [pieces, buffered] = [[rest], rest.length];
  }
  if (expected !== "header" || buffered > 0) throw damaged(location, "is truncated");
}
