import {
  assert,
  coverageProbe,
  DATABASES,
  databaseOf,
  Glob,
  handlingWorkOf,
  hasDatabase,
  hashSlotOf,
  KEY_BYTES_MAX,
  latin1,
  latin1Bytes,
  SCAN_STEP_KEYS_MAX,
  SLOT_COUNT,
  type Slot,
  SMALL_SLOT_KEYS,
  withDatabaseNumber,
} from "../../base/index.ts";
import {
  array,
  bulk,
  type CommandSpec,
  integer,
  NEEDS_COORDINATOR,
  NIL,
  OK,
  type Reply,
  SLOT_NOT_SERVED,
  STORED_TYPES,
  storedTypeOf,
} from "../../execution/commands/index.ts";
import {
  decodeKeyScanRequest,
  decodeLastSlot,
  decodeSlotLoads,
  EXPORT_ROWS,
  encodeDatabaseCounts,
  encodeKeyScanReply,
  INDEX_STATE,
  INDEX_STATES,
  INDEX_STATUS,
  KEY_SCAN,
  KEY_VIEW,
  KEY_WAIT,
  type KeyScanRequest,
  LAST_BATCH,
  LOCKED_KEY_VIEW,
  type LockingBatch,
  RANDOM_KEY,
  SEARCH,
  SHARD_KEYS,
  SLOT_LOAD,
  SLOT_STATS,
  SNAPSHOT_FLUSH,
  SNAPSHOT_READ,
  SNAPSHOT_READ_CODEC,
  type StateMachine,
  TRANSFER_STEP_CODEC,
  VIEW_REPLY_CODEC,
  VIEW_REQUEST_CODEC,
} from "../../execution/state-machine/index.ts";
import type { Database, KeyCursor, Keyspace, RowKind, ScannedKey, ScannedKeys } from "../../storage/store/index.ts";
import { BlockedClients } from "./blocked-clients.ts";
import type { ClusterSnapshotPins } from "./cluster-snapshot-pins.ts";
import { ShardKeyViews } from "./key-views.ts";
import { MATCH_STEPS_MAX } from "./limits.ts";
import { ScanCursors } from "./scan-cursors.ts";
import { SlotExports } from "./slot-export.ts";
import { readSlotStats } from "./slot-stats.ts";
import type { NodeServices, ReplicaView, Request } from "./types.ts";

/** A reply ends after keys of this total size. The limit has room for SMALL_SLOT_KEYS keys of any length. */
const REPLY_KEYS_BYTES_MAX = SMALL_SLOT_KEYS * KEY_BYTES_MAX;
/** RANDOMKEY skips at most this many keys of a slot, so in a larger slot it chooses among the first ones. */
const RANDOM_KEY_STEPS_MAX = 10_000;
/** RANDOMKEY gives up on a shard after this many attempts have found only expired keys. */
const RANDOM_KEY_ATTEMPTS_MAX = 100;

interface ReadReplica {
  readonly stateMachine: StateMachine;
  readonly keyspace: Keyspace;
  readonly clusterSnapshots: ClusterSnapshotPins;
  readonly indexes?: ReplicaView["indexes"];
}

/** What a read needs to judge whether a key has expired. */
interface Now {
  /** A read that leaves out a key with a later expiry time must wait for log time. */
  readonly logTimeMs: number;
  /** It is 0 while expiry is suspended in the database, except on a standby. */
  readonly clockMs: number;
  /** The cross-shard batch that holds locks. It may still remove the TTL of a key that it saw before the expiry. */
  readonly lockingBatch: LockingBatch | undefined;
}

/** The result of one step of a scan. */
interface ScanResult {
  readonly keys: readonly Uint8Array[];
  readonly examined: number;
  /** Where to continue. It is undefined when the range has been scanned. */
  readonly next: KeyCursor | undefined;
  readonly awaitsLogTime: boolean;
  readonly isBlockedByLock: boolean;
}

/**
 * `awaitsLogTime` has the meaning of `StateReader.awaitsLogTime`. `isBlockedByLock` means that a scan has left out an
 * expired key that a cross-shard batch has locked. Unless stale data is allowed, the reply is then not valid.
 */
type Done = (reply: Reply, awaitsLogTime: boolean, isBlockedByLock?: boolean) => void;

/**
 * Answers the internal reads that are not about particular keys' values (`state-machine/key-reads.ts`). Scans, key
 * counts and RANDOMKEY are implemented here, and the others are passed on.
 *
 * A scan proceeds in steps of limited size. A step that ends between two slots needs no cursor, because the next slot
 * says where to continue. A step that ends within a slot saves a cursor in `ScanCursors`. Steps therefore avoid ending
 * within a small slot, which is one with at most SMALL_SLOT_KEYS keys.
 */
export class KeyReads {
  readonly #node: NodeServices;
  readonly #replica: ReadReplica;
  readonly #cursors: ScanCursors;
  readonly #views: ShardKeyViews;
  readonly blockedClients: BlockedClients;
  readonly exports: SlotExports;

  constructor(node: NodeServices, replica: ReadReplica) {
    this.#node = node;
    this.#replica = replica;
    this.exports = new SlotExports(node, replica);
    this.#cursors = new ScanCursors(node.env);
    this.#views = new ShardKeyViews(node, replica);
    this.blockedClients = new BlockedClients(node, () => replica.stateMachine);
  }

  /** `done` may be called before this method returns. It is never called if the read finds corruption. */
  read({ spec, slot: at }: Request, args: readonly Uint8Array[], clockMs: number, done: Done): void {
    if (spec === EXPORT_ROWS)
      return this.exports.next(TRANSFER_STEP_CODEC.decode(args[0] as Uint8Array), (reply) => done(reply, false));
    if (spec === SLOT_STATS) {
      const range = { from: hashSlotOf(at), to: Math.min(SLOT_COUNT - 1, decodeLastSlot(args[0] as Uint8Array)) };
      return readSlotStats(this.#node, this.#replica, { ...range, withSizes: args.length === 1 }, (reply) =>
        done(reply, false),
      );
    }
    if (spec === SLOT_LOAD) {
      this.#node.slotLoad.addReports(decodeSlotLoads(args[0] as Uint8Array) ?? []);
      return done(OK, false);
    }
    if (spec === SNAPSHOT_FLUSH) return this.#node.store.flush(() => done(OK, false));
    if (spec === SNAPSHOT_READ) {
      const read = SNAPSHOT_READ_CODEC.decode(args[0] as Uint8Array);
      return this.#replica.clusterSnapshots.read(read, (reply) => done(reply, false));
    }
    if (spec === KEY_VIEW || spec === LOCKED_KEY_VIEW) {
      return this.#views.handle(
        VIEW_REQUEST_CODEC.decode(args[0] as Uint8Array),
        (database) => this.#nowIn(database, clockMs),
        (reply, awaitsLogTime = false) =>
          done("type" in reply ? reply : bulk(VIEW_REPLY_CODEC.encode(reply)), awaitsLogTime),
      );
    }
    if (spec === KEY_WAIT) return this.blockedClients.add(at, args, (reply) => done(reply, false));
    if (spec === SEARCH || spec === INDEX_STATUS || spec === INDEX_STATE)
      return this.#readIndex(spec, args, clockMs, done);
    if (spec === SHARD_KEYS && args[0]?.[0] === LAST_BATCH[0])
      return done(integer(this.#replica.stateMachine.lastBatch?.counter ?? 0), false);
    const database = databaseOf(at);
    const now = this.#nowIn(database, clockMs);
    if (spec === KEY_SCAN) this.#scanStep(database, hashSlotOf(at), args, now, done);
    else if (spec === RANDOM_KEY) this.#randomKey(database, now, done);
    else if (spec === SHARD_KEYS) done(this.#countShardKeys(database, args.length > 0), false);
    else done(this.#countSlotKeys(at, args[0]), false);
  }

  #readIndex(spec: CommandSpec, args: readonly Uint8Array[], clockMs: number, done: Done): void {
    const { indexes } = this.#replica;
    if (indexes === undefined) return done(SLOT_NOT_SERVED, false);
    if (spec === INDEX_STATE) return done(bulk(Uint8Array.of(INDEX_STATES.indexOf(indexes.stateForMoves))), false);
    if (spec === INDEX_STATUS) return done(indexes.statusReply(latin1(args[0] as Uint8Array)), false);
    indexes.searches.poll(args, clockMs, ({ reply, awaitsLogTime = false, isBlockedByLock }) =>
      done(reply, awaitsLogTime, isBlockedByLock),
    );
  }

  /** Follows the rules of `RowLookups.isUnexpired`. */
  #nowIn(database: number, clockMs: number): Now {
    const { applied, keyspace, fence, lockingBatch } = this.#replica.stateMachine;
    const nowMs = Math.max(applied.logTimeMs, clockMs);
    if (!hasDatabase(keyspace.suspended, database))
      return { logTimeMs: applied.logTimeMs, clockMs: nowMs, lockingBatch };
    const cutoffMs = fence?.current?.isStandby === true ? nowMs : 0;
    return { logTimeMs: cutoffMs, clockMs: cutoffMs, lockingBatch };
  }

  /**
   * Returns the end of the run of slots that begins at `slot` and that this shard owns, but at most `toSlot`. Returns
   * undefined if the shard does not own `slot`.
   */
  #ownedUpTo(slot: Slot, toSlot: number): Slot | undefined {
    const ownership = this.#replica.stateMachine.slotSource?.ownership;
    let end = ownership?.hasTakenPartInMove === true ? hashSlotOf(slot) : toSlot + 1;
    while (end <= toSlot && ownership?.excludes(end as Slot) === false) end += 1;
    return end > hashSlotOf(slot) ? ((end - 1) as Slot) : undefined;
  }

  #countShardKeys(database: number, inAllDatabases: boolean): Reply {
    const { keyspace } = this.#replica.stateMachine;
    if (!inAllDatabases) return integer(keyspace.database(database).keys);
    return encodeDatabaseCounts(Array.from({ length: DATABASES }, (_, number) => keyspace.database(number)));
  }

  #countSlotKeys(at: Slot, lastSlot: Uint8Array | undefined): Reply {
    const from = hashSlotOf(at);
    const to = this.#ownedUpTo(at, lastSlot === undefined ? from : Math.min(SLOT_COUNT - 1, decodeLastSlot(lastSlot)));
    if (to === undefined) return NEEDS_COORDINATOR;
    let count = 0;
    for (let slot: number = from; slot <= to; slot += 1) {
      count += this.#replica.stateMachine.keyspace.keysInSlot(withDatabaseNumber(databaseOf(at), slot as Slot));
    }
    return lastSlot === undefined ? integer(count) : array([integer(count), integer(to + 1)]);
  }

  /** Returns undefined if the database has no keys. */
  #databaseOf(database: number): Database | undefined {
    const { stateMachine, keyspace } = this.#replica;
    return keyspace.database(stateMachine.keyspace.database(database).number);
  }

  /** With `isOneSlot`, the step reads only its first slot, however many tombstones that has. */
  #scanStep(database: number, slot: Slot, args: readonly Uint8Array[], now: Now, done: Done, isOneSlot = false): void {
    const request = decodeKeyScanRequest(args);
    assert(request !== undefined, "the arguments of a read were checked when it was admitted");
    const after = this.#cursorOf(slot, request.cursorId);
    const stored = this.#databaseOf(database);
    const toSlot = this.#ownedUpTo(slot, isOneSlot ? slot : request.toSlot);
    if (toSlot === undefined) return done(NEEDS_COORDINATOR, false);
    // If the rest of the range has moved, the scan continues at its new owner.
    const rest = toSlot < request.toSlot ? { slot: (toSlot + 1) as Slot, cursorId: 0 } : undefined;
    if (stored === undefined) return done(encodeKeyScanReply({ keys: [], examined: 0, next: rest }), false);
    const slotsVersion = this.#slotsVersion;
    const glob = request.pattern === undefined ? undefined : new Glob(latin1(request.pattern));
    const range = {
      after,
      toSlot,
      keysMax: request.keysMax,
      withExpiries: request.type !== undefined || this.#hasExpiries(database),
      passesTombstones: isOneSlot,
      keyCounts: this.#replica.stateMachine.keyspace.storedKeysBySlot(database),
      wantedPrefix: glob?.literalPrefix,
      meter: this.#node.meter,
    };
    this.#node.store.scanKeys(stored, range, (scanned) => {
      // The step is repeated if a snapshot was installed meanwhile, or if slots have moved, because their rows may be
      // gone. The same holds if the step has waited, and SWAPDB has run.
      if (scanned === undefined || slotsVersion !== this.#slotsVersion || stored !== this.#databaseOf(database))
        return this.#scanStep(database, slot, args, now, done);
      if (!isOneSlot && this.#splitsSmallSlot(database, after, scanned))
        return this.#scanStep(database, slot, args, now, done, true);
      let result: ScanResult;
      try {
        result = this.#selectKeys(database, scanned, after, request, glob, now);
      } catch (error) {
        return done(this.#node.exceptions.contain(error, "read", "scan", this.#replica.keyspace.group), false);
      }
      const { keys, examined, next, ...waits } = result;
      const cursorId = next?.key === undefined ? 0 : this.#cursors.add(next, request.cursorId);
      done(
        encodeKeyScanReply({ keys, examined, next: next === undefined ? rest : { slot: next.slot, cursorId } }),
        waits.awaitsLogTime,
        waits.isBlockedByLock,
      );
    });
  }

  get #slotsVersion(): number {
    const ownership = this.#replica.stateMachine.slotSource?.ownership;
    return ownership?.hasTakenPartInMove === true ? ownership.report.version : 0;
  }

  /** An unknown cursor restarts its slot. Keys may then be returned twice, but none is skipped. */
  #cursorOf(slot: Slot, number: number): KeyCursor {
    const cursor = number === 0 ? undefined : this.#cursors.at(number);
    if (number !== 0 && cursor?.slot !== slot) coverageProbe("replica: key scan restarts its slot");
    return cursor?.slot === slot ? cursor : { slot, key: undefined };
  }

  #isSmall(database: number, slot: Slot): boolean {
    return this.#replica.stateMachine.keyspace.keysInSlot(withDatabaseNumber(database, slot)) <= SMALL_SLOT_KEYS;
  }

  #splitsSmallSlot(database: number, { slot, key }: KeyCursor, { complete, upTo, keys }: ScannedKeys): boolean {
    if (complete || key !== undefined || upTo.slot !== slot || !this.#isSmall(database, slot)) return false;
    return keys.length < this.#replica.stateMachine.keyspace.keysInSlot(withDatabaseNumber(database, slot));
  }

  #hasExpiries(database: number): boolean {
    return this.#replica.stateMachine.keyspace.database(database).expiring > 0;
  }

  /**
   * Selects the scanned keys that match the pattern and the type, and have not expired. The reply ends between two slots if possible.
   */
  #selectKeys(
    database: number,
    scanned: ScannedKeys,
    after: KeyCursor,
    request: KeyScanRequest,
    glob: Glob | undefined,
    { logTimeMs, clockMs, lockingBatch }: Now,
  ): ScanResult {
    const { upTo, complete, skipped = 0 } = scanned;
    // If the scanned keys end within a small slot, that whole slot is left for the next step.
    const defersLastSlot =
      !complete && upTo.key !== undefined && upTo.slot !== after.slot && this.#isSmall(database, upTo.slot);
    const keys = defersLastSlot ? scanned.keys.filter(({ slot }) => slot !== upTo.slot) : scanned.keys;
    const end = defersLastSlot ? { slot: upTo.slot, key: undefined } : upTo;
    const type = request.type && STORED_TYPES[request.type];
    const selected: Uint8Array[] = [];
    let selectedBytes = 0;
    let awaitsLogTime = false;
    let isBlockedByLock = false;
    for (let at = 0; at < keys.length; at += 1) {
      const { slot, key, expiresAtMs, kind } = keys[at] as ScannedKey;
      const isAtLimit = selectedBytes >= REPLY_KEYS_BYTES_MAX || (glob !== undefined && glob.steps >= MATCH_STEPS_MAX);
      const next = at >= request.keysMax || isAtLimit ? this.#endBefore(database, keys, at, isAtLimit) : undefined;
      if (next !== undefined) return { keys: selected, examined: at, next, awaitsLogTime, isBlockedByLock };
      this.#node.meter.add(handlingWorkOf(key.length));
      if ((type !== undefined && storedTypeOf(kind as RowKind) !== type) || glob?.matches(key) === false) continue;
      selectedBytes += key.length;
      if (expiresAtMs === 0 || expiresAtMs > clockMs) selected.push(latin1Bytes(key));
      else if (expiresAtMs > logTimeMs) awaitsLogTime = true;
      else if (lockingBatch?.isLocked({ slot: withDatabaseNumber(database, slot), key: latin1Bytes(key) }) === true)
        isBlockedByLock = true;
    }
    const examined = keys.length + skipped;
    return { keys: selected, examined, next: complete ? undefined : end, awaitsLogTime, isBlockedByLock };
  }

  /**
   * Where the next read begins if this one ends before the key at index `at`. Returns undefined if this read should
   * continue.
   */
  #endBefore(database: number, keys: readonly ScannedKey[], at: number, isAtLimit: boolean): KeyCursor | undefined {
    const [last, next] = [keys[at - 1], keys[at]];
    if (last === undefined || next === undefined) return undefined;
    if (last.slot !== next.slot) return { slot: next.slot, key: undefined };
    return isAtLimit || !this.#isSmall(database, last.slot) ? last : undefined;
  }

  /**
   * Chooses a key by rank: first the slot, then the position in it. Reaching that position means skipping keys, so
   * their number is limited.
   */
  #randomKey(database: number, now: Now, done: Done, attemptsLeft = RANDOM_KEY_ATTEMPTS_MAX): void {
    const { stateMachine } = this.#replica;
    const { keys } = stateMachine.keyspace.database(database);
    if (keys === 0 || attemptsLeft === 0) return done(NIL, false);
    const slot = stateMachine.keyspace.slotOfKey(this.#randomBelow(keys), database);
    const toSkip = this.#randomBelow(
      Math.min(stateMachine.keyspace.keysInSlot(withDatabaseNumber(database, slot)), RANDOM_KEY_STEPS_MAX),
    );
    const after = { slot, key: undefined };
    this.#skipKeys(database, after, toSkip, now.clockMs, (key) => {
      if (key === undefined) this.#randomKey(database, now, done, attemptsLeft - 1);
      else done(bulk(key), false);
    });
  }

  #skipKeys(
    database: number,
    after: KeyCursor,
    toSkip: number,
    clockMs: number,
    done: (key: Uint8Array | undefined) => void,
  ): void {
    const stored = this.#databaseOf(database);
    if (stored === undefined) return done(undefined);
    const withExpiries = this.#hasExpiries(database);
    const keyCounts = this.#replica.stateMachine.keyspace.storedKeysBySlot(database);
    const { meter } = this.#node;
    const range = { after, toSlot: after.slot, keysMax: SCAN_STEP_KEYS_MAX, withExpiries, keyCounts, meter };
    this.#node.store.scanKeys(stored, range, (scanned) => {
      if (scanned === undefined) return this.#skipKeys(database, after, toSkip, clockMs, done);
      const { keys, complete, upTo } = scanned;
      if (toSkip >= keys.length && !complete)
        return this.#skipKeys(database, upTo, toSkip - keys.length, clockMs, done);
      const unexpired = keys.filter(({ expiresAtMs }) => expiresAtMs === 0 || expiresAtMs > clockMs);
      const chosen = unexpired[toSkip % Math.max(1, unexpired.length)];
      done(chosen && latin1Bytes(chosen.key));
    });
  }

  #randomBelow(below: number): number {
    return Math.floor((this.#node.env.random32() / 2 ** 32) * below);
  }
}
