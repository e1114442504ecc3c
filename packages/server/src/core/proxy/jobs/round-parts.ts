import { ORDERED_KEYS_MAX } from "../../base/index.ts";
import { slotOfKey } from "../../execution/commands/index.ts";
import { ROUND_COMMANDS_MAX } from "./batch.ts";
import type { Caller } from "./caller.ts";
import { Part } from "./part.ts";
import { commonShard, hasSeveralShards, NO_SHARD, orderOf } from "./shards.ts";
import type { Traits } from "./traits.ts";
import { commandsOf, type Unit } from "./unit.ts";

const fits = ({ commands }: Part, next: Traits): boolean => commands.length + next.commands <= ROUND_COMMANDS_MAX;

/**
 * Divides the units of a round into parts. One transaction on several shards needs the coordinator, which costs far more
 * than one for each shard. But only the whole keeps an order between shards.
 *
 * The parts of single shards run concurrently, and the cross-shard units after them. A unit that would then run too
 * early ends the round, which gives the same order as a node (`ShardOrder`).
 */
export class RoundParts {
  /** The parts of single shards, or the only part of a round that stays whole. */
  readonly concurrent: Part[] = [];
  crossShard: Part | undefined;
  readonly staysWhole: boolean;
  readonly #caller: Caller;
  /** A script may still need other shards, so the round uses only one. With `lasting`, so will the next rounds. */
  #barrier: "passing" | "lasting" | undefined;
  /** The slots of the cross-shard units. It is undefined if no later unit may overtake them. */
  #crossShardSlots: Set<number> | undefined;

  constructor(caller: Caller) {
    this.#caller = caller;
    // An invalidation must not overtake a reply that waits for the other parts.
    this.staysWhole =
      !hasSeveralShards(caller) ||
      orderOf(caller) === "yes" ||
      caller.upstream.state?.isTracking === true ||
      caller.costs.isOftenCrossShard;
  }

  /** Only a lane shows whether a script stays in its shard. Without one, it would be a barrier forever. */
  shardOf(next: Traits): number {
    // A transaction without keys can join any part.
    const { shard = this.concurrent.at(-1)?.shard ?? NO_SHARD, mayLeaveShard } = next;
    if (!mayLeaveShard || orderOf(this.#caller) === "yes") return shard;
    return this.#caller.lanes.mayReach(shard) ? shard : NO_SHARD;
  }

  /** Adds the unit to a part, and returns that. Returns undefined if the unit must start the next round. */
  add(unit: Unit, next: Traits, shard: number): Part | undefined {
    if (this.staysWhole) return this.#wholeWith(next, shard)?.add(unit);
    return (shard === NO_SHARD ? this.#crossShardPartWith(unit, next) : this.#partOf(shard, unit, next))?.add(unit);
  }

  #newPart(shard: number): Part {
    const part = new Part(this.#caller, shard);
    this.concurrent.push(part);
    return part;
  }

  #wholeWith(next: Traits, shard: number): Part | undefined {
    const part = this.concurrent[0];
    if (part === undefined) return this.#newPart(shard);
    if (!fits(part, next)) return undefined;
    part.shard = commonShard(part.shard, shard);
    return part;
  }

  #partOf(shard: number, unit: Unit, next: Traits): Part | undefined {
    if (this.crossShard !== undefined && !this.mayOvertake(unit)) return undefined;
    let part: Part | undefined;
    for (const each of this.concurrent) if (each.shard === shard) part = each;
    if (next.isUnpredictable) this.#barrier = "lasting";
    else if (next.mayLeaveShard) this.#barrier ??= "passing";
    if (this.#barrier !== undefined && this.concurrent.length > Number(part !== undefined)) {
      if (this.#barrier === "lasting") this.#caller.costs.onUnit(true);
      return undefined;
    }
    if (part === undefined) return this.#newPart(shard);
    return fits(part, next) ? part : undefined;
  }

  #crossShardPartWith(unit: Unit, next: Traits): Part | undefined {
    if (this.crossShard === undefined) {
      this.crossShard = new Part(this.#caller, NO_SHARD);
      if (orderOf(this.#caller) === "slot") this.#crossShardSlots = new Set();
    } else if (!fits(this.crossShard, next)) return undefined;
    const slots = this.#crossShardSlots && slotsOf(unit);
    if (slots === undefined) this.#crossShardSlots = undefined;
    else for (const slot of slots) this.#crossShardSlots?.add(slot);
    return this.crossShard;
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
