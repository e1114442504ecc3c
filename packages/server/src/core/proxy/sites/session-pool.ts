import { encodeCommand } from "@sherd/client/protocol";
import { assert, KIB, SESSION_IDLE_MS, type Slot } from "../../base/index.ts";
import type { Topology } from "../../execution/commands/index.ts";
import { sessionIdOfBase } from "../../execution/state-machine/index.ts";
import { IDLE_MS } from "../timing.ts";

/** A shard that gets new slots trusts only sessions younger than half of SESSION_IDLE_MS for them, so older ones are replaced. */
const AGE_MS_MAX = SESSION_IDLE_MS / 3;
/** A session that cannot be closed expires by itself, so more than these need not be remembered. */
const RETIRED_MAX = 10_000;
/** A reply of this size may stay stored until its idle session is closed. It takes thousands to fill a shard's room. */
const SMALL_REPLY_BYTES_MAX = 16 * KIB;

export interface Session {
  readonly pool: SessionPool;
  readonly id: string;
  readonly base: number;
  /** The slot for which the session was opened. */
  readonly slot: Slot;
  /** Its key in the pool. */
  readonly shard: number;
  readonly openedMs: number;
  /** The last sequence number that was used. */
  sequence: number;
  returnedMs: number;
  /** The size of the reply that the shard stores for that number. */
  replyBytes: number;
  /**
   * An attempt without a reply may still arrive. The session must then expire instead of being closed. Closing would erase
   * the record of its numbers, and a move of slots could bring back an older copy, in which the attempt would run.
   */
  hasStrayAttempt: boolean;
  /** Who may use the session: its pool while it is idle, and nobody once it is retired. */
  owner: object | undefined;
}

const closeCommand = (slot: number, id: string | number, base: number): Uint8Array =>
  encodeCommand(["SHERD.CLOSESLOT", `${slot}`, `${id}`, `${base}`]);

/**
 * The idle sessions of one site, by shard. A session belongs to no user, and no client ever sees its numbers, so all
 * clients share the pool. An outdated map is safe: the wrong shard replies SESSIONUNKNOWN.
 */
export class SessionPool {
  /** The number of sessions that are idle or lent. */
  size = 0;
  /** The size of the replies that the shards store for those sessions. */
  replyBytes = 0;
  /** The idle and retired sessions whose stored replies should be acknowledged. */
  readonly idleWithReplies: Set<Session> = new Set();
  #slots: Topology["slots"] = [];
  /** Each list has the most recently returned session last. */
  readonly #idle: Map<number, Session[]> = new Map();
  readonly #retired: Session[] = [];

  get hasRetired(): boolean {
    return this.#retired.length > 0;
  }

  get slots(): Topology["slots"] {
    return this.#slots;
  }

  setSlots(slots: Topology["slots"]): void {
    this.#slots = slots;
  }

  /** Until the map is known, each slot counts as a shard of its own, with a negative number. */
  shardOf(slot: Slot): number {
    const slots = this.#slots;
    let [low, high] = [0, slots.length - 1];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((slots[middle]?.[1] as number) < slot) low = middle + 1;
      else high = middle;
    }
    return slots[low]?.[2] ?? -1 - slot;
  }

  get hasSeveralShards(): boolean {
    return this.#slots.length > 1;
  }

  borrow(slot: Slot, owner: object): Session | undefined {
    const session = this.#idle.get(this.shardOf(slot))?.pop();
    if (session !== undefined) this.handOver(session, this, owner);
    return session;
  }

  handOver(session: Session, from: object, to: object | undefined): void {
    assert(session.pool === this && session.owner === from, "only its owner hands a session over");
    session.owner = to;
    if (session.replyBytes <= SMALL_REPLY_BYTES_MAX) return;
    if (to === this || to === undefined) this.idleWithReplies.add(session);
    else this.idleWithReplies.delete(session);
  }

  /** Records a session that the caller has opened. It counts as borrowed. */
  add(id: string, base: number, slot: Slot, owner: object, nowMs: number): Session {
    this.size += 1;
    return {
      pool: this,
      id,
      base,
      slot,
      shard: this.shardOf(slot),
      openedMs: nowMs,
      sequence: base,
      returnedMs: nowMs,
      replyBytes: 0,
      hasStrayAttempt: false,
      owner,
    };
  }

  onReply(session: Session, bytes: number): void {
    if (session.replyBytes > SMALL_REPLY_BYTES_MAX) this.idleWithReplies.delete(session);
    this.replyBytes += bytes - session.replyBytes;
    session.replyBytes = bytes;
  }

  /** The caller must be sure that no attempt with the session's last number can still take effect. */
  giveBack(session: Session, owner: object, nowMs: number): void {
    session.returnedMs = nowMs;
    if (nowMs - session.openedMs > AGE_MS_MAX) return this.retire(session, owner);
    this.handOver(session, owner, this);
    const idle = this.#idle.get(session.shard);
    if (idle === undefined) this.#idle.set(session.shard, [session]);
    else idle.push(session);
  }

  /** Gives up a session, which is closed later or expires. */
  retire(session: Session, owner: object): void {
    this.handOver(session, owner, undefined);
    this.size -= 1;
    if (!this.idleWithReplies.has(session)) this.onReply(session, 0);
    if (!session.hasStrayAttempt && this.#retired.length < RETIRED_MAX) this.#retired.push(session);
  }

  /** Retires the sessions that have been idle for too long, whose last replies are still stored. An infinite time retires all idle ones. */
  expire(nowMs: number): void {
    for (const [shard, idle] of this.#idle) {
      const firstKept = idle.findIndex(({ returnedMs }) => nowMs - returnedMs < IDLE_MS);
      for (const session of idle.splice(0, firstKept < 0 ? idle.length : firstKept)) this.retire(session, this);
      if (idle.length === 0) this.#idle.delete(shard);
    }
    for (const session of this.idleWithReplies) if (nowMs - session.returnedMs >= IDLE_MS) this.onReply(session, 0);
  }

  /** Returns the commands that close the retired sessions, and forgets them. */
  takeRetired(): Uint8Array[] {
    return this.#retired.splice(0).map((session) => this.#commandToClose(session));
  }

  /** Returns the commands that close the session in its own shard, and any copy that has moved with `slot`. */
  commandsToCloseCopies(session: Session, slot: Slot): Uint8Array[] {
    const { id, base } = session;
    return [
      this.#commandToClose(session),
      closeCommand(slot, id, base),
      closeCommand(slot, sessionIdOfBase(base), base),
    ];
  }

  /** Takes the next number of a session in `idleWithReplies`, and returns the write that uses it up. */
  commandToAcknowledge(session: Session): Uint8Array {
    assert(this.idleWithReplies.has(session), "no request is using a session that is acknowledged");
    session.sequence += 1;
    return encodeCommand(["SHERD.CANCELSLOT", `${this.#slotOf(session)}`, session.id, `${session.sequence}`]);
  }

  #commandToClose(session: Session): Uint8Array {
    return closeCommand(this.#slotOf(session), session.id, session.base);
  }

  /** The session's own slot may have moved, but the session stays in the shard that opened it. */
  #slotOf({ shard, slot }: Session): number {
    return this.#slots.find((range) => range[2] === shard)?.[0] ?? slot;
  }
}
