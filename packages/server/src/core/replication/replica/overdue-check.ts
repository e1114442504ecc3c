import { isLargeRequest, type LargeRequestLimits } from "../../base/index.ts";
import { isClientCommand, Opcode } from "../../execution/state-machine/index.ts";
import type { PendingRequest, Request } from "./types.ts";

/**
 * The internal commands that a client waits for. Background work is left out, and so is the long poll of a blocking
 * command (`keyWait`), which waits on purpose.
 */
const AWAITED_OPCODES: ReadonlySet<number> = new Set([
  Opcode.sessionOpen,
  Opcode.time,
  Opcode.clearKeys,
  Opcode.keyScan,
  Opcode.keyView,
  Opcode.shardKeys,
  Opcode.slotKeys,
  Opcode.randomKey,
  Opcode.fetch,
  Opcode.validate,
  Opcode.lock,
  Opcode.prepare,
  Opcode.prepareDenyOom,
  Opcode.decide,
]);

const isAwaited = ({ spec: { opcode } }: Request): boolean => isClientCommand(opcode) || AWAITED_OPCODES.has(opcode);

/** Decides, for one pass over a node's queues, which requests have kept a client waiting for too long. */
export class OverdueCheck {
  readonly #arrivedBeforeMs: number;
  readonly #largeRequests: LargeRequestLimits;

  constructor(arrivedBeforeMs: number, largeRequests: LargeRequestLimits) {
    this.#arrivedBeforeMs = arrivedBeforeMs;
    this.#largeRequests = largeRequests;
  }

  /** A large request is normally slow, so it may also use half of the time that is added to its timeout. */
  matches({ request, args, arrivedMs }: PendingRequest): boolean {
    if (arrivedMs > this.#arrivedBeforeMs || !isAwaited(request)) return false;
    const limits = this.#largeRequests;
    return arrivedMs + limits.extraMs / 2 <= this.#arrivedBeforeMs || !isLargeRequest(args, limits);
  }

  matchesAny(items: Iterable<PendingRequest>): boolean {
    for (const item of items) if (this.matches(item)) return true;
    return false;
  }

  /** The writes of one entry share their arrival time. */
  matchesEntry(arrivedMs: number, requests: readonly Request[]): boolean {
    return arrivedMs <= this.#arrivedBeforeMs && requests.some(isAwaited);
  }
}
