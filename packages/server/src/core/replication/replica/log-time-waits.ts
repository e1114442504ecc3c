import { type Slot, slot } from "../../base/index.ts";
import type { Reply } from "../../execution/commands/index.ts";
import { TIME } from "../../execution/state-machine/index.ts";
import type { PendingRead } from "./pending-read.ts";
import type { Request } from "./types.ts";

const NO_ARGS: readonly Uint8Array[] = [];
const NO_SLOT: Slot = slot(0);

export interface Writer {
  submitWrite(request: Request, args: readonly Uint8Array[]): void;
}

/**
 * The reads that wait for log time to catch up with the leader's clock.
 *
 * Expiry times are compared with log time, which is the highest leader timestamp in any applied entry. A read may find
 * a key that has expired according to the leader's clock, but not yet according to log time. If the read reported that
 * key as gone, a later leader with a slower clock could show it again. So the leader first commits an entry, whose
 * timestamp advances log time, and then runs the read again.
 */
export class LogTimeWaits {
  readonly #writer: Writer;
  readonly #onFailed: () => void;
  /** While this list is not empty, one such entry is in flight. */
  #waiting: PendingRead[] = [];
  /** The reads whose entry has been applied. */
  #resumable: PendingRead[] = [];

  /** `onFailed` is called if the entry cannot be committed. It must take the reads with `takeAll`. */
  constructor(writer: Writer, onFailed: () => void) {
    this.#writer = writer;
    this.#onFailed = onFailed;
  }

  get size(): number {
    return this.#waiting.length + this.#resumable.length;
  }

  get hasResumable(): boolean {
    return this.#resumable.length > 0;
  }

  /** Adds a read, and proposes an entry unless one is in flight. The replica must be the leader. */
  add(pending: PendingRead): void {
    this.#waiting.push(pending);
    if (this.#waiting.length > 1) return;
    // The log operation TIME does nothing. Only the timestamp of its entry matters.
    const request: Request = {
      spec: TIME,
      args: NO_ARGS,
      slot: NO_SLOT,
      redirect: false,
      allowStale: false,
      complete: (reply) => this.#onReply(reply),
      returnToSender: this.#onFailed,
    };
    this.#writer.submitWrite(request, NO_ARGS);
  }

  #onReply(reply: Reply): void {
    if (reply.type === "error") return this.#onFailed();
    // This runs while the entry is being applied, so the reads cannot run yet.
    this.#resumable = this.#resumable.concat(this.#waiting);
    this.#waiting = [];
  }

  /** Removes and returns the reads that may run again. */
  takeResumable(): PendingRead[] {
    return this.#resumable.splice(0);
  }

  takeAll(): PendingRead[] {
    return this.#waiting.splice(0).concat(this.takeResumable());
  }
}
