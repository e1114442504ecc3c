import { type GroupId, LEVEL_NEWEST, type Level, latin1, type Slot, VALUE_BYTES_MAX } from "../base/index.ts";
import type { Env } from "../env/index.ts";
import { type AdmissionLimits, LARGE_WRITE_COST_FACTOR } from "../execution/admission/index.ts";
import {
  type CommandSpec,
  costsIn,
  estimatedCostOf,
  type FutureLengths,
  growthOf,
  slotFor,
  type TransactionBody,
  workAtMost,
} from "../execution/commands/index.ts";
import type { StateMachine } from "../execution/state-machine/index.ts";
import type { Request } from "../replication/replica/index.ts";

/**
 * For this long after a write that enlarges a value a lot, the value is assumed to have its new length. The local
 * replica applies the write only later.
 */
export const ENLARGED_VALUE_MS = 1_000;

export interface WriteCostEstimatorDependencies {
  readonly env: Pick<Env, "monotonicMs">;
  readonly admission: { readonly limits: AdmissionLimits };
  shardOf(slot: Slot): GroupId | undefined;
  replicaOf(group: GroupId):
    | {
        readonly stateMachine: { readonly level: Level; readonly keyspace: Pick<StateMachine["keyspace"], "lengthOf"> };
      }
    | undefined;
}

interface EnlargedValue {
  readonly bytes: number;
  readonly untilMs: number;
}

/**
 * Estimates what the writes of this node's clients will cost each replica, for admission control. The estimate uses the
 * value lengths that the local replica knows, and takes an unknown length to be 0. It only serves fairness among
 * clients: the shard's leader enforces the limits of an entry, using upper bounds.
 */
export class WriteCostEstimator implements FutureLengths {
  readonly #deps: WriteCostEstimatorDependencies;
  /** Values that were recently enlarged a lot, oldest first. */
  readonly #enlarged: Map<string, EnlargedValue> = new Map();

  constructor(dependencies: WriteCostEstimatorDependencies) {
    this.#deps = dependencies;
  }

  /**
   * Returns the bytes that the write reads or copies, or 0 if it is cheap. The arguments are not counted, because
   * sending them already slows the client down.
   */
  estimate({ spec, slot, args }: Request): number {
    if (spec.commandsIn !== undefined) return this.#zeroIfCheap(this.#transactionCost(spec.commandsIn(args), slot));
    return this.#withWriteAmplification(this.#zeroIfCheap(this.#commandCost(spec, slot, args)));
  }

  #commandCost(spec: CommandSpec, slot: Slot, args: readonly Uint8Array[]): number {
    // Only `growth` depends on the level, so other commands need not look it up.
    const level = spec.cost.growth === undefined ? LEVEL_NEWEST : this.#levelOf(slot);
    const weight = estimatedCostOf(spec, slot, args, this, level);
    const growth = growthOf(spec, args, level);
    if (growth === 0) return weight;
    const key = args[0] as Uint8Array;
    // `growth` adds nothing if the value is already that long.
    const bytes = weight + Math.max(0, growth - this.longest(slot, key));
    if (growth >= this.#deps.admission.limits.expensiveWriteBytes) this.#recordEnlarged(latin1(key), growth);
    return bytes;
  }

  /** Without a local replica, the shard is assumed to have the newest level. */
  #levelOf(slot: Slot): Level {
    const group = this.#deps.shardOf(slot);
    return (group === undefined ? undefined : this.#deps.replicaOf(group))?.stateMachine.level ?? LEVEL_NEWEST;
  }

  #withWriteAmplification(bytes: number): number {
    return bytes < this.#deps.admission.limits.longBytes ? bytes : bytes * LARGE_WRITE_COST_FACTOR;
  }

  #zeroIfCheap(bytes: number): number {
    return bytes < this.#deps.admission.limits.expensiveWriteBytes ? 0 : bytes;
  }

  #transactionCost(commands: TransactionBody, slot: Slot): number {
    const costs = costsIn(commands, this.#levelOf(slot));
    // A later command may read the longest value that an earlier command of the transaction creates.
    const lengths = costs.values.map(({ key }) => Math.max(costs.growthMost, this.longest(slot, key)));
    return workAtMost(costs, lengths) - costs.argumentBytes;
  }

  longest(slot: Slot, key: Uint8Array): number {
    // The keys of a request for the coordinator are in several shards.
    const group = this.#deps.shardOf(slotFor(slot, key));
    const replica = group === undefined ? undefined : this.#deps.replicaOf(group);
    const known = replica?.stateMachine.keyspace.lengthOf(slot, key) ?? 0;
    return this.#enlarged.size === 0 ? known : Math.max(known, this.#enlargedLengthOf(latin1(key)));
  }

  /** Only the leader tracks values that move between keys. */
  moves(): void {}

  #enlargedLengthOf(key: string): number {
    const nowMs = this.#deps.env.monotonicMs();
    for (const [value, { untilMs }] of this.#enlarged) {
      if (untilMs > nowMs) break;
      this.#enlarged.delete(value);
    }
    return this.#enlarged.get(key)?.bytes ?? 0;
  }

  #recordEnlarged(key: string, bytes: number): void {
    this.#enlarged.delete(key);
    const untilMs = this.#deps.env.monotonicMs() + ENLARGED_VALUE_MS;
    this.#enlarged.set(key, { bytes: Math.min(bytes, VALUE_BYTES_MAX), untilMs });
  }
}
