import type { ClusterIdentity, DatabaseReset, KeyWrites, MirrorPoint, RoundLimits } from "../../core/archive/index.ts";
import type { Slot } from "../../core/base/index.ts";
import type { IndexEntry, PageLoader, StoredKey } from "../data/index.ts";

/** A state of the source that has only whole transactions. It is plain JSON, for the checkpoint. */
export interface MirrorPosition extends MirrorPoint {
  readonly timeline: number;
  /** The last segment that has been read. Its random id tells this archive from any other. */
  readonly segment: { readonly number: number; readonly id: string };
  readonly cluster: ClusterIdentity;
  /** The ids of the bases from which the state's values have come, as long as the archive has them. */
  readonly bases: readonly string[];
  /** Why the values may be those of a wrong replica, as a clause that follows "because". Only a new load removes it. */
  readonly doubt?: string | undefined;
  /** If the source is itself a standby: the time of its data, whether it is in the middle of a load, and its own doubt. */
  readonly upstream?:
    | { readonly timeMs: number; readonly isPartial: boolean; readonly doubt?: string | undefined }
    | undefined;
}

/** A restorable time of a timeline. */
export interface MirrorTime {
  readonly timeline: number;
  readonly timeMs: number;
}

export interface MirrorKey {
  /** The number that clients use. */
  readonly database: number;
  /** The plain hash slot. */
  readonly slot: Slot;
  readonly key: Uint8Array;
}

/** All shards at one position. It includes expired keys and fields until the source has deleted them. */
export interface MirrorState {
  /** Costs one read of the engine. */
  row(key: MirrorKey): Promise<StoredKey | undefined>;
  pages(database: number): PageLoader;
  readonly scripts: readonly Uint8Array[];
  readonly functions: readonly Uint8Array[];
  readonly indexes: readonly IndexEntry[];
  /** The source is itself a standby. */
  readonly isStandby: boolean;
}

export interface ChangedKey extends MirrorKey {
  /** The key's row after the round, or undefined if it does not exist. It may equal the old row. */
  readonly row: StoredKey | undefined;
  /**
   * Returns the pages of a value in the key's slot that the round has written or deleted. All other pages are the same
   * in both states, but may have left the value's tree. Without this function, the key must be sent whole.
   */
  readonly changedPages: ((valueId: number) => ReadonlySet<number>) | undefined;
}

export interface FedKey extends MirrorKey {
  readonly row: StoredKey | undefined;
  /** Undefined for a key that is only listed. */
  readonly writes?: KeyWrites;
}

/** See `RoundFeed`. The parts have a bounded size. */
export interface MirrorFeed {
  readonly resets: readonly DatabaseReset[];
  written(wants: (name: MirrorKey) => boolean): AsyncIterable<readonly FedKey[]>;
  kept(database: number): AsyncIterable<readonly FedKey[]>;
}

/** The net changes between two positions. A target applies `swaps`, `cleared` and `keys`, in this order. */
export interface MirrorRound {
  readonly position: MirrorPosition;
  /** False if only the position has changed. */
  readonly hasChanges: boolean;
  readonly swaps: readonly (readonly [number, number])[];
  readonly cleared: readonly number[];
  /**
   * Yields each changed key once, in parts of bounded size, and may be called again. After a flush or swap of only some
   * shards, it yields all their keys, whatever the round's limits.
   */
  keys(): AsyncIterable<readonly ChangedKey[]>;
  /** The previous state, with `swaps` and `cleared` applied. */
  readonly before: MirrorState;
  readonly after: MirrorState;
  readonly feed: MirrorFeed;
  readonly hasNewScripts: boolean;
  readonly hasNewFunctions: boolean;
  readonly hasNewIndexes: boolean;
}

/** One call may run at a time. A round and a state are valid until the next call of `next`. */
export interface ArchiveMirror {
  readonly position: MirrorPosition;
  readonly state: MirrorState;
  /** Yields all keys at `position`, also expired ones, ordered by database, slot and name. */
  keys(): AsyncIterable<readonly ChangedKey[]>;
  /**
   * Returns undefined if the archive has nothing more at present. After an error of the object store, the call may be
   * repeated. `SHERD_NOT_RESTORABLE` means that the archive does not continue from `position`, which is still valid.
   *
   * A round has no write after `toMs`, except those that a shard has logged before its part of an earlier cross-shard
   * batch. The mirror has arrived once `position.timeMs` is at least `toMs`. That time can be later if nothing follows.
   */
  next(limits?: RoundLimits, toMs?: number): Promise<MirrorRound | undefined>;
  close(): Promise<void>;
}
