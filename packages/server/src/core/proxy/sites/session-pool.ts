import type { Slot } from "../../base/index.ts";
import type { Topology } from "../../execution/commands/index.ts";

/** An idle session is closed after this time, together with the reply that it still stores. */
const IDLE_MS_MAX = 60_000;
/** A shard that gets new slots trusts only sessions of the last 15 minutes for them, so older ones are replaced. */
const AGE_MS_MAX = 10 * 60_000;
/** A session that cannot be closed expires after 30 minutes, so more than these need not be remembered. */
const RETIRED_MAX = 10_000;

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
}

/**
 * The idle sessions of one site, by shard. A session belongs to no user, and no client ever sees its numbers, so all
 * clients share the pool. An outdated map is safe: the wrong shard replies SESSIONUNKNOWN.
 */
export class SessionPool {
  /** The number of sessions that are idle or lent. */
  size = 0;
  #slots: Topology["slots"] = [];
  /** Each list has the most recently returned session last. */
  readonly #idle: Map<number, Session[]> = new Map();
  #retired: Session[] = [];

  get hasRetired(): boolean {
    return this.#retired.length > 0;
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

  borrow(slot: Slot): Session | undefined {
    return this.#idle.get(this.shardOf(slot))?.pop();
  }

  /** Records a session that the caller has opened. It counts as borrowed. */
  add(id: string, base: number, slot: Slot, nowMs: number): Session {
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
    };
  }

  /** The caller must be sure that no attempt with the session's last number can still take effect. */
  giveBack(session: Session, nowMs: number): void {
    if (nowMs - session.openedMs > AGE_MS_MAX) return this.retire(session);
    session.returnedMs = nowMs;
    const idle = this.#idle.get(session.shard);
    if (idle === undefined) this.#idle.set(session.shard, [session]);
    else idle.push(session);
  }

  /** Gives up a borrowed session. Closing it stops the attempts that are still on their way. */
  retire(session: Session): void {
    this.size -= 1;
    if (this.#retired.length < RETIRED_MAX) this.#retired.push(session);
  }

  /** Retires the sessions that have been idle for too long. An infinite time retires all idle ones. */
  expire(nowMs: number): void {
    for (const [shard, idle] of this.#idle) {
      const firstKept = idle.findIndex(({ returnedMs }) => nowMs - returnedMs < IDLE_MS_MAX);
      for (const session of idle.splice(0, firstKept < 0 ? idle.length : firstKept)) this.retire(session);
      if (idle.length === 0) this.#idle.delete(shard);
    }
  }

  /** Returns the arguments of SHERD.CLOSESLOT for each retired session, and forgets them. */
  takeRetired(): string[][] {
    const retired = this.#retired;
    this.#retired = [];
    // The session's own slot may have moved, but the session stays in the shard that opened it.
    const slotOf = ({ shard, slot }: Session): number => this.#slots.find((range) => range[2] === shard)?.[0] ?? slot;
    return retired.map((session) => [`${slotOf(session)}`, session.id, `${session.base}`]);
  }
}
