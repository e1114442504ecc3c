import { coverageProbe, MIB, ORDERED_KEYS_MAX } from "../../base/index.ts";
import { type CommandSpec, slotOfKey } from "../../execution/commands/index.ts";
import { scriptIdOf } from "../../service/dispatch/scripts/index.ts";
import type { Command } from "../wire/index.ts";
import { BATCH_BYTES_MAX, BATCH_COMMANDS_MAX, ROUND_COMMANDS_MAX } from "./batch.ts";
import type { Caller } from "./caller.ts";
import { Part } from "./part.ts";
import { commonShard, hasSeveralShards, NO_SHARD, orderOf, shardOf } from "./shards.ts";
import { commandsOf, isKeyless, isTransaction, mayJoinRound, peekTransaction, type Unit } from "./unit.ts";

/** A client that would have to wait for the coordinator more often than this is faster with whole rounds there. */
const CROSS_SHARD_SHARE_MAX = 1 / 16;
const AVERAGED_UNITS = 256;
/** Bounded reads join no round while the proxy's sessions store this much, which is an eighth of one shard's limit. */
const STORED_REPLY_BYTES_MAX = 8 * MIB;

/** What the plan needs to know about a unit. One object serves for all units of a round. */
class Traits {
  shard: number | undefined;
  commands = 0;
  lookups = 0;
  boundedReads = 0;
  bytes = 0;
  /** One of its commands has recently exceeded its limits. */
  isExcluded = false;
  /** A read-only script cannot publish. */
  hasWritingScript = false;
  publishes = false;
  isLong = false;
  /** It has a script that has not shown yet that it stays in its shard. */
  mayLeaveShard = false;
  /** That script is not on its way to showing it either, for example because its text changes with each call. */
  isUnpredictable = false;

  read(caller: Caller, unit: Unit): void {
    this.shard = undefined;
    this.commands = this.lookups = this.boundedReads = this.bytes = 0;
    this.isExcluded = this.hasWritingScript = this.publishes = false;
    this.isLong = this.mayLeaveShard = this.isUnpredictable = false;
    if (isTransaction(unit)) for (const command of unit.commands) this.#add(caller, command);
    else this.#add(caller, unit);
    // The proxy's node publishes for a transaction, which must therefore follow all parts.
    if (this.publishes) this.shard = NO_SHARD;
  }

  #add(caller: Caller, command: Command): void {
    const { kind, spec, args, bytes } = command;
    if (!isKeyless(command) || !hasSeveralShards(caller))
      this.shard = commonShard(this.shard, shardOf(caller, command));
    this.commands += 1;
    this.lookups += Number(kind === "lookup");
    this.boundedReads += Number(kind === "boundedRead");
    this.isExcluded ||= command.isBounded && caller.costs.excludes(command);
    this.hasWritingScript ||= kind === "script" && command.mayWrite;
    this.publishes ||= kind === "publish";
    this.bytes += bytes.length;
    this.isLong ||= kind === "longWrite";
    // A read-only script may take too long for a lane of reads, and EVAL_RO keeps its source on only one node.
    if (kind === "script" && !command.mayWrite) this.shard = NO_SHARD;
    const { scripts } = caller.shared;
    if (kind !== "script" || (scripts.isEmpty && !hasSeveralShards(caller))) return;
    const id = scriptIdOf(spec as CommandSpec, args);
    if (scripts.skipsShard(id)) this.shard = NO_SHARD;
    if (!hasSeveralShards(caller) || scripts.staysInShard(id)) return;
    this.mayLeaveShard = true;
    this.isUnpredictable ||= !scripts.isNew(id);
  }
}

/**
 * Takes the units of a round from a client's input, and divides them into parts. One transaction on several shards needs
 * the coordinator, which costs far more than one for each shard. But only the whole keeps an order between shards.
 *
 * The parts of single shards run concurrently, and the cross-shard units after them. A unit that would then run too
 * early ends the round, which gives the same order as a node (`ShardOrder`).
 */
export class RoundPlan {
  readonly parts: Part[] = [];
  crossShardPart: Part | undefined;
  /** The part of each command that was taken. It is undefined for one that follows the round. */
  readonly partOf: (Part | undefined)[] = [];
  /**
   * The position of the first script that may write behind each run of messages. If the round cannot run silently, a new
   * *stage* begins at each, so that the messages are sent first.
   */
  readonly stageStarts: number[] = [];
  /** The number of units with a write that may be long. */
  longWrites = 0;
  hasOnlyReads = true;
  hasKeylessCommands = false;
  /** The number of commands that go to the coordinator only because of their order. */
  orderedCommands = 0;
  readonly #caller: Caller;
  readonly #order: ReturnType<typeof orderOf>;
  readonly #isWhole: boolean;
  readonly #next: Traits = new Traits();
  /** It is defined if all nodes know the options BOUNDED and SILENT. */
  readonly #clusterId: string | undefined;
  #lookupsLeft: number;
  #boundedReadsLeft: number;
  /** The last stage has a message. */
  #publishes = false;
  /** A message follows the round. One of a transaction does not, because it must not be lost once that has committed. */
  #hasLateMessage = false;
  #bytes = 0;
  /** A script may still need other shards, so the round uses only one. */
  #hasBarrier = false;
  #isBarrierLasting = false;
  /** The slots of the cross-shard units. It is undefined if no later unit may overtake them. */
  #crossShardSlots: Set<number> | undefined;

  /** The plan is empty if the next command cannot be part of a round. */
  constructor(caller: Caller) {
    const isTracking = caller.upstream.state?.isTracking === true;
    this.#caller = caller;
    this.#order = orderOf(caller);
    // An invalidation must not overtake a reply that waits for the other parts.
    this.#isWhole =
      !hasSeveralShards(caller) ||
      this.#order === "yes" ||
      isTracking ||
      caller.crossShardShare > CROSS_SHARD_SHARE_MAX;
    // A stored reply may be older than the node's tracking of its keys, so a client that caches must not get one.
    this.#lookupsLeft = isTracking ? 0 : caller.costs.lookupsMax;
    const site = caller.shared.sites.active;
    this.#clusterId = site?.view?.hasRoundOptions === true ? site.view.clusterId : undefined;
    const mayBound = this.#clusterId !== undefined && (site?.sessions.replyBytes ?? 0) < STORED_REPLY_BYTES_MAX;
    this.#boundedReadsLeft = mayBound && !isTracking ? caller.costs.boundedReadsMax : 0;
    for (let unit = this.#peek(); unit !== undefined && this.#take(unit); unit = this.#peek());
    // Only the messages must stay on the proxy's node, and those outside transactions follow the parts.
    caller.input.isPinned = (this.crossShardPart ?? this.parts[0])?.publishes === true;
    if (this.parts.length > 1) coverageProbe("proxy: round split by shard");
    const whole = this.#order === "yes" && hasSeveralShards(caller) ? this.parts[0] : undefined;
    if (whole?.shard === NO_SHARD) whole.isForOrder = 2 * this.orderedCommands > this.partOf.length;
    else this.orderedCommands = 0;
  }

  #peek(): Unit | undefined {
    const { input, upstream, shared } = this.#caller;
    const next = input.peek();
    if (next === undefined || mayJoinRound(next)) return next;
    const { state, watchedKey } = upstream;
    if (state?.needsAuthentication !== false || state.isTracking || watchedKey !== undefined) return undefined;
    // MONITOR must show the order of the commands, and where each transaction begins and ends.
    if (shared.sites.probeOf(upstream.target)?.view?.lanes?.isMonitored === true) return undefined;
    if (next.kind === "multi") return peekTransaction(input);
    return isKeyless(next) ? next : undefined;
  }

  /** Whether the next unit is within the limits of the round, and overtakes no message. */
  #admits(unit: Unit): boolean {
    const { costs, upstream } = this.#caller;
    const next = this.#next;
    if (next.isExcluded || next.lookups > this.#lookupsLeft || next.boundedReads > this.#boundedReadsLeft) return false;
    if (next.isLong && this.longWrites >= costs.longWritesMax) return false;
    if (this.startsStage() && (this.#clusterId === undefined || costs.excludesScriptBehindMessage())) return false;
    // A subscriber would get its own message before the replies to earlier commands, or to the script that sends it.
    if ((next.publishes || next.hasWritingScript) && upstream.state?.isSubscribed === true) return false;
    if (next.publishes && isTransaction(unit) && !this.mayAddPublishingTransaction()) return false;
    const { length } = this.partOf;
    return (
      length === 0 ||
      (length < Math.min(BATCH_COMMANDS_MAX, costs.commandsMax) && this.#bytes + next.bytes <= BATCH_BYTES_MAX)
    );
  }

  #take(unit: Unit): boolean {
    const caller = this.#caller;
    const next = this.#next;
    next.read(caller, unit);
    const isSlow = (next.isLong || this.longWrites > 0) && !caller.costs.areLongWritesShort;
    if ((isSlow && this.partOf.length > 0) || !this.#admits(unit)) return false;
    this.#bytes += next.bytes;
    this.hasKeylessCommands ||= next.publishes;
    if (!isTransaction(unit) && isKeyless(unit)) {
      this.#publishes ||= next.publishes;
      caller.input.take();
      this.partOf.push(undefined);
      this.hasKeylessCommands = true;
      this.#hasLateMessage ||= next.publishes;
      this.hasOnlyReads &&= !next.publishes;
      return true;
    }
    const shard = this.#shardOfNext();
    const part = this.#isWhole ? this.#wholeWith(shard) : this.#partFor(unit, shard);
    if (part === undefined) return false;
    part.add(unit);
    this.#orderMessages(part);
    // A slow write would hold up its lane.
    if (isSlow) part.shard = NO_SHARD;
    const count = next.commands + (isTransaction(unit) ? 2 : 0);
    for (let taken = 0; taken < count; taken += 1) {
      caller.input.take();
      this.partOf.push(part);
    }
    if (isTransaction(unit)) coverageProbe("proxy: transaction in a round");
    if (shard !== NO_SHARD && !isSlow) this.orderedCommands += count;
    this.#lookupsLeft -= next.lookups;
    this.#boundedReadsLeft -= next.boundedReads;
    this.longWrites += Number(next.isLong);
    this.hasOnlyReads &&= next.lookups + next.boundedReads === count;
    if (hasSeveralShards(caller)) this.#countUnit(shard === NO_SHARD);
    return true;
  }

  #orderMessages(part: Part): void {
    if (this.startsStage()) {
      this.stageStarts.push(this.partOf.length);
      this.#publishes = false;
    }
    part.isSilent ||= this.#next.hasWritingScript && this.stageStarts.length > 0;
    this.#publishes ||= this.#next.publishes;
  }

  #countUnit(isCrossShard: boolean): void {
    // The least share keeps the average from decaying to a subnormal number, with which arithmetic is slow.
    const share = isCrossShard ? 1 : Number.EPSILON;
    const caller = this.#caller;
    const average = caller.crossShardShare + (share - caller.crossShardShare) / AVERAGED_UNITS;
    // The cap lets a client return to split rounds soon after its cross-shard commands have ended.
    caller.crossShardShare = Math.min(average, 2 * CROSS_SHARD_SHARE_MAX);
  }

  /** Only a lane shows whether a script stays in its shard. Without one, it would be a barrier forever. */
  #shardOfNext(): number {
    // A transaction without keys can join any part.
    const { shard = this.parts.at(-1)?.shard ?? NO_SHARD, mayLeaveShard } = this.#next;
    if (!mayLeaveShard || this.#order === "yes") return shard;
    return this.#caller.lanes.mayReach(shard) ? shard : NO_SHARD;
  }

  /** A long write at the coordinator would hold up all cross-shard requests, so without bounds it goes there only if it must. */
  #fits({ commands, hasLongWrite }: Part, shard: number): boolean {
    if (commands.length + this.#next.commands > ROUND_COMMANDS_MAX) return false;
    if (this.#clusterId !== undefined) return true;
    return shard !== NO_SHARD || !(hasLongWrite || this.#next.isLong) || !hasSeveralShards(this.#caller);
  }

  #newPart(shard: number): Part {
    const part = new Part(this.#caller, shard, this.#clusterId);
    this.parts.push(part);
    return part;
  }

  #wholeWith(shard: number): Part | undefined {
    const part = this.parts[0];
    if (part === undefined) return this.#newPart(shard);
    const common = commonShard(part.shard, shard);
    if (!this.#fits(part, common)) return undefined;
    part.shard = common;
    return part;
  }

  #partFor(unit: Unit, shard: number): Part | undefined {
    if (shard === NO_SHARD) return this.#crossShardPartWith(unit);
    if (this.crossShardPart !== undefined && !this.mayOvertake(unit)) return undefined;
    let part: Part | undefined;
    for (const each of this.parts) if (each.shard === shard) part = each;
    this.#hasBarrier ||= this.#next.mayLeaveShard;
    this.#isBarrierLasting ||= this.#next.isUnpredictable;
    if (this.#hasBarrier && this.parts.length > Number(part !== undefined)) {
      if (this.#isBarrierLasting) this.#countUnit(true);
      return undefined;
    }
    if (part === undefined) return this.#newPart(shard);
    return this.#fits(part, shard) ? part : undefined;
  }

  #crossShardPartWith(unit: Unit): Part | undefined {
    if (this.crossShardPart === undefined) {
      this.crossShardPart = new Part(this.#caller, NO_SHARD, this.#clusterId);
      if (this.#order === "slot") this.#crossShardSlots = new Set();
    } else if (!this.#fits(this.crossShardPart, NO_SHARD)) return undefined;
    const slots = this.#crossShardSlots && slotsOf(unit);
    if (slots === undefined) this.#crossShardSlots = undefined;
    else for (const slot of slots) this.#crossShardSlots?.add(slot);
    return this.crossShardPart;
  }

  /** Whether the next unit has a script whose messages would overtake those of the last stage. */
  startsStage(): boolean {
    return this.#next.hasWritingScript && this.#publishes;
  }

  /** A transaction's messages would overtake those that follow the round. */
  mayAddPublishingTransaction(): boolean {
    return this.#clusterId !== undefined && !this.#hasLateMessage;
  }

  /** Whether a unit of one shard may run before the round's cross-shard units. */
  mayOvertake(unit: Unit): boolean {
    const taken = this.#crossShardSlots;
    return taken !== undefined && slotsOf(unit)?.some((slot) => taken.has(slot)) === false;
  }
}

/** Returns undefined if the unit may use keys that it does not name, or names too many to be ordered by slot. */
function slotsOf(unit: Unit): number[] | undefined {
  const slots: number[] = [];
  for (const { keys } of commandsOf(unit)) {
    if (keys === undefined || slots.length + keys.length > ORDERED_KEYS_MAX) return undefined;
    for (const key of keys) slots.push(slotOfKey(key));
  }
  return slots;
}
