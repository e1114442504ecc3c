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

/**
 * Acknowledges the large replies of idle sessions, for whose room other writes may be waiting. It uses up a session's next
 * number with a write that changes nothing. That may arrive at any time, so the session stays available meanwhile.
 */
export class Acknowledgements {
  readonly #network: Pick<Network, "dial">;
  #request: SideRequest | undefined;
  #waitMs = 0;

  constructor(network: Pick<Network, "dial">) {
    this.#network = network;
  }

  tick(elapsedMs: number): void {
    this.#request?.tick(elapsedMs);
    this.#waitMs = Math.max(0, this.#waitMs - elapsedMs);
  }

  /** `login` is the AUTH command of a user who may write. */
  sendDue(pool: SessionPool, node: Address, login: Uint8Array | undefined, nowMs: number): void {
    if (pool.idleWithReplies.size === 0 || this.#request?.isDone === false || this.#waitMs > 0) return;
    const due = [...pool.idleWithReplies].filter((session) => isDue(session, nowMs));
    if (due.length === 0) return;
    const opening = login === undefined ? [] : [login];
    const commands = due.map((session) => pool.commandToAcknowledge(session));
    const numbers = due.map(({ sequence }) => sequence);
    this.#request = new SideRequest(this.#network, node, [...opening, ...commands], REQUEST_MS_MAX, (replies) => {
      for (const [at, session] of due.entries()) {
        if (!isConfirmation(replies[opening.length + at])) this.#waitMs = PROBE_MS;
        else if (session.sequence === numbers[at]) pool.onReply(session, 0);
      }
    });
  }

  /** Gives up the request in flight, whose replies are then acknowledged again. */
  close(): void {
    this.#request?.close();
  }
}
