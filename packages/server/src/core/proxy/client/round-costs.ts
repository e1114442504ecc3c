import {
  BOUNDED_REPLIES_BYTES_MAX,
  type CommandSpec,
  commandNumberOf,
  LOGGED_READ_REPLY_BYTES_MAX,
  ROUND_REPLIES_BYTES_MAX,
} from "../../execution/commands/index.ts";
import type { Command, Frame } from "../wire/index.ts";

/** A shard stores a round's replies. Lookups join it while their replies average at most the first size, and up to the second in all. */
const SMALL_REPLY_BYTES_MAX = 16 * 1024;
const ROUND_REPLY_BYTES_MAX = 1024 * 1024;
const AVERAGED_REPLIES = 64;
/** A command that has exceeded its limits is kept out of rounds this often. A refused round costs about as much as one of these. */
const EXCLUSIONS_AFTER_REFUSAL = 32;

/** The mean size of the latest replies. It is 0 before the first. */
class MeanSize {
  bytes = 0;
  #count = 0;

  add(bytes: number): void {
    this.#count = Math.min(this.#count + 1, AVERAGED_REPLIES);
    this.bytes += (bytes - this.bytes) / this.#count;
  }
}

/** A round with writes that may be long is slow if it takes this long, and some times as long as other rounds. */
const SLOW_MS_MIN = 50;
const SLOW_PER_USUAL = 4;
const AVERAGED_ROUNDS = 8;
const ALONE_AFTER_SLOW_ROUND = 8;
/** A client's first round may have this many such writes. The allowance doubles with each fast round that uses it. */
const LONG_WRITES_FIRST = 32;

/** A client that would have to wait for the coordinator more often than this is faster with whole rounds there. */
const CROSS_SHARD_SHARE_MAX = 1 / 16;
const AVERAGED_UNITS = 256;

/** What one client's recent rounds have cost, and thus what may join its next one. */
export class RoundCosts {
  longWritesMax: number = LONG_WRITES_FIRST;
  /** After a round's replies have been too large, this is 1. It doubles with each full round whose replies are small. */
  commandsMax: number = Number.POSITIVE_INFINITY;
  readonly #lookups: MeanSize = new MeanSize();
  readonly #boundedReads: MeanSize = new MeanSize();
  /** The exclusions that are left for each command, by `commandNumberOf`. */
  #exclusions: Map<number, number> | undefined;
  #usualMs = 0;
  #longWritesAlone = 0;
  #scriptExclusions = 0;
  #crossShardShare = 0;

  get isOftenCrossShard(): boolean {
    return this.#crossShardShare > CROSS_SHARD_SHARE_MAX;
  }

  /** Counts a command or transaction of a round, in a cluster with several shards. */
  onUnit(isCrossShard: boolean): void {
    // The least share keeps the average from decaying to a subnormal number, with which arithmetic is slow.
    const share = isCrossShard ? 1 : Number.EPSILON;
    const average = this.#crossShardShare + (share - this.#crossShardShare) / AVERAGED_UNITS;
    // The cap lets a client return to split rounds soon after its cross-shard commands have ended.
    this.#crossShardShare = Math.min(average, 2 * CROSS_SHARD_SHARE_MAX);
  }

  /** The most lookups in one round. */
  get lookupsMax(): number {
    const { bytes } = this.#lookups;
    return bytes > SMALL_REPLY_BYTES_MAX ? 0 : ROUND_REPLY_BYTES_MAX / bytes;
  }

  /** The most bounded reads in one round. They aim at half of their limit, because their sizes vary. */
  get boundedReadsMax(): number {
    return BOUNDED_REPLIES_BYTES_MAX / 2 / this.#boundedReads.bytes;
  }

  /** Returns true if the bounded command must stay out of the round that is being planned, and counts that. */
  excludes({ spec }: Command): boolean {
    if (this.#exclusions === undefined) return false;
    const number = commandNumberOf(spec as CommandSpec);
    const left = this.#exclusions.get(number) ?? 0;
    if (left > 0) this.#exclusions.set(number, left - 1);
    return left > 0;
  }

  onOverLimit(number: number): void {
    this.#exclusions ??= new Map();
    this.#exclusions.set(number, EXCLUSIONS_AFTER_REFUSAL);
  }

  onRepliesOverLimit(): void {
    this.commandsMax = 1;
  }

  onRoundReplies(replies: readonly Frame[]): void {
    if (replies.length < this.commandsMax) return;
    if (replies.reduce((bytes, { length }) => bytes + length, 0) <= ROUND_REPLIES_BYTES_MAX / 4) this.commandsMax *= 2;
  }

  /** Returns true if a script that may write must not follow a message in the round that is being planned, and counts that. */
  excludesScriptBehindMessage(): boolean {
    if (this.#scriptExclusions === 0) return false;
    this.#scriptExclusions -= 1;
    return true;
  }

  onSilentRoundRefused(): void {
    this.#scriptExclusions = EXCLUSIONS_AFTER_REFUSAL;
  }

  /** Most writes that are declared long, such as LREM, are short. One that is not must be sent alone, where it can pause. */
  get areLongWritesShort(): boolean {
    return this.#longWritesAlone === 0;
  }

  /** Call this with the size of each command's result. */
  onReply(command: Command, bytes: number): void {
    if (command.kind === "lookup") this.#lookups.add(bytes);
    else if (!command.isBounded || command.kind === "longWrite") return;
    else if (bytes > LOGGED_READ_REPLY_BYTES_MAX) this.onOverLimit(commandNumberOf(command.spec as CommandSpec));
    else this.#boundedReads.add(bytes);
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
