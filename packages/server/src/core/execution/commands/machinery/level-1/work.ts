import { type Slot, WORK_PER_ARGUMENT_BYTES } from "../../../../base/index.ts";
import type { CommandContext, CommandSpec } from "../../types.ts";
import { costsOf, growthAlone, NO_WORK } from "./costs.ts";
import { valuesOf } from "./values.ts";

/**
 * Measures the work of a command at format level 1, in bytes scanned or copied. The measure depends only on the lengths
 * of values, so it is the same on every replica. The outcome of a write must not depend on what is cached or on a
 * host's speed.
 */

/** Returns the work of a command, given the lengths of the values that `valuesOf` lists. */
function workWith(spec: CommandSpec, args: readonly Uint8Array[], lengths: readonly number[]): number {
  const bytes = workOfArguments(args) + growthAlone(spec, args);
  const { work } = costsOf(spec);
  if (work !== undefined) return bytes + work(lengths);
  let looked = 0;
  for (const length of lengths) looked += length;
  // A write reads the value and then creates a new copy of it.
  return bytes + (spec.flags.includes("write") ? 2 * looked : looked);
}

function workOfArguments(args: readonly Uint8Array[]): number {
  let bytes = args.length * WORK_PER_ARGUMENT_BYTES;
  for (const arg of args) bytes += arg.length;
  return bytes;
}

/**
 * Returns the work that a command of a transaction will do in the current state, or undefined if the metadata of a key
 * is not in memory.
 */
export function workOf(
  context: CommandContext,
  slot: Slot,
  spec: CommandSpec,
  args: readonly Uint8Array[],
): number | undefined {
  const lengths: number[] = [];
  if (costsOf(spec).work !== NO_WORK) {
    for (const key of valuesOf(spec, args)) {
      const length = context.lengthOf(slot, key);
      if (length === undefined) return undefined;
      lengths.push(length);
    }
  }
  return workWith(spec, args, lengths);
}
