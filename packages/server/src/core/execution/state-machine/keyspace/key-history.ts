import { databaseOf, type Slot } from "../../../base/index.ts";
import type { Keyspace } from "../../../storage/store/index.ts";
import type { KeyHistory } from "../../commands/index.ts";
import type { AppliedState } from "../applied.ts";
import type { SlotOwnership } from "../moves/ownership.ts";
import type { Databases } from "./databases.ts";

/** With this many buckets, a deleted key rarely shares one with a key that is being read. The buckets take 128 KiB. */
const BUCKETS = 16_384;

/**
 * Absent keys are recorded in two maps. When the newer one has this many keys, it replaces the older one. Each is large
 * enough for all the keys that one client may watch.
 */
const ABSENT_KEYS_PER_MAP = 250_000;

/**
 * FNV-1a, cut to a small integer. A collision only makes a key appear changed, so that a client tries again. The hash
 * therefore needs no seed.
 */
function hashOf(slot: Slot, key: Uint8Array): number {
  let hash = 0x811c_9dc5 ^ databaseOf(slot);
  for (const byte of key) hash = Math.imul(hash ^ byte, 0x0100_0193);
  return (hash ^ (hash >>> 16)) & 0x3fff_ffff;
}

const bucketOf = (slot: Slot, key: Uint8Array): number => hashOf(slot, key) & (BUCKETS - 1);

interface LookupCounts {
  keyHits: number;
  keyMisses: number;
}

/**
 * Tells when a key last changed, as a version. An existing key has its row's version for that. A deleted key has no row,
 * so this class records the versions of deletions in a hash table. The answer may be too recent, but never too old.
 *
 * The table is not replicated, and exists only once a read has asked for it.
 */
export class ShardKeyHistory implements KeyHistory {
  readonly #keyspace: Pick<Keyspace, "metadata">;
  readonly #applied: AppliedState;
  readonly #databases: Databases;
  readonly #counts: LookupCounts;
  readonly #ownership: Pick<SlotOwnership, "epochOf"> | undefined;
  #deletions: Float64Array | undefined;
  /** This table differs from `#deletions` in that the removal of an expired row counts with its own version. */
  #removals: Float64Array | undefined;
  /**
   * Deletions up to this version are not in the table, so any absent key is assumed to have been deleted at this version or
   * later.
   */
  #anyDeletedAt = 0;
  /**
   * The keys that WATCH has found absent and that have not been written since. It maps a key's hash to the WATCH's version.
   */
  #absent: Map<number, number> = new Map();
  #olderAbsent: Map<number, number> = new Map();

  constructor(
    keyspace: Pick<Keyspace, "metadata">,
    applied: AppliedState,
    databases: Databases,
    counts: LookupCounts,
    ownership?: Pick<SlotOwnership, "epochOf">,
  ) {
    this.#ownership = ownership;
    this.#keyspace = keyspace;
    this.#applied = applied;
    this.#databases = databases;
    this.#counts = counts;
  }

  get nextVersion(): number {
    return this.#applied.nextVersion;
  }

  lastChangeOf(slot: Slot, key: Uint8Array): number {
    if (this.#deletions === undefined) {
      this.#deletions = new Float64Array(BUCKETS);
      this.#anyDeletedAt = this.nextVersion - 1;
    }
    const row = this.#keyspace.metadata(slot, key);
    const changedAt = row?.version ?? Math.max(this.#anyDeletedAt, this.#deletions[bucketOf(slot, key)] as number);
    return Math.max(changedAt, this.#databases.lastSwapOf(databaseOf(slot)));
  }

  /** Returns a version after which no command has removed a row of the key, not even an expired one. */
  lastRemovalOf(slot: Slot, key: Uint8Array): number {
    this.#removals ??= new Float64Array(BUCKETS).fill(this.nextVersion - 1);
    const removedAt = this.#removals[bucketOf(slot, key)] as number;
    return Math.max(removedAt, this.#anyDeletedAt, this.#databases.lastSwapOf(databaseOf(slot)));
  }

  absentSince(slot: Slot, key: Uint8Array): number {
    const hash = hashOf(slot, key);
    let since = this.#absent.get(hash) ?? this.#olderAbsent.get(hash);
    if (since === undefined) {
      if (this.#absent.size >= ABSENT_KEYS_PER_MAP) [this.#olderAbsent, this.#absent] = [this.#absent, new Map()];
      since = this.nextVersion;
      this.#absent.set(hash, since);
    }
    return Math.max(since, this.#databases.lastSwapOf(databaseOf(slot)) + 1);
  }

  movesOf(slot: Slot): number {
    return (this.#ownership?.epochOf(slot) ?? 1) - 1;
  }

  /** Call this when a row is stored. */
  stored(slot: Slot, key: Uint8Array): void {
    if (this.#absent.size === 0 && this.#olderAbsent.size === 0) return;
    const hash = hashOf(slot, key);
    if (!this.#absent.delete(hash)) this.#olderAbsent.delete(hash);
  }

  forgetLookups(): void {
    this.#counts.keyHits = 0;
    this.#counts.keyMisses = 0;
  }

  /** Call this before a row is deleted. Removing an expired row changes nothing that a client can see. */
  deleting(slot: Slot, key: Uint8Array, hasExpired: boolean): void {
    if (this.#removals !== undefined) this.#removals[bucketOf(slot, key)] = this.nextVersion;
    if (this.#deletions === undefined) return;
    const changedAt = (hasExpired ? this.#keyspace.metadata(slot, key)?.version : undefined) ?? this.nextVersion;
    const bucket = bucketOf(slot, key);
    this.#deletions[bucket] = Math.max(this.#deletions[bucket] as number, changedAt);
  }

  /** Call this when keys may have vanished without `deleting`: a database was cleared, or slots have arrived. */
  recordUnknownDeletions(): void {
    this.#anyDeletedAt = this.nextVersion;
  }
}
