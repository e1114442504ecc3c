import { KIB, REQUEST_MS_MAX } from "../../base/index.ts";
import type { Network } from "../../env/index.ts";
import { PROBE_MS, ROUND_TRIP_MS } from "../timing.ts";
import { type Address, errorKindOf, type Frame, isError } from "../wire/index.ts";
import type { Session, SessionPool } from "./session-pool.ts";
import { SideRequest } from "./side-request.ts";

/** A few hundred replies of this size fill a shard's room, so they are acknowledged at once. */
const LARGE_REPLY_BYTES = 256 * KIB;
/** A smaller reply waits for this long, because the session's next write acknowledges it for free. */
const WAIT_MS = 1_000;

const isDue = ({ replyBytes, returnedMs }: Session, nowMs: number): boolean =>
  nowMs - returnedMs >= (replyBytes >= LARGE_REPLY_BYTES ? ROUND_TRIP_MS : WAIT_MS);

/** After an error of the session itself, the shard no longer has the reply either. */
const isConfirmation = (reply: Frame | undefined): boolean =>
  reply !== undefined && (!isError(reply) || errorKindOf(reply)?.startsWith("SESSION") === true);

interface Attempt {
  readonly request: SideRequest;
  /** The time from the end of the request until the shard gets another one. */
  waitMs: number;
}

/**
 * Acknowledges the large replies of idle sessions, for whose room other writes may be waiting. It uses up a session's next
 * number with a write that changes nothing. That may arrive at any time, so the session stays available meanwhile.
 */
export class Acknowledgements {
  readonly #network: Pick<Network, "dial">;
  /** Each shard has a request of its own, because one without a leader would hold up the others. */
  readonly #byShard: Map<number, Attempt> = new Map();

  constructor(network: Pick<Network, "dial">) {
    this.#network = network;
  }

  tick(elapsedMs: number): void {
    for (const [shard, attempt] of this.#byShard) {
      attempt.request.tick(elapsedMs);
      if (!attempt.request.isDone) continue;
      attempt.waitMs -= elapsedMs;
      if (attempt.waitMs <= 0) this.#byShard.delete(shard);
    }
  }

  /** `login` is the AUTH command of a user who may write. */
  sendDue(pool: SessionPool, node: Address, login: Uint8Array | undefined, nowMs: number): void {
    if (pool.idleWithReplies.size === 0) return;
    const due = [...pool.idleWithReplies].filter((session) => isDue(session, nowMs));
    for (const { shard } of due) {
      if (this.#byShard.has(shard)) continue;
      const sessions = due.filter((session) => session.shard === shard);
      this.#byShard.set(shard, this.#send(sessions, node, login));
    }
  }

  /** Gives up the requests in flight, whose replies are then acknowledged again. */
  close(): void {
    for (const { request } of this.#byShard.values()) request.close();
  }

  #send(sessions: readonly Session[], node: Address, login: Uint8Array | undefined): Attempt {
    const opening = login === undefined ? [] : [login];
    const commands = [...opening, ...sessions.map((session) => session.pool.commandToAcknowledge(session))];
    const numbers = sessions.map(({ sequence }) => sequence);
    const request = new SideRequest(this.#network, node, commands, REQUEST_MS_MAX, (replies) => {
      for (const [at, session] of sessions.entries()) {
        if (!isConfirmation(replies[opening.length + at])) attempt.waitMs = PROBE_MS;
        else if (session.sequence === numbers[at]) session.pool.onReply(session, 0);
      }
    });
    const attempt: Attempt = { request, waitMs: 0 };
    return attempt;
  }
}
