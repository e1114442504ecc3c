/** The limits that several folders share, each with its reason. Sizes in bytes, times in milliseconds unless the name says otherwise. */

const KIB = 1024;
const MIB = 1024 * KIB;

// --- what clients may send
/** Longer keys make every index, cache and message pay for them. */
export const KEY_BYTES_MAX: number = 1 * KIB;
/** A value travels in one entry, one frame and one row. */
export const VALUE_BYTES_MAX: number = 8 * MIB;
/**
 * Values of one reply together (MGET). It travels between nodes in one frame (PEER_FRAME_BYTES_MAX, which is twice this)
 * and is held for its client until that takes it.
 */
export const REPLY_BYTES_MAX: number = 16 * MIB;
/** Sources of one BITOP together: every replica combines them in one go. */
export const BITOP_BYTES_MAX: number = 4 * VALUE_BYTES_MAX;
/**
 * Values that one command, or one EXEC, needs in memory together: those of its keys whose bytes it looks at. Checked by
 * every replica when it applies a write, so it is part of what the log means: never change it alone.
 */
export const COMMAND_VALUES_BYTES_MAX: number = 64 * MIB;
/**
 * From level 2 on: rows that one command, or one EXEC, looks for, repeats counted (about 1 us each). The largest EXEC of level 1
 * has 73,728 arguments, and a command looks for the row of one twice at most. Part of what the log means, as the next one.
 */
export const COMMAND_ROWS_MAX: number = 160 * KIB;
/** ... and bytes that it walks over or writes, repeats counted (0.3 to 1.4 ns each): TRANSACTION_WORK_MAX, which says more. */
export const COMMAND_WORK_BYTES_MAX: number = 144 * MIB;
/** One command with all its arguments. */
export const COMMAND_BYTES_MAX: number = VALUE_BYTES_MAX + 64 * KIB;
/**
 * Bytes of values held for a client that asked for them faster than it takes them. What is beyond is not held but read
 * again when there is room. Two largest values fit: one arrives while the client takes the other.
 */
export const CONNECTION_OUTPUT_BYTES_MAX: number = 2 * (VALUE_BYTES_MAX + KIB);
/**
 * Commands that have not arrived completely, and what is queued and watched for EXEC, of all connections together; beyond
 * it a command that grows is refused.
 */
export const INPUT_BYTES_MAX: number = 256 * MIB;
/** Of all clients of a port, so much is read in one turn of the event loop: 2 to 10 ms; beyond it they take turns, ... */
export const INPUT_TURN_BYTES_MAX: number = 4 * MIB;
/** ... so many sockets in each. */
export const INPUT_TURN_SOCKETS_MAX = 32;

// --- clients: what CONFIG, CLIENT, SLOWLOG, LATENCY, MONITOR and WAIT may ask for
/**
 * While connections or memory for unfinished commands run short, a connection is closed whose unfinished command got fewer
 * than these bytes within this time: a client that can be served brings more.
 */
export const UNFINISHED_CHECK_MS = 10_000;
export const UNFINISHED_BYTES_MIN: number = 10 * KIB;

// --- users and passwords
/** All users are one part of the cluster map, which every node has in memory and fetches as one message. */
export const USERS_MAX = 1_000;
export const USER_NAME_BYTES_MAX = 255;
/** Of one user: a pattern is looked at for every key of every command. */
export const USER_RULES_BYTES_MAX: number = 16 * KIB;
/** Names and rules of all users together. */
export const USERS_BYTES_MAX: number = 256 * KIB;
/** Wrong passwords that a connection may offer; then it is closed. */
export const AUTH_FAILURES_MAX = 10;

// --- transactions: they are one command of one entry
/** Commands between MULTI and EXEC. */
export const TRANSACTION_COMMANDS_MAX = 16_384;
/** The queued commands with their arguments and the watched keys. */
export const TRANSACTION_BYTES_MAX: number = COMMAND_BYTES_MAX - 1 * KIB;
/**
 * Bytes of values that its commands may ask for beyond what was sent (SETRANGE far behind the end). All commands of a
 * transaction are applied in one go, in memory.
 */
export const TRANSACTION_GROWTH_BYTES_MAX: number = 8 * VALUE_BYTES_MAX;
/** Values that the keys it writes have afterwards, together: COPY makes a large one out of a few bytes. */
export const TRANSACTION_WRITES_BYTES_MAX: number = 2 * COMMAND_VALUES_BYTES_MAX;
/** Keys that one connection watches at a time. */
export const TRANSACTION_WATCHED_MAX = 1_024;
/** Replies of one EXEC together: a session keeps them, in one row, as it keeps those of any write. */
export const TRANSACTION_REPLY_BYTES_MAX: number = 8 * MIB;

// --- pub/sub: messages are kept nowhere but in the output of those who read them
/** The name of a channel. As a key: with a longer one every pattern would cost more. */
export const CHANNEL_BYTES_MAX: number = KEY_BYTES_MAX;

// --- walks over the keys
/** Keys of one read of a shard: reading and converting their rows takes about 4 ms of the leader. */
export const KEY_PAGE_KEYS_MAX = 1_000;
/** ... and bytes of their rows, when those have to be read. */
export const KEY_PAGE_BYTES: number = 1 * MIB;
/** A slot with so few keys is given as a whole: then the cursor behind it needs no memory anywhere. */
export const SMALL_SLOT_KEYS = 128;
/** A pattern of SCAN or KEYS: eight times the longest key. */
export const PATTERN_BYTES_MAX: number = 8 * KIB;

// --- entries and the Raft core
/** Entries that are looked at when they are appended, after one for which a row was missing. */
export const APPLY_LOOKS_AHEAD = 64;
/** ... and rows, because one command may name thousands. */
export const APPLY_AHEAD_ROWS_MAX = 1_024;
/** Proposed and not yet committed bytes of one group (raft-rs `max_uncommitted_size`). */
export const GROUP_UNCOMMITTED_BYTES_MAX: number = 16 * MIB;

// --- time
export const TICK_MS = 50;
export const ELECTION_TICKS = 10;
/** Requests, and bytes of their arguments, that wait on a node for a leader or for room. */
export const WAITING_REQUESTS_MAX = 65_536;
export const WAITING_BYTES_MAX: number = 64 * MIB;
/** A proposed write or a read round without an answer for so long is answered with what is known. */
export const REQUEST_MS_MAX = 10_000;
/** A request without a leader waits so long before CLUSTERDOWN. */
export const LEADERLESS_HOLD_MS = 3_000;
/** A log write that takes longer makes the node hand its leaderships over, ... */
export const LOG_WRITE_SLOW_MS: number = TICK_MS * ELECTION_TICKS;
/** ... and one that takes this long ends the process: the disk hangs. */
export const LOG_WRITE_HANG_MS = 10_000;

// --- complaints about what others do, in this node's own log
/** The same complaint about the same peer or client is logged once in this time. */
export const COMPLAINT_REPEAT_MS = 10_000;
/** Complaints that are remembered; as many as a cluster has nodes. */
export const COMPLAINT_KEYS_MAX = 256;

// --- the store
/** A flush begins when so much has changed, ... */
export const FLUSH_BYTES: number = 32 * MIB;
/** ... when applying has taken so long since the last one, because a node that starts again after a kill does all that again, ... */
export const FLUSH_APPLIED_MS = 2_000;
/** ... or when the oldest change is so old: what changes often is written once in this time. */
export const FLUSH_AGE_MS = 60_000;
/** ... or this, if keys have expired or a database was cleared meanwhile: their rows are deleted only after a flush. */
export const FLUSH_ENDED_AGE_MS = 5_000;
/** Of a node inside another program, which needs its memory for itself, and the least that any has unless told otherwise. */
export const ROW_CACHE_BYTES_DEFAULT: number = 64 * MIB;
/** Rows in memory have places of 31 bits, enough for 16 GiB with those that are on their way to the engine. */
export const ROW_CACHE_BYTES_MAX: number = 12 * 1024 * MIB;
/** A row of which only the head is needed keeps a value of up to this size in memory; a larger one is dropped. */
export const HEAD_VALUE_BYTES_MAX: number = 4 * KIB;
/**
 * Rows in memory beyond the cache's limit, because they are needed or could not be evicted yet. Above it only what is
 * needed first is read (see `Fetches`): at most COMMAND_VALUES_BYTES_MAX for a command, ENTRY_WEIGHT_MAX for an entry.
 */
export const FETCHED_BYTES_MAX: number = 256 * MIB;
/** Below this much free disk, beside what a compaction needs, a node refuses writes that add data; deletes still pass. */
export const DISK_RESERVE_BYTES: number = 128 * MIB;

/** How often the free space is looked at. */
export const DISK_CHECK_MS = 1_000;

// --- sessions
export const SESSION_REPLIES_MAX = 1_024;
/** Of replies that a session keeps, when one more comes: that one may be as large as a value (GETDEL). */
export const SESSION_REPLY_BYTES_MAX: number = 1 * MIB;
export const SESSIONS_PER_GROUP_MAX = 10_000;
/** A session unused for so long, by log time, is dropped. */
export const SESSION_IDLE_MS: number = 30 * 60 * 1000;
/** Numbers of such a session that may be in use at once. */
export const CLIENT_SESSION_WINDOW = 1_024;
/** Their age grows at most so much from one entry to the next: leaders' clocks may be wrong. */
export const SESSION_STEP_MS_MAX = 60_000;

// --- snapshots
/** Chunks sent and not yet acknowledged. */
export const SNAPSHOT_WINDOW_CHUNKS = 4;
/**
 * What a transfer that broke off leaves behind is kept for so long (3 minutes), so that the next one goes on there: the sender's
 * snapshot of the engine, one on a node, and the receiver's rows.
 */
export const SNAPSHOT_KEPT_MS = 180_000;

// --- peers
/** Messages are gathered into one frame up to this size; a single larger one gets a frame of its own. */
export const PEER_FRAME_BYTES_TARGET: number = 1 * MIB;
/** A longer message lies in memory that is not used again: whoever gets it may keep views of it. */
export const UNSHARED_MESSAGE_BYTES_MIN: number = 2 * PEER_FRAME_BYTES_TARGET;
/** Bytes queued for one peer; beyond it Raft messages to it are dropped (Raft sends them again). */
export const PEER_QUEUE_BYTES_MAX: number = 64 * MIB;
export const SEEDS_MAX = 64;
export const NODE_HOST_BYTES_MAX = 255;
/**
 * Requests that a node has forwarded, to all peers together, and that are not yet answered. Twice as many as clients may have open: when
 * one leader has much to do, those of others still find room.
 */
export const FORWARDS_INFLIGHT_MAX = 16_384;

// --- the cluster
export const NODES_MAX = 256;
export const GROUPS_PER_NODE_MAX = 4_096;
export const REPLICAS_PER_GROUP_MAX = 7;
