/** The limits of export, import and copy, each with its reason. Sizes are in bytes, times in milliseconds. */

import { KIB, MIB } from "../../core/base/index.ts";

// --- memory
/**
 * The limit for values in flight from a store, and separately for those to a store. As JSON text, the values briefly
 * take up to four times as much.
 */
export const IN_FLIGHT_BYTES_MAX: number = 32 * MIB;
/** The weight of work in a semaphore of that size. Larger work runs alone, and a weight must be positive. */
export const weightOf = (bytes: number): number => Math.min(Math.max(1, Math.ceil(bytes)), IN_FLIGHT_BYTES_MAX);
/**
 * The cost of a key or value is an estimate of its memory in bytes. This is the overhead of each key. It is
 * overestimated, so that at most 4,096 keys are in flight.
 */
export const KEY_COST_BYTES: number = 8 * KIB;
/** The overhead of each field, member or argument. It makes a value with many tiny members costly too. */
export const PART_COST_BYTES = 64;
/** A large value is handled in chunks of this cost. A larger member is a chunk by itself. */
export const CHUNK_BYTES: number = 1 * MIB;
/**
 * A value of up to this cost stays in memory and is one line of an export. The rest of a larger one goes to a temporary
 * file.
 */
export const UNSPOOLED_BYTES_MAX: number = 8 * MIB;
/**
 * The maximum number of strings that describe one stream entry, or the groups in which it is pending. With more, its
 * line in an export could exceed LINE_BYTES_MAX.
 */
export const ITEM_PARTS_MAX = 1_000_000;

// --- reading
/**
 * Longer strings are read one by one, so that the size of a batch is bounded before anything is known about its keys.
 */
export const SHORT_VALUE_BYTES_MAX: number = 16 * KIB;
/** Keys that are read in one transaction. More of them gain no speed. */
export const BATCH_KEYS_MAX = 64;
/** The COUNT option of SCAN. A shard's leader reads this many keys at a time. */
export const SCAN_COUNT = 1_000;
/** The number of databases that are scanned one by one if INFO does not tell which have keys. */
export const PROBED_DATABASES_MAX = 16_384;
/** The number of slot ranges that are scanned concurrently. A leader runs this many scan steps at once. */
export const CONCURRENT_SCANS_MAX = 4;
/**
 * The number of slots in one such range. Short ranges spread the scans over the leaders even if there are few shards.
 */
export const SCAN_RANGE_SLOTS_MAX = 1_024;
/** A collection that the server estimates at up to this size is read in one transaction, a larger one incrementally. */
export const SMALL_COLLECTION_BYTES_MAX: number = 512 * KIB;
/** If a collection changed during an incremental read, it is read again in one transaction, up to this cost. */
export const BUSY_COLLECTION_BYTES_MAX: number = 64 * MIB;
/** Members that MEMORY USAGE looks at. Its default of 5 misses a few large members among small ones. */
export const SIZE_SAMPLES = 256;
/** The assumed size of a member where the server refuses MEMORY USAGE. */
export const MEMBER_BYTES_ASSUMED: number = 4 * KIB;
/** The number of members that an incremental read requests first, while their sizes are still unknown. */
export const READ_MEMBERS_FIRST = 4;
/** Later requests grow until a reply has about CHUNK_BYTES, or this many members. */
export const READ_MEMBERS_MAX = 1_000;
/** Pending entries that are buffered for all groups of a stream together, beyond one for each group. */
export const PENDING_BUFFERED_MAX = 50_000;
/** The attempts to read a value that keeps changing. Each attempt may read the whole value. */
export const READ_ATTEMPTS_MAX = 6;
/**
 * The attempts to run the reads between WATCH and EXEC without a concurrent write to the key. Each takes one round
 * trip.
 */
export const WATCH_ATTEMPTS_MAX = 100;

// --- reading a cluster snapshot
/**
 * Shards that are read at a time. More would take time from the nodes' clients, and this process has only one thread.
 */
export const SHARDS_AT_ONCE_MAX = 2;
/** Values with pages that are read at a time from one shard, so that one request serves many small ones. */
export const PAGED_VALUES_AT_ONCE_MAX = 128;
/** A value that needs more pages than this counts as large, and only a few of those are read at a time. */
export const SMALL_PAGED_BYTES_MAX: number = 64 * KIB;
/** The leaves of one value that are requested together. They take at most CHUNK_BYTES. */
export const LEAVES_AT_ONCE_MAX = 256;
/** The interval at which a snapshot's lease of 5 minutes is renewed. */
export const SNAPSHOT_RENEWAL_MS = 30_000;
/** The time for releasing a snapshot. If that fails, its lease ends it. */
export const SNAPSHOT_CLOSE_MS = 2_000;
/** An export starts again if its snapshot is lost, up to this many attempts in all. */
export const SNAPSHOT_ATTEMPTS_MAX = 3;

// --- writing
/**
 * The cost of one batch of records, which equals 512 small keys. Smaller batches would cause more socket writes and log
 * entries. Eight batches are in flight, so the servers always have work.
 */
export const WRITE_BATCH_BYTES: number = IN_FLIGHT_BYTES_MAX / 8;
/** Members that one script stores. Each may touch another page of the value, and sherd limits the work of a script. */
export const STEP_MEMBERS_MAX = 1_000;
/** Arguments of one script. */
export const STEP_WORDS_MAX = 8_000;
/** Words of one command in a script: Lua's `unpack` returns fewer than 8,000 values. */
export const SCRIPT_COMMAND_WORDS_MAX = 7_900;
/** A larger command is sent by itself instead of through a script, which would hold several copies of it. */
export const SCRIPT_COMMAND_BYTES_MAX: number = 8 * MIB + 1 * KIB;
/** The TTL of a staging key (see `writing/staging.ts`). Each step renews it, so only the keys of a killed import expire. */
export const STAGING_TTL_MS = 600_000;
/** Attempts to store a value whose staging key disappears, for example by eviction. */
export const STAGING_ATTEMPTS_MAX = 3;

// --- connections
/** The client's limit for commands in flight. It allows four for each of 4,096 keys, plus those around transactions. */
export const COMMANDS_MAX = 65_536;
/**
 * The client retries a refused command by itself for this long. After that the user is told what the command waits for.
 */
export const QUIET_RETRY_MS = 1_000;
/** The slot map by which keys are batched is fetched again after this time, because slots may have moved. */
export const SLOT_MAP_AGE_MS_MAX = 1_000;
/** The pause before a retry. */
export const RETRY_DELAY_MS = 100;
/** If a store replies to none of its pending requests for this long, it counts as unavailable since its last reply. */
export const SILENCE_MS = 3_000;
/** The interval at which pending requests are checked against the timeout. */
export const OUTAGE_CHECK_MS = 100;
/** While a store is unavailable, the notice about it is repeated at this interval. */
export const NOTICE_INTERVAL_MS = 15_000;
/**
 * Time to find out whether a node is reachable at the address that the cluster announces, also when its host is busy.
 */
export const REACH_TIMEOUT_MS = 3_000;

// --- reports
/** Keys that a report names for each reason. The others are counted; an export file names them all. */
export const NAMED_KEYS_MAX = 100;

/** The longest string, script, function library or user in one line. A longer string is written in chunks. */
export const UNSPLIT_STRING_BYTES_MAX: number = 8 * 1024 * 1024;
