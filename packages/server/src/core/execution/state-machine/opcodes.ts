/**
 * Opcodes of internal commands, which nodes send to each other and put into entries. Clients' commands have the opcodes
 * of the command table, all below 0xff00. An opcode is part of the log format: never change one or use it again.
 */

export const FIRST_INTERNAL_OPCODE = 0xff00;

/** Log operations of a shard. The compiler checks that a feature handles each of them (`features/all.ts`). */
export const ShardOpcode = {
  /**
   * Opens a session and replies with its id. With a base sequence number as its argument, it opens a client's session.
   */
  sessionOpen: 0xff00,
  /** Advances log time and changes nothing else. */
  time: 0xff01,
  /**
   * Stands in for a session's command that the leader has rejected. It uses up the sequence number and replies with the
   * error.
   */
  refuse: 0xff03,
  /** Deletes a key if it has expired by log time. */
  expireKey: 0xff04,
  /** Deletes a key to free space, if it is unchanged since the leader chose it. */
  evictKey: 0xff80,
  /** Raises the group's format level from the next entry on. */
  level: 0xff07,
  /** Closes a client's session. */
  sessionClose: 0xff08,
  /** Deletes some of the pages that no value links to any more. */
  collectPages: 0xff09,
  /** Swaps two databases. */
  swap: 0xff0b,
  /** Deletes up to a given number of the fields of a hash that have expired by log time. */
  expireFields: 0xff0c,
  /**
   * Deletes all keys of the shard (FLUSHALL). If the slot has the multi-slot flag, it deletes only the keys of that
   * slot's database (FLUSHDB).
   */
  clearKeys: 0xff10,
  /** Stores one part of a command that is too large for an entry. */
  stagePart: 0xff20,
  /** Runs the command whose parts have been stored, with this operation's slot and session. */
  runStaged: 0xff21,
  /** Deletes the parts of an abandoned command. */
  dropStaged: 0xff22,
  /** Drops the large reply that is kept for a session and a sequence number, and replies with it. */
  takeReply: 0xff28,
  /** Drops such a reply, because it has been received. */
  releaseReply: 0xff29,
  /** Locks keys, or the whole shard, for a cross-shard batch. */
  lock: 0xff30,
  /** Validates and locks what a batch has read, stores its changes, and replies with the shard's vote. */
  prepare: 0xff31,
  /** The same for a batch that may need more disk space. */
  prepareDenyOom: 0xff32,
  /** Commits a batch. Only the coordinator's group has this operation in its log. */
  decide: 0xff33,
  /** Applies or discards a batch, and releases its locks. */
  finish: 0xff34,
  /** Writes or deletes rows of slots that the shard does not own. */
  importRows: 0xff36,
  /** The same for rows that need more disk space. */
  importRowsDenyOom: 0xff37,
  /** Makes an empty shard refuse imports so that it can be removed, or lets it accept them again. */
  seal: 0xff39,
  /** Replies with the shard's prepared batch and its slots, for the repair after a lost quorum. */
  describe: 0xff60,
  /** Replaces the shard's slots in that repair. */
  reassign: 0xff61,
  /** Records the end of that repair. Only the coordinator's group has this operation in its log. */
  endRecovery: 0xff62,
  /** Allows or forbids read leases. */
  leases: 0xff50,
  /** Lowers log time at the end of the entry. */
  lowerTime: 0xff58,
  /** Locks the shard and has its replicas pin their rows for a cluster snapshot, or renews or releases the pins. */
  snapshot: 0xff3a,
  /** Has each replica pin its rows at the end of the entry, so that a range of them can be compared. */
  compareRange: 0xff78,
  /** Stores how far the comparison of the replicas has got. */
  compareProgress: 0xff79,
  /** Tells all nodes that a node has published a message which not all of them have confirmed. */
  recordPublish: 0xff88,
} as const;

export type ShardOperation = keyof typeof ShardOpcode;

const OtherOpcode = {
  // Log operations of the meta group, which also applies `time` and `level`.
  /** Records a node's addresses as of a boot counter. */
  announce: 0xff02,
  /** Replaces all ACL users if they still have the expected version. */
  users: 0xff05,
  /** Replaces the cluster's membership if it still has the expected version. It needs level 2. */
  members: 0xff0a,
  /** Adds a shard or changes settings if the map still has the expected version. It needs level 3. */
  editMap: 0xff38,

  // Reads, which never appear in an entry.
  /** Asks the leader how far its followers have replicated the log. */
  replicationProgress: 0xff06,
  /** Asks the meta group for the version of the cluster map. */
  mapVersion: 0xff0d,
  /** Fetches rows, pages and scripts for the coordinator. */
  fetch: 0xff35,
  /** Validates the rows of a cross-shard batch that only reads. */
  validate: 0xff3b,
  // Reads about the keys of a shard (`key-reads.ts`).
  keyScan: 0xff11,
  shardKeys: 0xff12,
  slotKeys: 0xff13,
  randomKey: 0xff14,
  keyWait: 0xff15,
  exportRows: 0xff16,
  slotStats: 0xff17,
  snapshotRead: 0xff18,
  snapshotFlush: 0xff19,
  /** Asks the coordinator for a cluster snapshot. */
  snapshotOpen: 0xff1a,
  // Reads of a shard's indexes (`reads/search-reads.ts`).
  search: 0xff1b,
  indexStatus: 0xff1c,
  indexState: 0xff1d,
  /** Reports the commands that the coordinator has run. It needs level 9. */
  slotLoad: 0xff1e,
  /** Opens, reads or closes a view of a shard's keys (`reads/key-view-format.ts`). It needs level 10. */
  keyView: 0xff1f,
  /** Opens such a view while the coordinator has locked the shard. It needs level 10. */
  lockedKeyView: 0xff3c,
} as const;

export const Opcode: typeof ShardOpcode & typeof OtherOpcode = { ...ShardOpcode, ...OtherOpcode };

/** Whether the opcode is one of the reads in `key-reads.ts`. */
export const isKeyRead = (opcode: number): boolean =>
  (opcode >= Opcode.keyScan && opcode <= Opcode.keyView) || opcode === Opcode.lockedKeyView;

export const isClientCommand = (opcode: number): boolean => opcode < FIRST_INTERNAL_OPCODE;

/** Whether the opcode carries a chunk of a move of slots, or of its cleanup. */
export const isImport = (opcode: number): boolean =>
  opcode === Opcode.importRows || opcode === Opcode.importRowsDenyOom;

/**
 * Whether the opcode is one that the coordinator sends to the shards. These messages are idempotent, and must never
 * wait behind clients' requests, which may in turn wait for them.
 */
export const isFromCoordinator = (opcode: number): boolean =>
  (opcode >= Opcode.lock && opcode <= Opcode.importRowsDenyOom) ||
  opcode === Opcode.validate ||
  opcode === Opcode.exportRows ||
  opcode === Opcode.lockedKeyView ||
  opcode === Opcode.snapshot ||
  opcode === Opcode.describe ||
  opcode === Opcode.reassign;

/**
 * Whether the opcode is a read that lists or counts the keys of a range of slots. A shard refuses such a read if it
 * does not own the first slot.
 */
export const isSlotRead = (opcode: number): boolean => opcode >= Opcode.keyScan && opcode <= Opcode.slotKeys;
