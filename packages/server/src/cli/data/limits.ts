/** The limits of export, import and copy, each with its reason. Sizes are in bytes, times in milliseconds. */

const KIB = 1024;
const MIB = 1024 * KIB;

// --- memory
/**
 * Values in flight from a store, and as much again to a store. As JSON text they briefly take up to four times that.
 */
export const IN_FLIGHT_BYTES_MAX: number = 32 * MIB;
/** What a key costs beyond its value. This overestimate keeps the number of keys in flight at 4,096 or fewer. */
export const KEY_COST_BYTES: number = 8 * KIB;
/** What each field, member or word costs beyond its bytes, so that many tiny members count too. */
export const PART_COST_BYTES = 64;
/** A large value is handled in chunks of this cost. A larger member is a chunk by itself. */
export const CHUNK_BYTES: number = 1 * MIB;
/**
 * A value of up to this cost stays in memory and is one line of an export. The rest of a larger one goes to a temporary
 * file.
 */
export const UNSPOOLED_BYTES_MAX: number = 8 * MIB;
/**
 * Words of one stream entry, or of the groups in which it is pending: with more, its line could exceed LINE_BYTES_MAX.
 */
export const ITEM_PARTS_MAX = 1_000_000;

// --- reading
/**
 * Longer strings are read one by one, so that the size of a batch is bounded before anything is known about its keys.
 */
export const SHORT_VALUE_BYTES_MAX: number = 16 * KIB;
/** Keys that are read in one transaction. More of them gain no speed. */
export const BATCH_KEYS_MAX = 64;
/** Keys that one SCAN looks at: a shard's leader reads that many at a time. */
export const SCAN_COUNT = 1_000;
/** Key ranges that are scanned concurrently: a leader reads that many pages at once. */
export const CONCURRENT_SCANS_MAX = 4;
/** Slots of one key range, so that the scans spread over the leaders even when there are few shards. */
export const SCAN_RANGE_SLOTS_MAX = 1_024;
/** A collection that the server estimates at up to this size is read in one transaction, a larger one in pages. */
export const SMALL_COLLECTION_BYTES_MAX: number = 512 * KIB;
/** A collection that changed while its pages were read is read in one transaction after all, up to this cost. */
export const BUSY_COLLECTION_BYTES_MAX: number = 64 * MIB;
/** Members that MEMORY USAGE looks at. Its default of 5 misses a few large members among small ones. */
export const SIZE_SAMPLES = 256;
/** The assumed size of a member where the server refuses MEMORY USAGE. */
export const MEMBER_BYTES_ASSUMED: number = 4 * KIB;
/** Members of the first page, whose sizes are not known yet. Later pages grow towards CHUNK_BYTES, ... */
export const READ_MEMBERS_FIRST = 4;
/** ... up to this many members. */
export const READ_MEMBERS_MAX = 1_000;
/** Pending entries that are buffered for all groups of a stream together, beyond one for each group. */
export const PENDING_BUFFERED_MAX = 50_000;
/** Attempts to read a value that changes meanwhile. Each may take as long as the value is large. */
export const READ_ATTEMPTS_MAX = 6;
/** Attempts to get one pipeline between WATCH and EXEC without a write to its key. Each takes one round trip. */
export const WATCH_ATTEMPTS_MAX = 100;

// --- reading a snapshot
/** Shards that are read at a time. More would take time from the nodes' clients, and this process has only one thread. */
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
 * The cost of the records that are sent together, which is 512 small keys. Smaller batches mean more socket writes and
 * log entries. Eight of these are in flight, so the servers always have work.
 */
export const WRITE_BATCH_BYTES: number = IN_FLIGHT_BYTES_MAX / 8;
/** Members that one script stores. Each may touch another page of the value, and sherd limits the work of a script. */
export const STEP_MEMBERS_MAX = 1_000;
/** Arguments of one script. Below format level 3, sherd accepts 16,384 arguments in a command. */
export const STEP_WORDS_MAX = 8_000;
/** Words of one command in a script: Lua's `unpack` returns fewer than 8,000 values. */
export const SCRIPT_COMMAND_WORDS_MAX = 7_900;
/** A larger command is sent by itself instead of through a script, which would hold several copies of it. */
export const SCRIPT_COMMAND_BYTES_MAX: number = 8 * MIB + 1 * KIB;
/** The TTL of a staging key, renewed by each step: what a killed import leaves behind expires after this time. */
export const STAGING_TTL_MS = 600_000;
/** Attempts to store a value whose staging key disappears, for example by eviction. */
export const STAGING_ATTEMPTS_MAX = 3;

// --- connections
/** Commands in flight that the client accepts: at most four for each of 4,096 keys, plus those around transactions. */
export const COMMANDS_MAX = 65_536;
/**
 * The client retries a refused command by itself for this long. After that the user is told what the command waits for.
 */
export const QUIET_RETRY_MS = 1_000;
/** The pause before a retry. */
export const RETRY_DELAY_MS = 100;
/** A store that has requests and replies to none of them for this long counts as unavailable since its last reply. */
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
