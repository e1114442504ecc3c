import { assert } from "./assert.ts";
import { LEVEL_NEWEST, type Level } from "./level.ts";

/**
 * The format level from which each rule holds. Code asks for a rule by its name instead of comparing levels. A rule of a
 * released level never changes, and a new rule needs an unreleased level.
 *
 * The rules up to LEVEL_SERVED_MIN hold wherever requests are served. They exist because old entries are still applied,
 * from the tail of a log or from an archive, and must have the effects that they had. None can be deleted merely because
 * the golden logs pass without it.
 */
const FIRST_LEVELS = {
  // Level 2
  /** Databases other than 0 exist. */
  hasDatabases: 2,
  /** Hashes, lists, sets, sorted sets and streams exist, and a shard has hash seeds for them. */
  hasCollections: 2,
  /** Rows are loaded and charged for while each command runs, so a replica can pause inside an entry. */
  appliesCommandByCommand: 2,
  /** INCRBYFLOAT accepts numbers of 1e308 and above. */
  acceptsAllDoubles: 2,

  // Level 3: stored values
  /** No two values get the same id, and a write repairs a value that may share its id (`btree/value-id.ts`). */
  hasUnsharedValueIds: 3,
  /** A value is identified by its slot and its id, instead of by its id alone. */
  scopesValueIdsBySlot: 3,
  /** A long string is stored in pages, and may exceed LEVEL_2_VALUE_BYTES_MAX. */
  hasLargeStrings: 3,
  /** An element of a collection may exceed LEVEL_2_VALUE_BYTES_MAX. */
  hasLargeElements: 3,

  // Level 3: limits and charges
  /** A command may span several entries, and keys and transactions have higher limits. */
  hasLargeRequests: 3,
  /** Replies have a higher limit. A large one is kept apart from its session and is sent in parts. */
  hasLargeReplies: 3,
  /** A command may use more rows, memory and work, and the errors name these limits. */
  hasHigherCommandLimits: 3,
  /** Temporary memory and buffered writes count toward a command's limit. */
  chargesForMemory: 3,
  /** A value or a page counts as memory once, and reading a page again counts as work. */
  chargesRepeatedReadsAsWork: 3,
  /** Each command of a transaction has a fixed charge, in addition to that for its arguments. */
  chargesForQueuedCommands: 3,
  /** DBSIZE, KEYS and FLUSHDB are charged for the uncommitted changes that they visit. */
  chargesForVisitedChanges: 3,
  /** The scan of a collection uses the current matcher, and aborts before a match that could cost too much. */
  boundsPatternMatching: 3,
  /** LPOS, XPENDING and random samples stop collecting once no reply could hold the result. */
  boundsReplyElements: 3,

  // Level 3: commands
  /** BITOP has DIFF, DIFF1, ANDOR and ONE. */
  hasBitopSetOperations: 3,
  /** BITCOUNT accepts a start without an end. */
  allowsBitcountWithoutEnd: 3,
  /** SET can compare with the current value, as in IFEQ. */
  hasSetComparisons: 3,
  /** HSCAN has NOVALUES, and ZSCAN has NOSCORES. */
  scansNamesOnly: 3,
  /** XADD and XTRIM have KEEPREF, DELREF and ACKED. */
  hasStreamReferenceOptions: 3,
  /** XREAD accepts the ID `+`. */
  readsLastStreamEntry: 3,
  /** Blocking commands reject the timeouts that Redis rejects. */
  checksTimeoutsStrictly: 3,
  /** The lag of a consumer group allows for entries that were removed before it read them. */
  excludesRemovedEntriesFromLag: 3,
  /** A union of sorted sets adds up scores in Redis' order, which decides how they are rounded. */
  sumsSmallestSetFirst: 3,
  /** A lexical range has no members outside it, even if scores differ. */
  scansLexRangesOfMixedScores: 3,
  /** DBSIZE in a script or transaction counts an expired key once after it is replaced. */
  countsReplacedExpiredKeyOnce: 3,
  /** WATCH notices SWAPDB, expired fields, and a missing key that was created and deleted. */
  watchesIndirectChanges: 3,

  // Level 3: scripts
  /** Scripts run on the build of Lua that has the higher limits. */
  usesSecondLuaBuild: 3,
  /** Scripts know the names of the commands that release 0.3.0 added. */
  scriptsKnowLaterCommands: 3,
  /** Scripts may call FLUSHDB and FLUSHALL. */
  scriptsMayFlush: 3,
  /** In a script, every blocking command behaves as if it had timed out. */
  scriptsMayCallBlockingCommands: 3,
  /** A script cannot publish a message that is too large to send. */
  limitsScriptMessages: 3,
  /** `redis.log` is charged like a command. */
  chargesForScriptLogs: 3,
  /** A script that is stopped at a limit is charged for its instructions. */
  chargesForStoppedScripts: 3,
  /** A script cannot return an error whose prefix nodes act on. */
  masksReservedScriptErrors: 3,

  // Level 3: sessions and the cluster
  /** A client session records when it was opened, and the sessions' clock is removed with the last one. */
  timesSessionsFromOpening: 3,
  /** A full session still accepts its oldest unacknowledged write. */
  admitsOldestSessionWrite: 3,
  /** A shard passes commands that need other shards to the coordinator. */
  hasCoordinator: 3,
  /** Slots can move between shards, with their client sessions. */
  movesSlots: 3,

  // Level 4: expiry
  /** A cross-shard batch can suspend and resume expiry in a database. */
  suspendsExpiry: 4,

  // Level 4: replication and disk space
  /** Only a slot's owner opens a client session for it, or says that a session is unknown. */
  leavesSessionsToSlotOwner: 4,
  /** SSTables may have compressed blocks, and SHERD.COMPACT and the setting `table-compression` exist. */
  compressesTables: 4,

  // Level 4: comparison of replicas
  /** A shard's leader compares the rows of the replicas, and the cluster map lists the mismatches. */
  comparesReplicas: 4,

  // Level 4: eviction
  /** Leaders can evict keys, and the error of OBJECT IDLETIME no longer denies that. */
  evictsKeys: 4,

  // Level 4: continuous backup
  /** SHERD.ARCHIVE exists, and the cluster map can have the newest restorable time. */
  hasArchive: 4,

  // Level 4: commands
  /** An expiry time after EXPIRES_AT_MS_MAX is lowered to it, instead of being refused or taken for no TTL. */
  clampsExpiryTimes: 4,
  /** LPOS refuses the rank -2^63. */
  checksRankRange: 4,
  /** Unions and intersections of sorted sets have the option AGGREGATE COUNT. */
  hasAggregateCount: 4,
  /** XREADGROUP has the option CLAIM, which gives the group an index of delivery times. */
  hasReadGroupClaim: 4,
  /** Small hashes return their fields in insertion order, and small sets of integers are in numeric order. */
  keepsInsertionOrder: 4,
  /** SHERD.MDUMP and SHERD.MRESTORE exist. */
  hasBatchedTransfers: 4,
  /** SHERD.EVENTS exists, and the reply of a script says which databases the script has cleared or swapped. */
  hasEventLog: 4,
  /** A reply that is known to exceed its limits is refused before any of it is built or charged for. */
  refusesLargeRepliesEarly: 4,
  /** Large writes and the STORE commands build and shrink trees in ways that can pause, which gives other pages. */
  runsLargeWritesInSteps: 4,
  /** JSON documents and Bloom filters exist, and RESTORE accepts them. */
  hasJsonAndBloomFilters: 4,

  // Level 5: JSON paths and serialized values
  /** A JSON path fails if it has an operator that is not supported, or compares several values at once. */
  refusesAmbiguousJsonPaths: 5,
  /** A large JSON document is stored in chunks, and the paths of one command share an index. */
  hasChunkedJson: 5,
  /** RESTORE and FUNCTION RESTORE accept payloads of RDB version 81. */
  acceptsRdbVersion81: 5,
  // Level 5: escalation
  /** A shard's reply says whether it has escalated a command only because of another request. */
  reportsConflicts: 5,
  // Level 5: machines
  /** Nodes announce their machines, also without a restart, and replicas move apart if they share one. */
  hasMachines: 5,

  // Level 6: commands
  /** A whole score between 2^53 and 2^62 has its exact digits, instead of the fewest that identify it and then zeros. */
  keepsDigitsOfScores: 6,
  // Level 6: standbys
  /** The setting `read-only` exists, shards can be fenced, and the cluster map records the time of a standby. */
  hasReadOnly: 6,
  // Level 7: stored counters and scripts
  /** Row versions and session ids come from a counter. As LSNs, they ran out after 2^39 entries. */
  countsVersions: 7,
  /** A shard records the coordinator's highest value id, so that a recovery continues above it. */
  recordsCoordinatorIds: 7,
  /** At its limits, SCRIPT LOAD evicts the least recently used scripts instead of failing. */
  evictsLoadedScripts: 7,
  /** SCAN in a script or transaction can return pages, and the setting `paged-scans` exists. */
  pagesScans: 7,
  /** An entry of a script's KEYS may be longer than a key. The limit applies when the script uses it as one. */
  allowsDataInScriptKeys: 7,
  // Level 7: counters in values
  /** A collection's page numbers wrap around, instead of running out. */
  wrapsPageNumbers: 7,
  /** A new group or consumer skips the numbers that are in use, and a stream has an index of its groups' numbers. */
  checksStreamNumbers: 7,
  /** A write is refused before a collection's 32-bit element count can overflow. */
  limitsElementCount: 7,
  // Level 8: the proxy
  /** A script that calls one of the proxy's commands is told that it may not, instead of that it is unknown. */
  scriptsKnowProxyCommands: 8,
  // Level 8: pub/sub
  /** Groups and nodes number their pub/sub messages. Logs have publish records, and commit records have messages. */
  numbersMessages: 8,
  // Level 8: limits
  /** A command of a transaction or script is charged for reading many pages that earlier ones have written. */
  chargesForBufferedPages: 8,
  /** XINFO STREAM FULL fails before it reads its entries if their number is too large for a reply. */
  refusesLargeStreamInfoEarly: 8,
  // Level 8: search
  /** The FT commands exist, and shards store the definitions of indexes beside the function libraries. */
  hasSearch: 8,
  // Level 9: the time in scripts
  /** `TIME` has microseconds in a script, and gives no two runs on a key the same value. */
  givesScriptsDistinctTimes: 9,
  // Level 9: pub/sub
  /** A script that uses the result of PUBLISH or SPUBLISH, or calls PUBSUB NUMSUB or SHARDNUMSUB, gets real counts. */
  scriptsCountSubscribers: 9,
  // Level 9: streams
  /** XREAD and XREADGROUP return all entries or fail, instead of ending early, and XAUTOCLAIM has higher limits. */
  readsAllStreamEntries: 9,
  // Level 9: sets and sorted sets
  /** An intersection treats the product of infinity and 0 as Redis does, and not as 0, except in its first input. */
  intersectsUndefinedScores: 9,
  /** SSCAN and ZSCAN return a collection in one call if Redis would store it as a listpack. */
  scansSmallSetsAtOnce: 9,
  // Level 9: idle times
  /** The error of OBJECT IDLETIME in a write no longer says that idle times are not tracked. */
  tracksIdleTimes: 9,
  // Level 9: pipelines
  /** Any read for which `mayBeLogged` holds may be logged, within the limits of a logged read. */
  logsAnyRead: 9,
  // Level 10: keyspace notifications
  /** All replicas record keyspace events, nodes check that they get all, and a `prepare` can mark dropped ones. */
  checksKeyEvents: 10,
  // Level 10: defaults
  /** The SAFE_SETTINGS that nobody has set are turned on, in a new cluster as in an upgraded one. */
  hasSafeSettings: 10,
  // Level 10: scripts
  /** A script's own error gets `ERR` before every prefix that clients take for a refusal, such as TRYAGAIN or MOVED. */
  masksScriptRefusals: 10,
  // Level 10: replies
  /** A session stores every reply. While there is no room for more, a write with a reply that needs room is refused. */
  refusesRepliesWithoutRoom: 10,
  /** A transaction that writes has a lower limit for its replies, and one that a proxy can split has a much lower one. */
  limitsTransactionReplies: 10,
  /**
   * A leader logs with each write how much memory its budget allows for it. That includes the sparse sources of BITOP,
   * and the results of unions, intersections, differences and ZRANGESTORE.
   */
  logsMemoryShare: 10,
  // Level 10: HyperLogLogs
  /** A pass over a HyperLogLog's registers is charged a quarter, so PFCOUNT of one key does not wait for admission. */
  chargesLessForRegisters: 10,
  // Level 10: the whole keyspace
  /** Shards have views of their keys, with which KEYS and DBSIZE see one moment. */
  hasKeyViews: 10,
  /** On the cluster port, KEYS and DBSIZE of a shard stay with one node, its lister, when its leader moves. */
  keepsListers: 10,
  /** A step of SCAN can name a type, so that the shard filters its keys, and no further request is needed. */
  scansByType: 10,
  // Level 10: the RESP port as a single server
  /** The cluster map stores the parameters of CONFIG SET, and nodes run CONFIG RESETSTAT for each other. */
  sharesNodeParameters: 10,
  // Level 10: the proxy
  /** SHERD.CANCELSLOT takes a marker. A coordinator of 0.10.0 may run a write and its cancellation in one batch. */
  marksCancellations: 10,
  // Level 10: peers
  /** The map has a secret, which peers prove to each other if the cluster has a password. Join tokens are not sent. */
  hasPeerSecret: 10,
  /** A hello lists the ids of its directory's latest starts, and its sender understands the refusal of a copy. */
  identifiesStarts: 10,
  // Level 10: RESTORE
  /** A set or sorted set of up to 8 MiB is bulk-loaded whole, which gives it other pages. */
  bulkLoadsWholeRestores: 10,
  // Level 10: access control
  /** A user's rules can have `db=` and `resetdbs`. At lower levels, a script of such a user may call nothing. */
  restrictsDatabases: 10,
} as const;

export type Rule = keyof typeof FIRST_LEVELS;

/** Says for each rule whether it holds at one format level. */
export type Rules = { readonly [rule in Rule]: boolean };

const RULES_BY_LEVEL: readonly Rules[] = Array.from(
  { length: LEVEL_NEWEST + 1 },
  (_, level) =>
    Object.fromEntries(Object.entries(FIRST_LEVELS).map(([rule, first]) => [rule, level >= first])) as Rules,
);

/** Returns the rules of a level without allocating. A peer of a later release has all the rules of this release. */
export function rulesAt(level: Level): Rules {
  const rules = RULES_BY_LEVEL[Math.min(level, LEVEL_NEWEST)];
  assert(rules !== undefined, "a format level is a positive integer");
  return rules;
}

export const NEWEST_RULES: Rules = rulesAt(LEVEL_NEWEST);

/** Returns the lowest format level at which the rule holds. */
export const firstLevelOf = (rule: Rule): Level => FIRST_LEVELS[rule];
