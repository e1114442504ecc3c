/** A shard stores a round's replies. Lookups join it while their replies average at most the first size, and up to the second in all. */
const SMALL_REPLY_BYTES_MAX = 16 * 1024;
const ROUND_REPLY_BYTES_MAX = 1024 * 1024;
const AVERAGED_REPLIES = 64;

/** A round with writes that may be long is slow if it takes this long, and some times as long as other rounds. */
const SLOW_MS_MIN = 50;
const SLOW_PER_USUAL = 4;
const AVERAGED_ROUNDS = 8;
const ALONE_AFTER_SLOW_ROUND = 8;

/** What one client's recent rounds have cost, and thus what may join its next one. */
export class RoundCosts {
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

  onRoundEnd(tookMs: number, hasLongWrite: boolean): void {
    if (!hasLongWrite) this.#usualMs += (tookMs - this.#usualMs) / AVERAGED_ROUNDS;
    else if (tookMs >= Math.max(SLOW_MS_MIN, SLOW_PER_USUAL * this.#usualMs))
      this.#longWritesAlone = ALONE_AFTER_SLOW_ROUND;
    else if (this.#longWritesAlone > 0) this.#longWritesAlone -= 1;
  }
}
