import { bytesEqual, LEVEL_2_VALUE_BYTES_MAX, PAGING, WORK_PER_ARGUMENT_BYTES } from "../../../../base/index.ts";
import type { CommandSpec, TransactionBody, TransactionCosts, ValueRead } from "../../types.ts";
import { lastKeyIndex } from "../arguments/validate.ts";
import { NO_WORK, readsValues, valueKeysOf } from "./costs.ts";

/**
 * Returns the bytes that a command may add to rows beyond its own arguments. In a transaction, writes to the same key
 * add up, because each creates a new value.
 */
export function growthOf(spec: CommandSpec, args: readonly Uint8Array[]): number {
  if (spec.commandsIn !== undefined) return costsIn(spec.commandsIn(args)).growth;
  return growthInPages(spec.cost.growth?.(args) ?? 0);
}

/** A write at a large offset adds at most one page, because holes are not stored. */
const growthInPages = (growth: number): number => (growth > PAGING.editedRowBytesMax ? PAGING.stringPageBytes : growth);

export function costsIn(commands: TransactionBody): TransactionCosts {
  if (commands.costs === undefined) {
    const costs = new CostAccumulator();
    for (const { spec, args } of commands) costs.add(spec, args);
    commands.costs = costs;
  }
  const { costs } = commands;
  if (costs.growth === costs.pagedGrowth) return costs;
  return {
    ...costs,
    growth: costs.pagedGrowth,
    growthMost: Math.min(costs.growthMost, PAGING.editedRowBytesMax),
    work: costs.work - costs.growth + costs.pagedGrowth,
  };
}

/** Returns true for a write that reads values and has a second key, such as COPY, RENAME or BITOP. */
function movesValues(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
  const { keys, flags } = spec;
  return lastKeyIndex(keys, args.length) >= keys.first && readsValues(spec, args) && flags.includes("write");
}

/** Accumulates the estimated cost of a transaction while its commands are being queued or validated. */
export class CostAccumulator implements TransactionCosts {
  readonly #copies: boolean;
  growth = 0;
  growthMost = 0;
  pagedGrowth = 0;
  argumentBytes = 0;
  work = 0;
  moves = false;
  readonly values: ValueRead[] = [];
  readonly others: { readonly workAtMost: (lengths: readonly number[]) => number; readonly at: readonly number[] }[] =
    [];

  /** Pass `copies` if the arguments are short-lived. Otherwise views of the keys are kept. */
  constructor(copies = false) {
    this.#copies = copies;
  }

  add(spec: CommandSpec, args: readonly Uint8Array[]): void {
    const growth = Math.min(spec.cost.growth?.(args) ?? 0, LEVEL_2_VALUE_BYTES_MAX);
    let bytes = 0;
    for (const arg of args) bytes += arg.length;
    this.growth += growth;
    this.pagedGrowth += growthInPages(growth);
    this.growthMost = Math.max(this.growthMost, growth);
    this.argumentBytes += bytes;
    this.work += args.length * (WORK_PER_ARGUMENT_BYTES + (spec.cost.workPerArgument ?? 0)) + bytes + growth;
    this.moves ||= movesValues(spec, args);
    const keys = valueKeysOf(spec, args);
    const most = spec.cost.workAtMost;
    if (most === undefined) {
      // A write reads the value and then creates a new copy of it.
      const times = spec.flags.includes("write") ? 2 : 1;
      for (const key of keys) this.#addRead(key, times);
    } else {
      const at = keys.map((key) => this.#addRead(key, 0));
      if (most !== NO_WORK) this.others.push({ workAtMost: most, at });
    }
  }

  /**
   * Records a read and returns the value's index. Only consecutive reads of a key are merged, which is the common case.
   */
  #addRead(key: Uint8Array, work: number): number {
    const last = this.values.at(-1);
    if (last === undefined || !bytesEqual(last.key, key)) {
      return this.values.push({ key: this.#copies ? key.slice() : key, times: 1, work }) - 1;
    }
    last.times += 1;
    last.work += work;
    return this.values.length - 1;
  }
}

/** Returns an upper bound on a transaction's work if its values have at most these lengths. */
export function workAtMost({ work, values, others }: TransactionCosts, lengths: readonly number[]): number {
  let sum = work;
  for (let at = 0; at < values.length; at += 1) sum += (values[at] as ValueRead).work * (lengths[at] as number);
  for (const other of others) sum += other.workAtMost(other.at.map((position) => lengths[position] as number));
  return sum;
}
