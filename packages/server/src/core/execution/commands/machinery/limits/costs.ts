/**
 * Estimates of what a command will cost, which admission control, batching and prefetching use before it runs. They
 * never decide what a command does, so they may be tuned freely. The limits of a running command are in
 * `work-limits.ts`.
 */

import { type CommandSpec, type CostEstimate, type KeyPositions, NO_KEYS } from "../../types.ts";
import { keysAt } from "../arguments/validate.ts";

/** The `workAtMost` of a command whose work does not depend on the length of its values. */
export const NO_WORK = (): number => 0;

/** The cost of a command that only replaces or deletes keys, or reads only their metadata. */
export const READS_NO_VALUE: CostEstimate = { values: NO_KEYS };
/**
 * The cost of a command that needs its values in memory, but does no work that grows with their length. It replies
 * with a view of a value, as GET does, or with a small part of it.
 */
export const NO_SCAN_OR_COPY: CostEstimate = { workAtMost: NO_WORK };

/** Returns the positions of the keys whose values a command reads. The command must not be a transaction. */
export function valueKeyPositions({ cost, keys }: CommandSpec, args: readonly Uint8Array[]): KeyPositions {
  const { values = keys } = cost;
  return typeof values === "function" ? values(args) : values;
}

/** Returns the keys whose values a command reads. The command must not be a transaction. */
export const valueKeysOf = (spec: CommandSpec, args: readonly Uint8Array[]): readonly Uint8Array[] =>
  keysAt(valueKeyPositions(spec, args), args);

/** Returns true if a command reads the value of a key at a fixed position. */
export const readsValues = (spec: CommandSpec, args: readonly Uint8Array[]): boolean =>
  valueKeyPositions(spec, args).first !== 0;
