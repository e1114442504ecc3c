import { REPLY_BYTES_MAX } from "../../base/index.ts";
import type { PermitRequest, ReplyMemory } from "../../execution/admission/index.ts";
import type { Reply } from "../../execution/commands/index.ts";

/** Other commands hold the memory. The command must discard its parts, and call `ReplyReservation.wait`. */
export const MUST_WAIT: unique symbol = Symbol("must wait");

/**
 * Reserves the memory for a reply that this node combines from the replies of several shards. A command that does not
 * fit waits without holding memory, so commands cannot deadlock. It then reads again with a permit to exceed the limit.
 */
export class ReplyReservation {
  readonly #memory: ReplyMemory;
  #bytes = 0;
  #mayExceed = false;
  #permit: PermitRequest | undefined;

  constructor(memory: ReplyMemory) {
    this.#memory = memory;
  }

  /** Accounts for another part. Returns the error with which the command must fail if its reply can never fit. */
  grow(bytes: number, tooLarge: (bytesMax: number) => Reply): Reply | typeof MUST_WAIT | undefined {
    const bytesMax = Math.min(REPLY_BYTES_MAX, this.#memory.limits.readBytesMax);
    if (this.#bytes + bytes > bytesMax) return tooLarge(bytesMax);
    if (!this.#mayExceed && !this.#memory.mayCollect(this.#bytes, bytes)) {
      this.release();
      return MUST_WAIT;
    }
    this.#memory.collect(bytes);
    this.#bytes += bytes;
    return undefined;
  }

  /** Queues the command. After `request.start`, `grow` does not return MUST_WAIT until the reservation is released. */
  wait(request: PermitRequest): void {
    this.#mayExceed = true;
    this.#permit = request;
    this.#memory.overflow.acquire(request);
  }

  /** The caller must call this before it waits for another command, which may need the permit. */
  releasePermit(): void {
    const permit = this.#permit;
    this.#permit = undefined;
    this.#mayExceed = false;
    if (permit !== undefined) this.#memory.overflow.release(permit);
  }

  /** The caller must call this when the command has completed or failed. */
  release(): void {
    this.#memory.endCollecting(this.#bytes);
    this.#bytes = 0;
    this.releasePermit();
  }
}
