import { ByteReader, ByteWriter, type Index } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { SNAPSHOT_CHUNK_BYTES_MAX } from "./limits.ts";

/** "SHSN", little-endian. */
const MAGIC = 0x4e53_4853;
const FLAG_FINAL = 0x01;
/** A larger body is not compressed, which bounds the codec's memory and its time on the main thread. */
const LZ4_BYTES_MAX = 2 * 1024 * 1024;

/** The versions differ in how a body is compressed. Only old archives have chunks with deflate. */
export const ChunkVersion = { deflate: 1, lz4: 2 } as const;
export type ChunkVersion = (typeof ChunkVersion)[keyof typeof ChunkVersion];

/**
 * The header has magic u32, crc u32, version u8, flags u8, database u16, sequence u32, rows u32 and plain bytes u32.
 */
const HEADER_BYTES = 24;
/** The checksum covers everything after it. */
const CRC_AT = 4;
const COVERED_AT = 8;
const SAMPLE_BYTES = 64 * 1024;

/** One chunk of a snapshot; see docs/formats/snapshot.md. */
export interface Chunk {
  readonly version: ChunkVersion;
  readonly sequence: number;
  readonly final: boolean;
  /** The database to which the chunk's rows belong. */
  readonly database: number;
  /** The number of rows in `body`. It is 0 in the final chunk. */
  readonly rows: number;
  readonly plainBytes: number;
  /** The compressed rows, or the totals in the final chunk. This is a view of the chunk's bytes. */
  readonly body: Uint8Array;
}

export function encodeChunk(env: Env, chunk: Chunk): Uint8Array {
  const out = new ByteWriter(HEADER_BYTES + chunk.body.length);
  out.u32(MAGIC);
  out.u32(0);
  out.u8(chunk.version);
  out.u8(chunk.final ? FLAG_FINAL : 0);
  out.u16(chunk.database);
  out.u32(chunk.sequence);
  out.u32(chunk.rows);
  out.u32(chunk.plainBytes);
  out.bytes(chunk.body);
  out.patchU32(CRC_AT, env.checksum(out.view().subarray(COVERED_AT)));
  return out.view();
}

/** Returns undefined if the chunk is corrupt or has an unknown version. */
export function decodeChunk(env: Env, bytes: Uint8Array): Chunk | undefined {
  if (bytes.length < HEADER_BYTES) return undefined;
  const fields = new ByteReader(bytes);
  if (fields.u32() !== MAGIC) return undefined;
  if (fields.u32() !== env.checksum(bytes.subarray(COVERED_AT))) return undefined;
  const version = fields.u8();
  if (version !== ChunkVersion.deflate && version !== ChunkVersion.lz4) return undefined;
  const final = (fields.u8() & FLAG_FINAL) !== 0;
  const database = fields.u16();
  const sequence = fields.u32();
  const rows = fields.u32();
  const plainBytes = fields.u32();
  return { version, sequence, final, database, rows, plainBytes, body: fields.take(fields.remaining) };
}

/** LZ4 takes the main threads of both nodes, so it must save an eighth of a sample. */
function isIncompressible(env: Env, plain: Uint8Array): boolean {
  if (plain.length < 4 * SAMPLE_BYTES) return false;
  const sample = plain.subarray(plain.length >> 1).subarray(0, SAMPLE_BYTES);
  return env.lz4.compress(sample, SAMPLE_BYTES - SAMPLE_BYTES / 8) === undefined;
}

export function compressBody(env: Env, plain: Uint8Array): Uint8Array {
  if (plain.length === 0 || plain.length > LZ4_BYTES_MAX || isIncompressible(env, plain)) return plain;
  return env.lz4.compress(plain, plain.length - 1) ?? plain;
}

/** `done` may be called synchronously. It gets undefined if the body is corrupt. */
export function decompressBody(env: Env, chunk: Chunk, done: (plain: Uint8Array | undefined) => void): void {
  const { version, body, plainBytes } = chunk;
  const check = (plain: Uint8Array | undefined): void => done(plain?.length === plainBytes ? plain : undefined);
  if (plainBytes > SNAPSHOT_CHUNK_BYTES_MAX) done(undefined);
  else if (version === ChunkVersion.deflate) env.inflate(body, SNAPSHOT_CHUNK_BYTES_MAX, check);
  else if (body.length >= plainBytes || plainBytes > LZ4_BYTES_MAX) check(body);
  else check(env.lz4.decompress(body, plainBytes));
}

/** The body of the final chunk. The receiver uses it to detect lost chunks and rows. */
export interface Totals {
  readonly rows: number;
  readonly applied: Index;
  /** See `addToDigest`. */
  readonly digest: number;
}

/**
 * Extends the digest, which is a CRC over the checksums of all chunks before the final one. A CRC over the rows would
 * be useless: each row ends with its own CRC, and the CRC of data followed by its CRC is a constant.
 */
export const addToDigest = (env: Env, digest: number, chunk: Uint8Array): number =>
  env.checksum(chunk.subarray(CRC_AT, COVERED_AT), digest);

export function encodeTotals(totals: Totals): Uint8Array {
  const out = new ByteWriter(20);
  out.u64(totals.rows);
  out.u64(totals.applied);
  out.u32(totals.digest);
  return out.copy();
}

export function decodeTotals(bytes: Uint8Array): Totals {
  const fields = new ByteReader(bytes);
  return { rows: fields.u64(), applied: fields.u64() as Index, digest: fields.u32() };
}
