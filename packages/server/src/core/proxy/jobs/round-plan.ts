import { coverageProbe, MIB } from "../../base/index.ts";
import { BATCH_BYTES_MAX, BATCH_COMMANDS_MAX } from "./batch.ts";
import type { Caller } from "./caller.ts";
import type { Part } from "./part.ts";
import { RoundParts } from "./round-parts.ts";
import { hasSeveralShards, NO_SHARD, orderOf } from "./shards.ts";
import { Traits } from "./traits.ts";
import { isKeyless, isTransaction, mayJoinRound, peekTransaction, type Unit } from "./unit.ts";

/** Bounded reads join no round while the proxy's sessions store this much, which is an eighth of one shard's limit. */
const STORED_REPLY_BYTES_MAX = 8 * MIB;

/** Returns the next unit, unless it cannot be part of a round. */
function peekUnit({ input, upstream, shared }: Caller): Unit | undefined {
  const next = input.peek();
  if (next === undefined || mayJoinRound(next)) return next;
  const { state, watchedKey } = upstream;
  if (state?.needsAuthentication !== false || state.isTracking || watchedKey !== undefined) return undefined;
  // MONITOR must show the order of the commands, and where each transaction begins and ends.
  if (shared.sites.probeOf(upstream.target)?.view?.lanes?.isMonitored === true) return undefined;
  if (next.kind === "multi") return peekTransaction(input);
  return isKeyless(next) ? next : undefined;
}

/** Takes units from a client's input, for as long as they are within the limits of a round and overtake no message. */
export class RoundPlan {
  readonly parts: RoundParts;
  /** The part of each command that was taken. It is undefined for one that follows the round. */
  readonly partOf: (Part | undefined)[] = [];
  /** The number of units with a write that may be long. */
  longWrites = 0;
  /** The number of commands that go to the coordinator only because of their order. */
  orderedCommands = 0;
  readonly #caller: Caller;
  #lookupsLeft: number;
  #boundedReadsLeft: number;
  /** A message follows the round. One of a transaction does not, because it must not be lost once that has committed. */
  #hasLateMessage = false;
  /** A message has been taken, and no script that may write since then. */
  #endsWithMessage = false;
  #isSilent = false;

  /** The plan is empty if the next command cannot be part of a round. */
  constructor(caller: Caller) {
    const { input, upstream, costs, shared } = caller;
    this.#caller = caller;
    this.parts = new RoundParts(caller);
    // A stored reply may be older than the node's tracking of its keys, so a client that caches must not get one.
    const isTracking = upstream.state?.isTracking === true;
    const hasRoom = (shared.sites.active?.sessions.replyBytes ?? 0) < STORED_REPLY_BYTES_MAX;
    this.#lookupsLeft = isTracking ? 0 : costs.lookupsMax;
    this.#boundedReadsLeft = hasRoom && !isTracking ? costs.boundedReadsMax : 0;
    const next = new Traits();
    for (let unit = peekUnit(caller); unit !== undefined && this.#take(unit, next); unit = peekUnit(caller));
    const { concurrent, crossShard } = this.parts;
    const [first] = concurrent;
    // Only the messages must stay on the proxy's node, and those outside transactions follow the parts.
    input.isPinned &&= (crossShard ?? first)?.has("publish") === true;
    if (first?.shard !== NO_SHARD || !hasSeveralShards(caller) || orderOf(caller) !== "yes") this.orderedCommands = 0;
    if (concurrent.length > 1) coverageProbe("proxy: round split by shard");
    else if (first !== undefined && crossShard === undefined)
      first.wholeRound = { isSilent: this.#isSilent, isForOrder: 2 * this.orderedCommands > this.partOf.length };
  }

  #isWithinLimits(next: Traits): boolean {
    const { costs, input } = this.#caller;
    if (next.isExcluded || next.lookups > this.#lookupsLeft || next.boundedReads > this.#boundedReadsLeft) return false;
    if (next.isLong && this.longWrites >= costs.longWritesMax) return false;
    const { length } = this.partOf;
    return (
      length === 0 ||
      (length < Math.min(BATCH_COMMANDS_MAX, costs.commandsMax) && input.takenBytes + next.bytes <= BATCH_BYTES_MAX)
    );
  }

  #keepsOrderOfMessages(unit: Unit, next: Traits): boolean {
    const { costs, upstream } = this.#caller;
    // A subscriber would get its own message before the replies to earlier commands, or to the script that sends it.
    if ((next.publishes || next.hasWritingScript) && upstream.state?.isSubscribed === true) return false;
    if (next.publishes && isTransaction(unit) && !this.mayAddPublishingTransaction()) return false;
    if (!this.isScriptBehindMessage(next)) return true;
    if (costs.excludesScriptBehindMessage()) return false;
    // Only a whole round can be planned again if the script publishes. A client with many such scripts gets whole ones.
    if (!this.parts.staysWhole) costs.onUnit(true);
    return this.parts.staysWhole;
  }

  #take(unit: Unit, next: Traits): boolean {
    const caller = this.#caller;
    next.read(caller, unit);
    const isSlow = (next.isLong || this.longWrites > 0) && !caller.costs.areLongWritesShort;
    if (isSlow && this.partOf.length > 0) return false;
    if (!this.#isWithinLimits(next) || !this.#keepsOrderOfMessages(unit, next)) return false;
    if (!isTransaction(unit) && isKeyless(unit)) {
      this.#hasLateMessage ||= next.publishes;
      this.#endsWithMessage ||= next.publishes;
      this.#takeCommands(1, undefined);
      return true;
    }
    const shard = this.parts.shardOf(next);
    const part = this.parts.add(unit, next, shard);
    if (part === undefined) return false;
    // A slow write would hold up its lane.
    if (isSlow) part.shard = NO_SHARD;
    const count = next.commands + (isTransaction(unit) ? 2 : 0);
    this.#takeCommands(count, part);
    if (isTransaction(unit)) coverageProbe("proxy: transaction in a round");
    if (shard !== NO_SHARD && !isSlow) this.orderedCommands += count;
    this.#lookupsLeft -= next.lookups;
    this.#boundedReadsLeft -= next.boundedReads;
    this.longWrites += Number(next.isLong);
    const needsSilence = this.isScriptBehindMessage(next);
    this.#isSilent ||= needsSilence;
    this.#endsWithMessage = next.publishes || (this.#endsWithMessage && !needsSilence);
    if (hasSeveralShards(caller)) caller.costs.onUnit(shard === NO_SHARD || needsSilence);
    return true;
  }

  #takeCommands(count: number, part: Part | undefined): void {
    for (let taken = 0; taken < count; taken += 1) {
      this.#caller.input.take();
      this.partOf.push(part);
    }
  }

  /** Whether the unit has the first script behind a message, which the script's own messages would overtake. */
  isScriptBehindMessage(next: Traits): boolean {
    return next.hasWritingScript && this.#endsWithMessage;
  }

  /** A transaction's messages would overtake those that follow the round. */
  mayAddPublishingTransaction(): boolean {
    return !this.#hasLateMessage;
  }
}
