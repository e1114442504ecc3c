import { KIB, SESSION_REPLY_BYTES_MAX } from "../../../base/index.ts";
import { LOGGED_READ_REPLY_BYTES_MAX } from "../../../execution/commands/index.ts";
import { NOT_A_SCRIPT } from "../../dispatch/index.ts";
import type { InFlightRequest } from "./in-flight-request.ts";

/**
 * An escalation costs a few round trips and a second copy of the pipeline. That is little beside the waits of this many
 * ordinary reads, and a single large value does not slow a busy connection for long.
 */
export const ORDINARY_READS = 64;
/**
 * The expected replies to one connection's logged reads in flight may have this size. A node's session stores them,
 * and when it is full, the node has to send the writes of all its clients again.
 */
export const LOGGED_REPLY_BYTES_MAX: number = SESSION_REPLY_BYTES_MAX / 4;
/** Replies up to this size are not remembered, because a session's window cannot hold enough of them to fill it. */
export const SMALL_REPLY_BYTES: number = 1 * KIB;
/** With each smaller reply, the expected size falls to this share. */
const DECAY = 7 / 8;
/** A connection remembers this many commands and scripts. */
const KINDS_MAX = 64;

interface Cost {
  /** The number of times that the command is still sent as an ordinary read. */
  ordinaryReads: number;
  replyBytes: number;
}

const kindOf = ({ clientSpec, scriptId }: InFlightRequest): number =>
  scriptId === NOT_A_SCRIPT ? clientSpec.opcode : scriptId;

/** What one connection's commands and scripts have recently cost as reads, unless that was little. */
export class ReadCosts {
  /** Oldest first. */
  readonly #costs: Map<number, Cost> = new Map();

  isOverLimits(request: InFlightRequest): boolean {
    return (this.#costs.get(kindOf(request))?.ordinaryReads ?? 0) > 0;
  }

  expectedReplyBytes(request: InFlightRequest): number {
    return this.#costs.get(kindOf(request))?.replyBytes ?? 0;
  }

  onOverLimits(request: InFlightRequest): void {
    this.#costOf(request).ordinaryReads = ORDINARY_READS;
  }

  onReply(request: InFlightRequest, bytes: number): void {
    if (bytes <= SMALL_REPLY_BYTES && !this.#costs.has(kindOf(request))) return;
    const cost = this.#costOf(request);
    cost.replyBytes = Math.max(bytes, Math.floor(Math.min(cost.replyBytes, LOGGED_READ_REPLY_BYTES_MAX) * DECAY));
    cost.ordinaryReads = bytes > LOGGED_READ_REPLY_BYTES_MAX ? ORDINARY_READS : Math.max(0, cost.ordinaryReads - 1);
    if (cost.ordinaryReads === 0 && cost.replyBytes <= SMALL_REPLY_BYTES) this.#costs.delete(kindOf(request));
  }

  #costOf(request: InFlightRequest): Cost {
    let cost = this.#costs.get(kindOf(request));
    if (cost !== undefined) return cost;
    if (this.#costs.size >= KINDS_MAX) this.#costs.delete(this.#costs.keys().next().value as number);
    cost = { ordinaryReads: 0, replyBytes: 0 };
    this.#costs.set(kindOf(request), cost);
    return cost;
  }
}
