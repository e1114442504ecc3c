import { type DatabaseSet, type GroupId, type Slot } from "../../base/index.ts";
import { type CommandSpec, type ErrorReply, type KeyEvent, type Reply, type WriteFence } from "../commands/index.ts";
import type { ScriptEffect } from "../scripting/index.ts";
import { NO_WRITER, type SessionHeader, type WriterId } from "../state-machine/index.ts";
import { AbsentKeyBudget } from "./absent-key-budget.ts";

/** One command, script or transaction of a batch. */
export interface BatchRequest {
  readonly spec: CommandSpec;
  readonly slot: Slot;
  readonly args: readonly Uint8Array[];
  /**
   * A number below 2^32 that seeds the request's random choices. If the request chose differently each time it ran, it
   * would keep needing pages that have not been fetched.
   */
  readonly seed: number;
  /** Set if the client has sent the request in a session of its own. The shard of `slot` stores that session. */
  readonly clientSessionHeader: SessionHeader | undefined;
  /** Set if the client does not want invalidations for its own writes (CLIENT TRACKING NOLOOP). */
  readonly writer?: WriterId | undefined;
  /** Set if the request may be escalated to its connection: see `EscalatedPipelines`. */
  readonly pipelineId?: number | undefined;
  /** If this is set, the request does not run and gets this reply. */
  readonly fixedReply: Reply | undefined;
  /** The counts that an earlier attempt at this request has left for it (see `BatchSubscribers.confirm`). */
  subscriberCounts?: Map<string, number> | undefined;
}

export interface RequestResult {
  readonly reply: Reply;
  /** What scripts have published and logged. These effects must wait until the batch has committed. */
  readonly effects: readonly ScriptEffect[];
  readonly events?: readonly KeyEvent[] | undefined;
  /** The share of its reads in `keyspace_hits` and `keyspace_misses`. */
  readonly keyHits?: number;
  readonly keyMisses?: number;
  /** The shards in which the request has changed keys, if it has run a command that may add data. */
  readonly growingShards: readonly GroupId[];
  /**
   * The earliest expiry time of the keys and hash fields that the request has seen. The result is stale from then on.
   */
  readonly validUntilMs: number;
  /** Whether the result depends on a key or hash field that has expired by the batch's time. */
  readonly hasSeenExpiry?: boolean;
  /** False for a transient error, which the client's session must not store because the client will retry. */
  readonly isFinal: boolean;
}

/** What the coordinator knows about the shards that own slots. */
export interface Shards {
  /** The shards that own slots. */
  readonly all: readonly GroupId[];
  /** The databases in which expiry is suspended. */
  readonly suspended: DatabaseSet;
  readonly fence?: WriteFence | undefined;
  /** Returns the slot's owner. If the owner is unknown, it returns META_GROUP, which always counts as down. */
  shardOf(slot: Slot): GroupId;
  /** Whether the shard has stopped answering. Requests that need it fail, so that the other requests can run. */
  isDown(group: GroupId): boolean;
  /** Returns the error for a shard that is down although it answers: it has stopped at a failed command, or its time is wrong. */
  downErrorOf?(group: GroupId): ErrorReply | undefined;
  /** Returns the shard's error if it has recently reported a nearly full disk. */
  diskFullError(group: GroupId): ErrorReply | undefined;
  /** Returns the seeds with which the slot's collections hash their elements. */
  seedsOf(slot: Slot): readonly [number, number];
}

/** The state of the request that is currently running. All parts of a batch share one instance. */
export class RunningRequest {
  /** The request's position in the batch. */
  index = 0;
  /** The shard of the request's first key. */
  homeShard: GroupId = 0 as GroupId;
  /** The version of the rows that the request writes. */
  version = 0;
  /**
   * The request's `writer`. It becomes NO_WRITER if the request sees an expired key or hash field, because the
   * request's own client needs the invalidation for that.
   */
  writer: WriterId = NO_WRITER;
  /** If true, a key that is not cached is guessed not to exist. Otherwise looking it up is a cache miss. */
  mayGuess = true;
  /** If true, looking up a cached row is a cache miss, unless its shard has confirmed it in this attempt. */
  needsConfirmedRows = false;
  /** Whether the request has needed something that must be fetched first. It then has to run again. */
  hasMissed = false;
  /**
   * Whether the pass has used a row that its shard has not confirmed, or an earlier request of the pass has had a miss.
   * Requests see each other's writes, so the rest of the pass may then see wrong data even in confirmed rows.
   */
  isPassSpeculative = false;
  /** Whether the request has a command with the flag `denyoom`, or a script that has called one. */
  addsData = false;
  /** Set if the request has needed a shard that is down. */
  downShard: GroupId | undefined;
  validUntilMs: number = Number.MAX_SAFE_INTEGER;
  hasSeenExpiry = false;
  readonly writtenShards: Set<GroupId> = new Set();
  readonly absentKeys: AbsentKeyBudget;
  /** Whether a script has exhausted `absentKeys`, and the shards have confirmed that those keys do not exist. */
  hasTooManyAbsentKeys = false;

  constructor(absentKeysMax: number | undefined) {
    this.absentKeys = new AbsentKeyBudget(absentKeysMax);
  }

  begin(index: number, homeShard: GroupId, version: number): void {
    this.index = index;
    this.homeShard = homeShard;
    this.version = version;
    this.hasMissed = false;
    this.hasTooManyAbsentKeys = false;
    this.downShard = undefined;
    this.validUntilMs = Number.MAX_SAFE_INTEGER;
    this.hasSeenExpiry = false;
    this.writtenShards.clear();
  }
}
