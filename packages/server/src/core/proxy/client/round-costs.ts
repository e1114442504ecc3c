/** A shard stores a round's replies. Lookups join it while their replies average at most the first size, and up to the second in all. */
const SMALL_REPLY_BYTES_MAX = 16 * 1024;
const ROUND_REPLY_BYTES_MAX = 1024 * 1024;
const AVERAGED_REPLIES = 64;

/** A round with writes that may be long is slow if it takes this long, and some times as long as other rounds. */
const SLOW_MS_MIN = 50;
const SLOW_PER_USUAL = 4;
const AVERAGED_ROUNDS = 8;
const ALONE_AFTER_SLOW_ROUND = 8;
/** A client's first round may have this many such writes. The allowance doubles with each fast round that uses it. */
const LONG_WRITES_FIRST = 32;

/** What one client's recent rounds have cost, and thus what may join its next one. */
export class RoundCosts {
  longWritesMax: number = LONG_WRITES_FIRST;
  #replyBytes = 0;
  #replies = 0;
  #usualMs = 0;
  #longWritesAlone = 0;

  /** The most lookups in one round. */
  get lookupsMax(): number {
    return this.#replyBytes > SMALL_REPLY_BYTES_MAX ? 0 : ROUND_REPLY_BYTES_MAX / this.#replyBytes;
  }

  /** Most writes that are declared long, such as LREM, are short. One that is not must be sent alone, where it can pause. */
  get areLongWritesShort(): boolean {
    return this.#longWritesAlone === 0;
  }

  onLookupReply(bytes: number): void {
    this.#replies = Math.min(this.#replies + 1, AVERAGED_REPLIES);
    this.#replyBytes += (bytes - this.#replyBytes) / this.#replies;
  }

  /** `fastestWriteMs` is that of all clients. It stands in for the other rounds if this client has none. */
  onRoundEnd(tookMs: number, longWrites: number, fastestWriteMs: number): void {
    if (longWrites === 0) this.#usualMs += (tookMs - this.#usualMs) / AVERAGED_ROUNDS;
    else if (tookMs >= Math.max(SLOW_MS_MIN, SLOW_PER_USUAL * Math.max(this.#usualMs, fastestWriteMs))) {
      this.#longWritesAlone = ALONE_AFTER_SLOW_ROUND;
      this.longWritesMax = 2;
    } else if (this.#longWritesAlone > 0) this.#longWritesAlone -= 1;
    else this.longWritesMax = Math.max(this.longWritesMax, 2 * longWrites);
  }
}
