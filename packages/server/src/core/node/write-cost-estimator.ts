import { type GroupId, LEVEL_2_VALUE_BYTES_MAX, LEVEL_NEWEST, type Level, latin1, type Slot } from "../base/index.ts";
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
 * A short command, such as SETRANGE at a large offset, can make a value much longer. The local replica learns the new
 * length only when it applies the write, so the estimator remembers that length for this long.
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
 * Estimates how much work a client's write will cause on each replica, so that admission control can delay expensive
 * writes. The unit is bytes read or copied. A plain SET costs 0, because it does not read the old value. So does HSET,
 * because commands on collections are not estimated. An example of an expensive write is a COPY of a long string.
 *
 * The estimate uses the value lengths that the local replica knows, and takes an unknown length to be 0. An estimate
 * that is too low affects only the fairness among clients. The shard's leader makes its own estimate to limit the cost
 * of each entry (see ENTRY_COST_MAX).
 */
export class WriteCostEstimator implements FutureLengths {
  readonly #deps: WriteCostEstimatorDependencies;
  /** The values that a write has enlarged a lot within the last ENLARGED_VALUE_MS, by key, oldest first. */
  readonly #enlarged: Map<string, EnlargedValue> = new Map();

  constructor(deps: WriteCostEstimatorDependencies) {
    this.#deps = deps;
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
    // A command's growth is how much longer than its arguments it can make a value, as SETRANGE at a large offset does.
    // Only the growth depends on the format level, so the level is looked up only for the few commands that have
    // growth.
    const level = spec.cost.growth === undefined ? LEVEL_NEWEST : this.#levelOf(slot);
    const readBytes = estimatedCostOf(spec, slot, args, this, level);
    const growth = growthOf(spec, args, level);
    if (growth === 0) return readBytes;
    const key = args[0] as Uint8Array;
    // Only the part of the growth that exceeds the current length is new.
    const bytes = readBytes + Math.max(0, growth - this.maxLengthOf(slot, key));
    if (growth >= this.#deps.admission.limits.expensiveWriteBytes) this.#recordEnlarged(latin1(key), growth);
    return bytes;
  }

  /** Returns the format level of the slot's shard. Without a local replica, the newest level is assumed. */
  #levelOf(slot: Slot): Level {
    const group = this.#deps.shardOf(slot);
    return (group === undefined ? undefined : this.#deps.replicaOf(group))?.stateMachine.level ?? LEVEL_NEWEST;
  }

  /** A large value costs more to write than to read, because it also goes to the disk several times. */
  #withWriteAmplification(bytes: number): number {
    return bytes < this.#deps.admission.limits.longBytes ? bytes : bytes * LARGE_WRITE_COST_FACTOR;
  }

  #zeroIfCheap(bytes: number): number {
    return bytes < this.#deps.admission.limits.expensiveWriteBytes ? 0 : bytes;
  }

  #transactionCost(commands: TransactionBody, slot: Slot): number {
    const costs = costsIn(commands, this.#levelOf(slot));
    // A later command may read the longest value that an earlier command of the transaction creates.
    const lengths = costs.values.map(({ key }) => Math.max(costs.growthMost, this.maxLengthOf(slot, key)));
    return workAtMost(costs, lengths) - costs.argumentBytes;
  }

  /**
   * Implements `FutureLengths`: returns the length that the key's value is expected to have when the write is applied.
   */
  maxLengthOf(slot: Slot, key: Uint8Array): number {
    // `slot` belongs to the command's first key. In a cross-shard request, this key may be in another shard.
    const group = this.#deps.shardOf(slotFor(slot, key));
    const replica = group === undefined ? undefined : this.#deps.replicaOf(group);
    const known = replica?.stateMachine.keyspace.lengthOf(slot, key) ?? 0;
    return this.#enlarged.size === 0 ? known : Math.max(known, this.#enlargedLengthOf(latin1(key)));
  }

  /**
   * Implements `FutureLengths`, and does nothing: this estimate ignores that a write such as RENAME moves a value to
   * another key. Only the leader's `ValueLengthBounds` tracks that.
   */
  onValueMove(): void {}

  /** Returns the remembered length of the value, or 0. Also deletes the lengths that have been kept long enough. */
  #enlargedLengthOf(key: string): number {
    const nowMs = this.#deps.env.monotonicMs();
    for (const [oldKey, { untilMs }] of this.#enlarged) {
      if (untilMs > nowMs) break;
      this.#enlarged.delete(oldKey);
    }
    return this.#enlarged.get(key)?.bytes ?? 0;
  }

  #recordEnlarged(key: string, bytes: number): void {
    // Deleting the key first moves it to the end of the map.
    this.#enlarged.delete(key);
    const untilMs = this.#deps.env.monotonicMs() + ENLARGED_VALUE_MS;
    this.#enlarged.set(key, { bytes: Math.min(bytes, LEVEL_2_VALUE_BYTES_MAX), untilMs });
  }
}
