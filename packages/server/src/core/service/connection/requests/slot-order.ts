import { hashSlotOf, hasMultiSlotFlag, ORDERED_KEYS_MAX, SLOT_COUNT } from "../../../base/index.ts";
import { type CommandSpec, keysOf, slotOfKey } from "../../../execution/commands/index.ts";
import { mayUseAnyKey } from "../../dispatch/index.ts";
import { type InFlightRequest, SEVERAL_SHARDS, type Slots, spansShards, TO_COORDINATOR } from "./in-flight-request.ts";

/** Stands for the slots of a request whose keys are not known. */
const ALL_SLOTS = -1;

const hasUnknownKeys = (spec: CommandSpec): boolean =>
  mayUseAnyKey(spec) || (spec.keys.first === 0 && spec.keysIn === undefined);

/** Counts the requests that use each hash slot. A request for one shard also uses a pseudo-slot for that shard. */
class SlotCounts {
  readonly #counts: Map<number, number> = new Map();

  add({ slots = ALL_SLOTS, ownGroup }: InFlightRequest, sign: 1 | -1): void {
    if (typeof slots === "number") this.#addOne(slots, sign);
    else for (const slot of slots) this.#addOne(slot, sign);
    if (!spansShards(ownGroup)) this.#addOne(SLOT_COUNT + ownGroup, sign);
  }

  overlaps({ slots = ALL_SLOTS, ownGroup }: InFlightRequest): boolean {
    const counts = this.#counts;
    if (counts.size === 0) return false;
    if (slots === ALL_SLOTS || counts.has(ALL_SLOTS)) return true;
    if (!spansShards(ownGroup) && counts.has(SLOT_COUNT + ownGroup)) return true;
    if (typeof slots === "number") return counts.has(slots);
    for (const slot of slots) if (counts.has(slot)) return true;
    return false;
  }

  #addOne(slot: number, sign: 1 | -1): void {
    const count = (this.#counts.get(slot) ?? 0) + sign;
    if (count === 0) this.#counts.delete(slot);
    else this.#counts.set(slot, count);
  }
}

/**
 * Finds the conflicts between one connection's requests under `ordered-pipelines slot`. There are four paths, on which
 * requests could overtake each other: the shards, atomic reads, and reads and logged requests at the coordinator.
 * Requests on different paths conflict if they share a slot, or if both are meant for the same shard. `ShardOrder`
 * keeps the order within a path.
 */
export class SlotOrder {
  readonly #onShards: SlotCounts = new SlotCounts();
  readonly #atomicReads: SlotCounts = new SlotCounts();
  readonly #coordinatedReads: SlotCounts = new SlotCounts();
  readonly #coordinatedLogged: SlotCounts = new SlotCounts();
  readonly #paths: readonly SlotCounts[] = [
    this.#onShards,
    this.#atomicReads,
    this.#coordinatedReads,
    this.#coordinatedLogged,
  ];
  /** The requests that are at the coordinator because they need it. */
  readonly #crossShard: SlotCounts = new SlotCounts();

  /** Returns the slots that a held request may use. Those of an EXEC include the slots of its watched keys. */
  slotsOf({ spec, clientSpec, args, slot }: InFlightRequest): Slots {
    if (spec.commandsIn === undefined) {
      if (spec.run === undefined || hasUnknownKeys(clientSpec)) return ALL_SLOTS;
      if (!hasMultiSlotFlag(slot)) return hashSlotOf(slot);
    } else for (const command of spec.commandsIn(args)) if (hasUnknownKeys(command.spec)) return ALL_SLOTS;
    const keys = keysOf(spec, args);
    return keys.length > ORDERED_KEYS_MAX ? ALL_SLOTS : keys.map((key) => slotOfKey(key));
  }

  conflicts(request: InFlightRequest): boolean {
    const own = this.#pathOf(request);
    for (const path of this.#paths) if (path !== own && path.overlaps(request)) return true;
    return false;
  }

  sharesSlotWithCrossShardRequest(request: InFlightRequest): boolean {
    return this.#crossShard.overlaps(request);
  }

  /** A request's path must not change while it is counted. */
  count(request: InFlightRequest, sign: 1 | -1): void {
    this.#pathOf(request).add(request, sign);
    if (request.ownGroup === TO_COORDINATOR) this.#crossShard.add(request, sign);
  }

  #pathOf({ group, isLogged }: InFlightRequest): SlotCounts {
    if (group === TO_COORDINATOR) return isLogged ? this.#coordinatedLogged : this.#coordinatedReads;
    return group === SEVERAL_SHARDS ? this.#atomicReads : this.#onShards;
  }
}
