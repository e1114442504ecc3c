import { REPLY_BYTES_MAX } from "../../base/index.ts";
import type { ReplyMemory } from "../../execution/admission/index.ts";
import { REPLY_MEMORY_FULL, type Reply } from "../../execution/commands/index.ts";

/** Reserves the memory for a reply that this node combines from the replies of several shards. */
export class ReplyReservation {
  readonly #memory: ReplyMemory;
  #bytes = 0;

  constructor(memory: ReplyMemory) {
    this.#memory = memory;
  }

  /** Accounts for another part. Returns the error with which the command must fail if the part does not fit. */
  grow(bytes: number, tooLarge: (bytesMax: number) => Reply): Reply | undefined {
    const bytesMax = Math.min(REPLY_BYTES_MAX, this.#memory.limits.readBytesMax);
    if (this.#bytes + bytes > bytesMax) return tooLarge(bytesMax);
    if (!this.#memory.collect(this.#bytes, bytes)) return REPLY_MEMORY_FULL;
    this.#bytes += bytes;
    return undefined;
  }

  /** The caller must call this when the command has completed or failed. */
  release(): void {
    this.#memory.endCollecting(this.#bytes);
    this.#bytes = 0;
  }
}
