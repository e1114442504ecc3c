import { REPLY_BYTES_MAX, SESSION_REPLY_BYTES_MAX } from "../base/index.ts";

/** Limits of the store. */

const KIB = 1024;
const MIB = 1024 * 1024;

/** Pages that a node reads at a time. Each holds its rows, and begins with a walk over the memtable: 10 ms if that is full. */
export const KEY_PAGES_AT_ONCE_MAX = 4;
/** A read of keys takes no further value when it has so much: nothing tells beforehand how long they are. */
export const ENGINE_READ_BYTES: number = 2 * MIB;
export const MEMTABLE_BYTES_MAX: number = 96 * MIB;
/**
 * Numbered markers, one in each engine batch, that must all be there when an engine is opened: an engine that lost a batch
 * may have lost everything behind it, too, but nothing else.
 */
export const FLUSH_MARKERS_KEPT = 4_096;
/**
 * The directory of all keys of a node: 13 to 24 bytes for each key that is not in memory, so about 100 million keys. Beyond it
 * the engine is asked for keys that nobody remembers.
 */
export const KEY_INDEX_BYTES_MAX: number = 2048 * MIB;
export const SNAPSHOT_CHUNK_BYTES: number = 1 * MIB;
/** The largest chunk: it is full but for a byte when the largest row comes, that of a session with a large last reply. */
export const SNAPSHOT_CHUNK_BYTES_MAX: number =
  SNAPSHOT_CHUNK_BYTES + SESSION_REPLY_BYTES_MAX + REPLY_BYTES_MAX + 64 * KIB;
/** Rows read from the engine at once for a chunk: converting them happens on the main thread. */
export const SNAPSHOT_ROWS_PER_READ = 500;
/** Length of a system row's name. */
export const SYSTEM_NAME_BYTES_MAX = 255;
