import { type GroupId, latin1, type Slot, VALUE_BYTES_MAX } from "../base/index.ts";
import {
  type CommandSpec,
  type CommandsIn,
  costsIn,
  growthOf,
  type LengthsAhead,
  weightOf,
  workAtMost,
} from "../command/index.ts";
import type { Env } from "../env/index.ts";
import { type GateLimits, LONG_WRITE_TIMES } from "../gate/index.ts";
import type { StateMachine } from "../machine/index.ts";
import type { Request } from "../replica/index.ts";

/** For so long after a write that adds much, the value is taken to be as long: this node hears of it later. */
export const GROWN_VALUE_MS = 1_000;

export interface WriteCostsSite {
  readonly env: Pick<Env, "monotonicMs">;
  readonly gate: { readonly limits: GateLimits };
  shardOf(slot: Slot): GroupId | undefined;
  replicaOf(
    group: GroupId,
  ): { readonly machine: { readonly keyspace: Pick<StateMachine["keyspace"], "lengthOf"> } } | undefined;
}

interface Grown {
  readonly bytes: number;
  readonly untilMs: number;
}

/**
 * What writes of this node's clients will cost all replicas, as far as it is known here: by the lengths that this node's replica
 * knows; a value that is not known counts as none. It is a matter of politeness: what an entry may be, the shard's leader judges by
 * the most that it can be.
 */
export class WriteCosts implements LengthsAhead {
  readonly #site: WriteCostsSite;
  /** Values to which much was added lately, oldest first. */
  readonly #grown: Map<string, Grown> = new Map();

  constructor(site: WriteCostsSite) {
    this.#site = site;
  }

  /** In bytes looked at or copied. What a client sends, it pays for itself: only what is asked for beyond that counts. 0: little. */
  of({ spec, slot, args }: Request): number {
    if (spec.commandsIn !== undefined) return this.#costly(this.#ofTransaction(spec.commandsIn(args), slot));
    return this.#written(this.#costly(this.#ofCommand(spec, slot, args)));
  }

  #ofCommand(spec: CommandSpec, slot: Slot, args: readonly Uint8Array[]): number {
    const weight = weightOf(spec, slot, args, this);
    const growth = growthOf(spec, args);
    if (growth === 0) return weight;
    const key = args[0] as Uint8Array;
    // Of a value that is as long already, `growth` adds nothing.
    const bytes = weight + Math.max(0, growth - this.longest(slot, key));
    if (growth >= this.#site.gate.limits.costlyWriteBytes) this.#remember(latin1(key), growth);
    return bytes;
  }

  #written(bytes: number): number {
    return bytes < this.#site.gate.limits.longBytes ? bytes : bytes * LONG_WRITE_TIMES;
  }

  #costly(bytes: number): number {
    return bytes < this.#site.gate.limits.costlyWriteBytes ? 0 : bytes;
  }

  #ofTransaction(commands: CommandsIn, slot: Slot): number {
    const costs = costsIn(commands);
    // The longest that a command in it makes: those behind it may look at that.
    const lengths = costs.values.map(({ key }) => Math.max(costs.growthMost, this.longest(slot, key)));
    return workAtMost(costs, lengths) - costs.argumentBytes;
  }

  longest(slot: Slot, key: Uint8Array): number {
    const group = this.#site.shardOf(slot);
    const replica = group === undefined ? undefined : this.#site.replicaOf(group);
    const known = replica?.machine.keyspace.lengthOf(slot, key) ?? 0;
    return this.#grown.size === 0 ? known : Math.max(known, this.#grownLately(latin1(key)));
  }

  /** That is for the leader to know. */
  moves(): void {}

  #grownLately(key: string): number {
    const nowMs = this.#site.env.monotonicMs();
    for (const [value, { untilMs }] of this.#grown) {
      if (untilMs > nowMs) break;
      this.#grown.delete(value);
    }
    return this.#grown.get(key)?.bytes ?? 0;
  }

  #remember(key: string, bytes: number): void {
    this.#grown.delete(key);
    const untilMs = this.#site.env.monotonicMs() + GROWN_VALUE_MS;
    this.#grown.set(key, { bytes: Math.min(bytes, VALUE_BYTES_MAX), untilMs });
  }
}
