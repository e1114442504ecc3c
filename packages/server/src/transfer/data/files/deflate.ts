import { Transform } from "node:stream";
import { callbackify, promisify } from "node:util";
import { constants, crc32, deflateRaw, type ZlibOptions } from "node:zlib";

/** The blocks that are compressed concurrently in the thread pool. One thread cannot produce input for more. */
export const DEFLATES_IN_FLIGHT_MAX = 4;
const BLOCK_BYTES = 1024 * 1024;
/** This is twice zlib's window, so that the sample has distant matches too. */
const SAMPLE_BYTES = 64 * 1024;
const SAMPLED_BYTES_MIN = 8 * SAMPLE_BYTES;
/** zlib searches for matches only if they save this share of the output. */
const MATCH_SAVING_MIN = 1 / 8;
/** A sample represents its block if their compression ratios differ by at most this much. */
const RATIO_DIFFERENCE_MAX = 0.01;
const HUFFMAN_ONLY = { strategy: constants.Z_HUFFMAN_ONLY, memLevel: constants.Z_MAX_MEMLEVEL };
/** RFC 1952: the method is DEFLATE, there is no name or time, and the system is Unix. */
const GZIP_HEADER = [0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 3];

const deflate = promisify(deflateRaw);

/**
 * Returns raw DEFLATE. zlib's search for matches is slowest where it finds few, as in tokens, base64 and compressed
 * values. If a sample shows such data, the block gets only Huffman coding, which takes less than half of the time.
 */
export async function deflateBlock(block: Uint8Array, options: ZlibOptions): Promise<Buffer> {
  const run = (bytes: Uint8Array, more?: ZlibOptions): Promise<Buffer> =>
    // Each chunk of output costs a round trip to the thread pool.
    deflate(bytes, { ...options, ...more, chunkSize: Math.min(bytes.length, BLOCK_BYTES) + constants.Z_MIN_CHUNK });
  if (block.length < SAMPLED_BYTES_MIN) return run(block);
  const sample = block.subarray(block.length >> 1).subarray(0, SAMPLE_BYTES);
  const [matched, coded] = await Promise.all([run(sample), run(sample, HUFFMAN_ONLY)]);
  if (matched.length <= coded.length * (1 - MATCH_SAVING_MIN)) return run(block);
  const whole = await run(block, HUFFMAN_ONLY);
  const isUniform = Math.abs(whole.length / block.length - coded.length / SAMPLE_BYTES) <= RATIO_DIFFERENCE_MAX;
  return isUniform ? whole : run(block);
}

/** Compresses on several threads, as pigz does. The blocks end on byte boundaries, and together are one gzip member. */
export function parallelGzip(level: number): Transform {
  const outputs: Promise<Buffer>[] = [Promise.resolve(Buffer.from(GZIP_HEADER))];
  let block = Buffer.allocUnsafe(BLOCK_BYTES);
  let [filled, totalBytes, checksum] = [0, 0, 0];
  const endBlock = (finishFlush: number): void => {
    const plain = block.subarray(0, filled);
    const output = deflateBlock(plain, { level, finishFlush });
    output.catch((error: Error) => stream.destroy(error));
    outputs.push(output);
    [filled, totalBytes, checksum] = [0, totalBytes + plain.length, crc32(plain, checksum)];
    block = Buffer.allocUnsafe(BLOCK_BYTES);
  };
  const add = async (bytes: Buffer): Promise<void> => {
    for (let at = 0; at < bytes.length; ) {
      const copied = bytes.copy(block, filled, at);
      at += copied;
      filled += copied;
      if (filled < BLOCK_BYTES) return;
      if (outputs.length === DEFLATES_IN_FLIGHT_MAX) stream.push(await outputs.shift());
      endBlock(constants.Z_SYNC_FLUSH);
    }
  };
  const end = async (): Promise<void> => {
    endBlock(constants.Z_FINISH);
    for (const output of outputs) stream.push(await output);
    const trailer = Buffer.alloc(8);
    trailer.writeUInt32LE(totalBytes % 2 ** 32, trailer.writeUInt32LE(checksum));
    stream.push(trailer);
  };
  const stream = new Transform({
    readableHighWaterMark: BLOCK_BYTES,
    transform: (bytes: Buffer, _encoding, done) => callbackify(add)(bytes, done),
    flush: callbackify(end),
  });
  return stream;
}
