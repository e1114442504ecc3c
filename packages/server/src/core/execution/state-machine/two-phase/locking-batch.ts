import { ByteReader, ByteWriter, isInRange, mapKeyOf, type Slot, type SlotRange } from "../../../base/index.ts";
import type { SessionHeader } from "../entry.ts";
import type { Databases } from "../keyspace/databases.ts";
import { LOCK_CODEC, type Lock, PREPARE_CODEC, type Prepare } from "./operations.ts";
import type { BatchId, SlotKey } from "./wire.ts";

/** A command asks this before each lookup while a cross-shard batch holds locks. Slots name physical databases. */
export interface LockCheck {
  blocksKey(slot: Slot, key: Uint8Array): boolean;
  /** Whether a command that lists or counts keys must not run. */
  blocksKeyspace(): boolean;
  /** Whether a command that uses the function libraries must not run. */
  blocksLibraries(): boolean;
}

/**
 * The lock check for read-only commands. It lets them read the locked keys that the batch does not change, and records
 * which kinds of locks they have met.
 */
class ReadLockCheck implements LockCheck {
  readonly #batch: LockingBatch;
  #hasMetChange = false;
  #hasMetLock = false;

  constructor(batch: LockingBatch) {
    this.#batch = batch;
  }

  begin(): this {
    this.#hasMetChange = false;
    this.#hasMetLock = false;
    return this;
  }

  blocksKey(slot: Slot, key: Uint8Array): boolean {
    const lock = this.#batch.lockOf(slot, key);
    this.#hasMetLock ||= lock !== undefined;
    this.#hasMetChange ||= lock === "changed";
    return lock === "changed";
  }

  blocksKeyspace(): boolean {
    this.#hasMetChange ||= this.#batch.changesKeys;
    return this.#batch.changesKeys;
  }

  blocksLibraries(): boolean {
    const isBlocked = this.#batch.blocksLibraries();
    this.#hasMetChange ||= isBlocked;
    return isBlocked;
  }

  /** Records that the read reports which scripts the shard has. */
  readsScripts(): void {
    this.#hasMetChange ||= (this.#batch.prepared?.changes.scripts.length ?? 0) > 0;
  }

  /**
   * Whether the read must wait until the batch has finished. It must if it has met a key that the batch changes. It
   * also must if it has met both a locked key and an expired one: the batch may have seen that key before it expired,
   * and may still remove its TTL.
   */
  mustWait(hasSeenExpiry: boolean): boolean {
    return this.#hasMetChange || (this.#hasMetLock && hasSeenExpiry);
  }
}

type KeyLock = "read" | "changed";

/** The locked keys of one slot. They are indexed only when a command looks into the slot, which it rarely does. */
class SlotLocks {
  readonly read: Uint8Array[] = [];
  readonly changed: Uint8Array[] = [];
  #byName: Map<string, KeyLock> | undefined;

  index(latin1: (bytes: Uint8Array) => string): ReadonlyMap<string, KeyLock> {
    this.#byName ??= new Map();
    if (this.read.length + this.changed.length === 0) return this.#byName;
    for (const key of this.read.splice(0)) this.#byName.set(mapKeyOf(latin1(key)), "read");
    for (const key of this.changed.splice(0)) this.#byName.set(mapKeyOf(latin1(key)), "changed");
    return this.#byName;
  }
}

const RecordKind = { lock: 1, prepare: 2 } as const;

/**
 * The cross-shard batch that holds locks on a shard. A write must not touch any of its keys, even one that does not
 * exist. A read must not see the old state of a key that the batch changes, because the batch's clients may already
 * have their replies.
 */
export class LockingBatch implements LockCheck {
  readonly id: BatchId;
  readonly reads: ReadLockCheck = new ReadLockCheck(this);
  prepared: Prepare | undefined;
  /** The slots that are locked for a handover. */
  range: SlotRange | undefined;
  readonly #databases: Databases;
  readonly #latin1: (bytes: Uint8Array) => string;
  /** The slots of the locked keys. A lookup in any other slot is spared the cost of building the key's name. */
  readonly #slots: Map<Slot, SlotLocks> = new Map();
  #isWholeShard = false;
  /** The batch clears or swaps databases, or suspends or resumes expiry. */
  #changesAll = false;
  /** The operations that have built this state. Replaying them restores it. */
  readonly #records: (readonly [kind: number, bytes: Uint8Array])[] = [];

  constructor(id: BatchId, databases: Databases, latin1: (bytes: Uint8Array) => string) {
    this.id = id;
    this.#databases = databases;
    this.#latin1 = latin1;
  }

  /** Whether committing the batch would change which keys the shard has, or their values. */
  get changesKeys(): boolean {
    return this.#changesAll || (this.prepared?.changes.rows.length ?? 0) > 0;
  }

  lockOf(slot: Slot, key: Uint8Array): KeyLock | undefined {
    if (this.#changesAll) return "changed";
    if (this.range !== undefined && isInRange(this.range, slot))
      return this.prepared === undefined ? "read" : "changed";
    return this.#keyLockOf(slot, key) ?? (this.#isWholeShard ? "read" : undefined);
  }

  #keyLockOf(slot: Slot, key: Uint8Array): KeyLock | undefined {
    const locks = this.#slots.get(slot)?.index(this.#latin1);
    return locks?.get(mapKeyOf(this.#latin1(key)));
  }

  blocksKey(slot: Slot, key: Uint8Array): boolean {
    return this.lockOf(slot, key) !== undefined;
  }

  blocksKeyspace(): boolean {
    return true;
  }

  /**
   * The function libraries are blocked while the batch changes them, and also while it hands slots over. A shard
   * without slots gets no further changes of the libraries. If the batch takes the shard's last slots, its libraries
   * can therefore be outdated even before it has applied the handover.
   */
  blocksLibraries(): boolean {
    const changes = this.prepared?.changes;
    return changes?.libraries !== undefined || changes?.release !== undefined;
  }

  /** `slot` names the logical database. */
  isLocked({ slot, key }: SlotKey): boolean {
    return this.blocksKey(this.#databases.physicalSlotOf(slot), key);
  }

  /**
   * Whether the prepared batch contains a client's write with this sequence number. The session's id is ignored,
   * because a session has several ids after a move.
   */
  hasSequence({ sequence }: Pick<SessionHeader, "sequence">): boolean {
    return this.prepared?.changes.replies.some(({ sessionHeader }) => sessionHeader.sequence === sequence) === true;
  }

  /** `lock` is the decoded form of `bytes`, which this object keeps. */
  lock(lock: Lock, bytes: Uint8Array): void {
    const hasNewKey = lock.keys.some(
      ({ slot, key }) => this.#keyLockOf(this.#databases.physicalSlotOf(slot), key) === undefined,
    );
    if (hasNewKey) for (const key of lock.keys) this.#add(key, "read");
    // A repeated operation adds nothing.
    const isWider =
      (lock.isWholeShard && !this.#isWholeShard) || (lock.range !== undefined && this.range === undefined);
    if (isWider || hasNewKey) this.#records.push([RecordKind.lock, bytes]);
    this.range ??= lock.range;
    this.#isWholeShard ||= lock.isWholeShard;
  }

  /** `prepare` is the decoded form of `bytes`, and this object keeps both. */
  prepare(prepare: Prepare, bytes: Uint8Array): void {
    const { reads, changes } = prepare;
    for (const key of reads) this.#add(key, "read");
    for (const key of changes.rows) this.#add(key, "changed");
    this.#changesAll =
      changes.clearedDatabases.length > 0 || changes.swaps.length > 0 || changes.suspended !== undefined;
    this.prepared = prepare;
    this.#records.push([RecordKind.prepare, bytes]);
  }

  #add({ slot: logicalSlot, key }: SlotKey, lock: KeyLock): void {
    const slot = this.#databases.physicalSlotOf(logicalSlot);
    let locks = this.#slots.get(slot);
    if (locks === undefined) {
      locks = new SlotLocks();
      this.#slots.set(slot, locks);
    }
    locks[lock].push(key);
  }

  encode(): Uint8Array {
    const out = new ByteWriter(this.#records.reduce((bytes, [, { length }]) => bytes + 5 + length, 0));
    for (const [kind, bytes] of this.#records) {
      out.u8(kind);
      out.block(bytes);
    }
    return out.view();
  }

  /** Restores the state from the result of `encode`. */
  load(encoded: Uint8Array): void {
    for (const input = new ByteReader(encoded); input.remaining > 0; ) {
      const [kind, bytes] = [input.u8(), input.block()];
      if (kind === RecordKind.lock) this.lock(LOCK_CODEC.decode(bytes), bytes);
      else this.prepare(PREPARE_CODEC.decode(bytes), bytes);
    }
  }
}
