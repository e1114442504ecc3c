import type { Env } from "../env/index.ts";

/** A receiver acknowledges whenever this many more bytes of messages have arrived. */
export const ACK_BYTES: number = 32 * 1024;
/** This must be well above ACK_BYTES, or the sender would wait for an acknowledgement that is not due. */
const WINDOW_BYTES_MIN = 3 * ACK_BYTES;
/** The window lets data wait for about this long in socket buffers and routers, where nothing can overtake it. */
const QUEUING_MS = 30;

/**
 * Limits the bytes in flight on a message stream. The kernel would accept megabytes, behind which a heartbeat on a slow
 * link waits for seconds. The window is a minimum plus what the peer has acknowledged within the last round trip and
 * QUEUING_MS. It therefore keeps growing until the link is full, and is small again after a pause.
 */
export class SendWindow {
  readonly #env: Pick<Env, "monotonicMs">;
  #inFlightBytes = 0;
  readonly #recentAcks: { readonly atMs: number; readonly bytes: number }[] = [];
  #bytes: number = WINDOW_BYTES_MIN;
  #roundTripMs: number | undefined;
  #wasFull = false;

  constructor(env: Pick<Env, "monotonicMs">) {
    this.#env = env;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Returns how much more may be sent now, which can be negative. */
  freeBytes(): number {
    return this.#bytes - this.#inFlightBytes;
  }

  onSent(bytes: number): void {
    this.#inFlightBytes += bytes;
    if (this.#inFlightBytes >= this.#bytes) this.#wasFull = true;
  }

  onAck(acknowledgedBytes: number): void {
    const bytes = Math.min(acknowledgedBytes, this.#inFlightBytes);
    if (bytes === 0) return;
    this.#inFlightBytes -= bytes;
    this.#bytes += bytes;
    this.#recentAcks.push({ atMs: this.#env.monotonicMs(), bytes });
    this.expireAcks();
  }

  /** A full window lengthens the round trip, which must not enlarge the window in turn. */
  onRoundTrip(ms: number): void {
    this.#roundTripMs = this.#wasFull ? Math.min(this.#roundTripMs ?? ms, ms) : ms;
    this.#wasFull = false;
  }

  /** Call every tick. */
  expireAcks(): void {
    const acks = this.#recentAcks;
    if (acks.length === 0) return;
    const oldestMs = this.#env.monotonicMs() - (this.#roundTripMs ?? 0) - QUEUING_MS;
    for (let ack = acks[0]; ack !== undefined && ack.atMs < oldestMs; ack = acks[0]) {
      this.#bytes -= ack.bytes;
      acks.shift();
    }
  }
}
