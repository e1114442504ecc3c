import { KIB, LEVEL_2_REPLY_BYTES_MAX, MIB, SESSION_REPLY_BYTES_MAX } from "../../base/index.ts";

/** The number of key scans that read the engine concurrently. Each holds its rows in memory. */
export const KEY_SCANS_IN_FLIGHT_MAX = 4;
/** A step of a key scan ends after this many steps of the engine, so that its request cannot time out among tombstones. */
export const KEY_SCAN_ENGINE_STEPS_MAX = 32;
/** An engine read for a fetch stops once it has this many bytes, because value sizes are not known in advance. */
export const ENGINE_READ_BYTES: number = 2 * MIB;
/** Replicas stop proposing writes while this much is unflushed. */
export const MEMTABLE_BYTES_MAX: number = 96 * MIB;
/** The number of most recent write batches whose markers must be present when the store opens (`write-queue.ts`). */
export const BATCH_MARKERS_KEPT = 4_096;
/** The default size limit of the entries of a node's key index. A key that is not in memory takes 27 to 40 bytes. */
export const KEY_INDEX_BYTES_MAX: number = 2048 * MIB;
/** The default size at which the Bloom filters of the keys beyond that limit stop growing. A key takes 2 to 4 bytes. */
export const KEY_FILTER_BYTES_MAX: number = 128 * MIB;
/** A start scans at most this many uncompressed bytes to load key indexes. Other slots are loaded on demand. */
export const KEY_INDEX_START_BYTES_MAX: number = 128 * MIB;
/** This many slots are loaded together on demand, because each scan has a fixed cost. It must divide SLOT_COUNT. */
export const KEY_INDEX_RANGE_SLOTS = 64;
/** However few rows such a range has, it is loaded only after this many lookups. */
export const KEY_INDEX_LOOKUPS_MIN = 16;
export const SNAPSHOT_CHUNK_BYTES: number = 1 * MIB;
/**
 * The largest possible chunk of a snapshot. A row is added as long as the chunk is below SNAPSHOT_CHUNK_BYTES, so the
 * chunk can exceed that size by the largest row. That row is a client's session with a large stored reply.
 */
export const SNAPSHOT_CHUNK_BYTES_MAX: number =
  SNAPSHOT_CHUNK_BYTES + SESSION_REPLY_BYTES_MAX + LEVEL_2_REPLY_BYTES_MAX + 64 * KIB;
/** The receiver of a snapshot writes this many full chunks as one SSTable, unless its flushes are smaller. */
export const SNAPSHOT_CHUNKS_PER_TABLE = 8;
/** The maximum length of a system row's name. */
export const SYSTEM_NAME_BYTES_MAX = 255;
