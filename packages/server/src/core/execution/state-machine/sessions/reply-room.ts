import { coverageProbe, KIB, MIB } from "../../../base/index.ts";
import { type ErrorReply, errorReply } from "../../commands/index.ts";
import { shareOfBytes } from "../limits/memory-share.ts";
import type { ClientSessions } from "./client-sessions.ts";
import type { KeptReplies } from "./kept-replies.ts";
import { SESSION_ERROR } from "./node-sessions.ts";

/** A session never stores this error, so the write can be repeated with its sequence number. */
export const NO_ROOM_FOR_REPLY: ErrorReply = errorReply(
  SESSION_ERROR.full,
  "the shard has no room to store this write's reply until other replies are acknowledged; nothing was done",
);

/** These limits decide how entries are applied, so they must be the same on all replicas and can never change. */
export interface ReplyRoomLimits {
  /** The room is full for clients' sessions when their replies and all kept ones take this much. */
  readonly clientBytes: number;
  /** It is full for nodes' sessions when the kept replies take this much, or the write's memory share of it. Those sessions limit their other replies. */
  readonly nodeBytes: number;
  /** A reply of this size needs no room. The errors that replace a reply must not be larger. */
  readonly smallBytes: number;
  /** A reply whose caller has been silent for this long is dropped when its room is needed. */
  readonly abandonedMs: number;
}

export const REPLY_ROOM_LIMITS: ReplyRoomLimits = {
  clientBytes: 64 * MIB,
  nodeBytes: 256 * MIB,
  smallBytes: 1 * KIB,
  // This is twice as long as a proxy repeats a write.
  abandonedMs: 120_000,
};

/**
 * Decides how large the reply of a numbered write may be. A reply that has been produced is always stored, because it
 * may be the only copy of a popped element. So while the room is full, a write whose reply needs room must not run.
 *
 * A method that returns undefined allows any size. It must be called after the session has accepted the write. A
 * second call for the same write, as after a cache miss, changes nothing further.
 */
export class ReplyRoom {
  readonly #clients: ClientSessions;
  readonly #kept: KeptReplies;
  readonly #limits: ReplyRoomLimits;

  constructor(clients: ClientSessions, kept: KeptReplies, limits: ReplyRoomLimits) {
    this.#clients = clients;
    this.#kept = kept;
    this.#limits = limits;
  }

  get usedBytes(): number {
    return this.#clients.roomBytes + this.#kept.bytes;
  }

  /**
   * `usedBefore` is `usedBytes` from before the write's acknowledgement. The result is 0 if that has just made room in a
   * full shard. A second call does not see this, so the caller must decide without a lookup what to do with such a write.
   */
  limitForClient(session: number, sequence: number, usedBefore: number, logTimeMs: number): number | undefined {
    const { clientBytes, smallBytes, abandonedMs } = this.#limits;
    if (usedBefore < clientBytes) return undefined;
    coverageProbe("session: room for replies is full");
    const hasMadeRoom = this.usedBytes < usedBefore;
    if (this.usedBytes >= clientBytes) {
      this.#clients.dropAbandonedReplies(abandonedMs);
      this.#kept.expire(logTimeMs, abandonedMs);
    }
    // The client cannot acknowledge its later replies before it has this one, so they must not keep the write waiting.
    const holdsRoom = this.#clients.holdsRoom(session) || this.#kept.hasReplyOf(session);
    if (holdsRoom && this.#clients.isOldest(session, sequence)) return undefined;
    // If callers could take back at once the room that they free, those that wait for room would starve.
    if (hasMadeRoom) return 0;
    return this.usedBytes >= clientBytes ? smallBytes : undefined;
  }

  /** `largeBytes` is the size above which a reply is kept outside its session. */
  limitForNode(largeBytes: number, logTimeMs: number, memoryShare: number): number | undefined {
    const { abandonedMs } = this.#limits;
    const nodeBytes = shareOfBytes(this.#limits.nodeBytes, memoryShare);
    if (this.#kept.bytes >= nodeBytes) this.#kept.expire(logTimeMs, abandonedMs);
    return this.#kept.bytes >= nodeBytes ? largeBytes : undefined;
  }
}
