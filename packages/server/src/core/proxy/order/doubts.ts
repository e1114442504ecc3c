import { SLOT_COUNT } from "../../base/index.ts";
import { slotOfKey, type Topology } from "../../execution/commands/index.ts";
import type { Command } from "../wire/index.ts";
import { type Claim, ClaimIndex } from "./claims.ts";
import { isScript } from "./footprint.ts";

export type SlotMap = Topology["slots"];

/** A slot, or a shard, whose number then follows those of the slots. */
type Area = number;

/** Until the map is known, all slots count as one shard. */
const UNKNOWN_SHARD: Area = -1;

interface Doubt {
  /** The slot of the request's first key, whose shard has its session. */
  readonly slot: number;
  /** Where the request writes, and whether a script does so there. */
  readonly areas: Map<Area, boolean>;
}

/** Maps the slots that the commands write to whether a script does. A script without keys runs in the shard of slot 0. */
function slotsOf(commands: readonly Command[]): Map<Area, boolean> {
  const slots = new Map<Area, boolean>();
  for (const command of commands) {
    const keys = command.changesData ? command.declaredKeys : undefined;
    if (keys === undefined) continue;
    if (keys.length === 0 && isScript(command)) slots.set(0, true);
    for (const slot of keys.map(slotOfKey)) slots.set(slot, isScript(command) || slots.get(slot) === true);
  }
  return slots;
}

/**
 * Orders the writes in doubt with later ones if either is a script, which may use keys that it has not declared. They
 * conflict if they share a slot, or the shard that has to cancel the earlier one. Any other shard may be healthy while
 * that one has no quorum, and must go on.
 */
export class Doubts {
  readonly #currentMap: () => SlotMap | undefined;
  readonly #doubts: Map<Claim, Doubt> = new Map();
  readonly #ofWrites: ClaimIndex<Area> = new ClaimIndex();
  readonly #ofScripts: ClaimIndex<Area> = new ClaimIndex();
  #map: SlotMap | undefined;
  #shardBySlot: Int32Array = new Int32Array(SLOT_COUNT).fill(UNKNOWN_SHARD);

  constructor(currentMap: () => SlotMap | undefined) {
    this.#currentMap = currentMap;
  }

  add(claim: Claim, commands: readonly Command[], sessionSlot: number | undefined): void {
    this.#updateMap();
    const slots = slotsOf(commands);
    const [firstSlot = 0] = slots.keys();
    const doubt = { slot: sessionSlot ?? firstSlot, areas: new Map() };
    const shard = this.#shardOf(doubt.slot);
    this.#doubts.set(claim, doubt);
    for (const [slot, hasScript] of slots) {
      this.#cover(claim, doubt, slot, hasScript);
      if (this.#shardOf(slot) === shard) this.#cover(claim, doubt, shard, hasScript);
    }
  }

  delete(claim: Claim): void {
    for (const [area, hasScript] of this.#doubts.get(claim)?.areas ?? []) {
      this.#ofWrites.delete(area, claim);
      if (hasScript) this.#ofScripts.delete(area, claim);
    }
    this.#doubts.delete(claim);
  }

  conflictOf(commands: readonly Command[], stamp: number): Claim | undefined {
    if (this.#doubts.size === 0) return undefined;
    this.#updateMap();
    for (const [slot, hasScript] of slotsOf(commands)) {
      const claims = hasScript ? this.#ofWrites : this.#ofScripts;
      const claim = claims.lastBefore(slot, stamp) ?? claims.lastBefore(this.#shardOf(slot), stamp);
      if (claim !== undefined) return claim;
    }
    return undefined;
  }

  #shardOf(slot: number): Area {
    return this.#shardBySlot[slot] as Area;
  }

  #cover(claim: Claim, { areas }: Doubt, area: Area, hasScript: boolean): void {
    const hadScript = areas.get(area);
    if (hadScript === undefined) this.#ofWrites.add(area, claim);
    if (hasScript && hadScript !== true) this.#ofScripts.add(area, claim);
    areas.set(area, hasScript || hadScript === true);
  }

  #updateMap(): void {
    const map = this.#currentMap();
    if (map === this.#map || map === undefined || map.length === 0) return;
    const before = this.#shardBySlot;
    this.#map = map;
    this.#shardBySlot = new Int32Array(SLOT_COUNT).fill(UNKNOWN_SHARD);
    for (const [from, to, shard] of map) this.#shardBySlot.fill(SLOT_COUNT + shard, from, to + 1);
    if (this.#doubts.size > 0) this.#followMoves(before);
  }

  /** A late attempt would reach the keys that have moved, so a claim on a shard extends to where its slots have gone. */
  #followMoves(before: Int32Array): void {
    const targets = new Map<Area, Set<Area>>();
    for (const [slot, shard] of before.entries())
      if (shard !== this.#shardOf(slot)) targets.set(shard, (targets.get(shard) ?? new Set()).add(this.#shardOf(slot)));
    for (const [claim, doubt] of this.#doubts)
      for (const [area, hasScript] of new Map(doubt.areas)) {
        const shards = area === UNKNOWN_SHARD ? [this.#shardOf(doubt.slot)] : targets.get(area);
        for (const shard of shards ?? []) this.#cover(claim, doubt, shard, hasScript);
      }
  }
}
