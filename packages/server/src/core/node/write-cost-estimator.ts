import { type GroupId, type Slot } from "../base/index.ts";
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

export interface WriteCostEstimatorDependencies {
  readonly admission: { readonly limits: AdmissionLimits };
  shardOf(slot: Slot): GroupId | undefined;
  replicaOf(group: GroupId):
    | {
        readonly stateMachine: { readonly keyspace: Pick<StateMachine["keyspace"], "lengthOf"> };
      }
    | undefined;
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
    const readBytes = estimatedCostOf(spec, slot, args, this);
    const growth = growthOf(spec, args);
    if (growth === 0) return readBytes;
    // Only the part of the growth that exceeds the current length is new.
    return readBytes + Math.max(0, growth - this.maxLengthOf(slot, args[0] as Uint8Array));
  }

  /** A large value costs more to write than to read, because it also goes to the disk several times. */
  #withWriteAmplification(bytes: number): number {
    return bytes < this.#deps.admission.limits.longBytes ? bytes : bytes * LARGE_WRITE_COST_FACTOR;
  }

  #zeroIfCheap(bytes: number): number {
    return bytes < this.#deps.admission.limits.expensiveWriteBytes ? 0 : bytes;
  }

  #transactionCost(commands: TransactionBody, slot: Slot): number {
    const costs = costsIn(commands);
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
    return replica?.stateMachine.keyspace.lengthOf(slot, key) ?? 0;
  }
}
