import type { GroupId, Slot } from "../../base/index.ts";
import { type CommandSpec, type ErrorReply, type KeyEvent, type Reply } from "../commands/index.ts";
import type { ScriptEffect } from "../scripting/index.ts";
import { NO_WRITER, type SessionHeader, type WriterId } from "../state-machine/index.ts";

/** One command, script or transaction of a batch. */
export interface BatchRequest {
  readonly spec: CommandSpec;
  readonly slot: Slot;
  readonly args: readonly Uint8Array[];
  /**
   * A number below 2^32 that seeds the request's random choices. Every run must make the same ones, or it would need
   * other pages.
   */
  readonly seed: number;
  /** The client's own session, which the shard of `slot` keeps. */
  readonly clientSessionHeader: SessionHeader | undefined;
  readonly writer?: WriterId | undefined;
  /** If this is set, the request does not run and gets this reply. */
  readonly fixedReply: Reply | undefined;
}

export interface RequestResult {
  readonly reply: Reply;
  /** The messages and log lines of scripts, which must wait until the batch has committed. */
  readonly effects: readonly ScriptEffect[];
  readonly events?: readonly KeyEvent[] | undefined;
  /** The shards in which the request has changed keys. */
  readonly writtenShards: readonly GroupId[];
  /** The earliest expiry of a key or field that the request has seen alive. */
  readonly validUntilMs: number;
  /** False for a reply that is not final, so that the client's session must not keep it. */
  readonly isFinal: boolean;
}

/** What the coordinator knows about the shards that own slots. */
export interface Shards {
  readonly all: readonly GroupId[];
  /** Returns META_GROUP, which counts as down, if the owner is unknown. */
  shardOf(slot: Slot): GroupId;
  /** The shard does not answer. Requests that need it fail, so that the others can go on. */
  isDown(group: GroupId): boolean;
  /** The shard's refusal, if its disk was nearly full a moment ago. */
  diskFullError(group: GroupId): ErrorReply | undefined;
  seedsOf(slot: Slot): readonly [number, number];
}

/** The state of the request that is running, which all parts of a batch share. */
export class RunningRequest {
  index = 0;
  /** The shard of the request's first key. */
  homeShard: GroupId = 0 as GroupId;
  /** The version of the rows that it writes. */
  version = 0;
  /** It becomes NO_WRITER when the request sees an expired key or field, of which its own client must be told too. */
  writer: WriterId = NO_WRITER;
  /** Unknown keys are assumed not to exist. Otherwise they count as not in memory. */
  mayGuess = true;
  /** The request has needed something that must be fetched first, so this run does not count. */
  hasMissed = false;
  downShard: GroupId | undefined;
  validUntilMs: number = Number.MAX_SAFE_INTEGER;
  readonly writtenShards: Set<GroupId> = new Set();

  begin(index: number, homeShard: GroupId, version: number): void {
    this.index = index;
    this.homeShard = homeShard;
    this.version = version;
    this.hasMissed = false;
    this.downShard = undefined;
    this.validUntilMs = Number.MAX_SAFE_INTEGER;
    this.writtenShards.clear();
  }
}
