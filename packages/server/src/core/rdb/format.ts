/** The numbers of the RDB format. */

/** Redis and Valkey share the format up to version 11. After that, some numbers mean different things. */
export type Vendor = "redis" | "valkey";

/**
 * The servers that must be able to load a file or a payload:
 * - `any`: Redis 7.0 and newer, and every Valkey. It cannot hold the TTLs of hash fields or the active times of
 *   consumers.
 * - `redis`: Redis 7.4 and newer.
 * - `valkey`: Valkey 9 and newer.
 */
export type RdbTarget = "any" | Vendor;
export const RDB_TARGETS: readonly RdbTarget[] = ["any", "redis", "valkey"];

export const Version = {
  /** Redis 5 and 6. */
  redis5: 9,
  /** Redis 7.0, which added functions and the counters of streams. Every release of Valkey reads it too. */
  redis7: 10,
  /** Redis 7.2 and Valkey before 9, which added the active times of consumers. */
  activeTimes: 11,
  /** Redis 7.4, which added the TTLs of hash fields. */
  redisFieldTtls: 12,
  /** Redis 8.10, the newest that is known here. */
  redisNewest: 15,
  /** Valkey 9. */
  valkey: 80,
  /** Valkey 9.2, which added path hashes. It is the newest that is known here. */
  valkeyNewest: 81,
} as const;

/** Returns undefined for a version that is not known. */
export function vendorOf(version: number): Vendor | undefined {
  if (version >= Version.valkey && version <= Version.valkeyNewest) return "valkey";
  return version <= Version.redisNewest ? "redis" : undefined;
}

/** The byte that precedes a value and tells its encoding. */
export const Type = {
  string: 0,
  list: 1,
  set: 2,
  zsetWithTextScores: 3,
  hash: 4,
  zset: 5,
  opaqueModule: 6,
  module: 7,
  hashZipmap: 9,
  listZiplist: 10,
  setIntset: 11,
  zsetZiplist: 12,
  hashZiplist: 13,
  listOfZiplists: 14,
  stream: 15,
  hashListpack: 16,
  zsetListpack: 17,
  listOfListpacks: 18,
  streamWithCounters: 19,
  setListpack: 20,
  streamWithActiveTimes: 21,
  /** Valkey 9 and the release candidates of Redis 7.4 have different layouts under this number. */
  hashWithAbsoluteTtls: 22,
  hashListpackWithTtls: 23,
  /** Valkey's meaning of the same number. */
  pathHash: 23,
  hashWithRelativeTtls: 24,
  hashListpackWithEarliestTtl: 25,
  streamWithProducers: 26,
  streamWithReleasedEntries: 27,
  array: 28,
  hashTemplateListpack: 29,
  hashTemplateListpackById: 30,
  hashTemplateValues: 31,
  hashTemplateValuesById: 32,
} as const;

/** The bytes that introduce the parts of a file other than keys. */
export const Opcode = {
  /** Only Redis Enterprise writes these two. Each is followed by one length. */
  enterpriseRamLru: 107,
  enterpriseSlot: 121,
  hashTemplate: 242,
  /** In Redis, a module's metadata for the next key. In Valkey, a slot import that is in progress. */
  vendorSpecific: 243,
  slotInfo: 244,
  library: 245,
  releaseCandidateLibrary: 246,
  moduleData: 247,
  idleTime: 248,
  frequency: 249,
  auxiliary: 250,
  tableSizes: 251,
  expiryMs: 252,
  expirySeconds: 253,
  database: 254,
  end: 255,
} as const;

/** The first byte of a length of more than 14 bits, or of a string that is not stored as a length and bytes. */
export const Prefix = { length32: 0x80, length64: 0x81, int8: 0xc0, int16: 0xc1, int32: 0xc2, lzf: 0xc3 } as const;

/** The flags of an entry in a stream's listpack. */
export const EntryFlag = { deleted: 1, sameFields: 2 } as const;

/** Thrown for bytes that are not valid RDB. The message is a clause that says what is wrong. */
export class InvalidRdb extends Error {
  override readonly name = "InvalidRdb";
}

export function invalid(what: string): never {
  throw new InvalidRdb(what);
}
