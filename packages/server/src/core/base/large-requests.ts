import { ONE_ENTRY_COMMAND_BYTES_MAX } from "./limits.ts";
import { MIB } from "./units.ts";

/**
 * A large request is one that does not fit into one log entry or one message between nodes, and therefore travels in
 * parts. These limits do not affect how entries are applied, so the simulator may lower them on each node.
 */
export interface LargeRequestLimits {
  /** A request is large if its arguments have more bytes than this, counting four bytes for each length. */
  readonly wholeBytesMax: number;
  /** The size of a part. Other requests and Raft's heartbeats pass between two parts. */
  readonly partBytes: number;
  /**
   * This time is added to each timeout of a large request, to cover its transfer and that of earlier large requests.
   */
  readonly extraMs: number;
}

export const LARGE_REQUEST_LIMITS: LargeRequestLimits = {
  wholeBytesMax: ONE_ENTRY_COMMAND_BYTES_MAX,
  partBytes: 1 * MIB,
  extraMs: 60_000,
};

/** A request with more arguments than this is also large, because an entry stores their number in 16 bits. */
const UNSPLIT_ARGUMENTS_MAX = 32_768;

/** The maximum size of a command or a message that is assembled from parts. Internal commands may reach it. */
export const ASSEMBLED_BYTES_MAX: number = 320 * MIB;

/** The size of the arguments in an entry or a message, where each has a length of four bytes. */
export function encodedBytesOf(args: readonly Uint8Array[]): number {
  let bytes = 4 * args.length;
  for (let at = 0; at < args.length; at += 1) bytes += (args[at] as Uint8Array).length;
  return bytes;
}

export const isLargeRequest = (args: readonly Uint8Array[], { wholeBytesMax }: LargeRequestLimits): boolean =>
  args.length > UNSPLIT_ARGUMENTS_MAX || encodedBytesOf(args) > wholeBytesMax;

/**
 * Orders large writes that are handled one at a time. The oldest and the smallest take turns, so the smallest does not
 * wait for the whole queue, and none starves.
 */
export class LargeWriteTurns {
  #isTurnOfSmallest = false;

  /** Moves the write whose turn it is to the front. The others keep their order. `waiting` must not be empty. */
  advance<Write>(waiting: Write[], bytesOf: (write: Write) => number): void {
    if (this.#isTurnOfSmallest) {
      const smallest = waiting.reduce((one, other) => (bytesOf(other) < bytesOf(one) ? other : one));
      waiting.unshift(...waiting.splice(waiting.indexOf(smallest), 1));
    }
    this.#isTurnOfSmallest = !this.#isTurnOfSmallest;
  }
}

/**
 * Estimates the work of decoding, validating or encoding a request of this size, for `WorkMeter`. A request may consist
 * of very short arguments, each of which costs far more than its bytes.
 */
export const handlingWorkOf = (requestBytes: number): number => 32 * requestBytes;

/** Estimates the work of one step of two-phase commit on this many keys, for `WorkMeter`. */
export const twoPhaseCommitWorkOf = (keys: number): number => 4_096 * keys;
