import {
  LEVEL_1_TRANSACTION_WORK_MAX,
  LEVEL_2_COMMAND_VALUES_BYTES_MAX,
  LEVEL_2_VALUE_BYTES_MAX,
  type Slot,
} from "../../../../base/index.ts";
import type { CommandSpec, TransactionBody } from "../../types.ts";
import { lastKeyIndex } from "../arguments/validate.ts";
import { valueKeyPositions } from "./costs.ts";
import { estimatedRestoredBytes, RESTORE_OPCODE } from "./restore-limits.ts";
import { costsIn, workAtMost } from "./transaction-costs.ts";

/** Predicts the lengths of values in the future state to which a pending write will be applied. */
export interface FutureLengths {
  /** Returns an upper bound on the length that the key's value will have then. */
  maxLengthOf(slot: Slot, key: Uint8Array): number;
}

/**
 * Estimates what applying a write costs each replica: the bytes of the values that it loads and creates, excluding its
 * arguments and its `growth`. For strings in one row this is an upper bound. The estimate of a transaction also
 * includes everything that its commands scan or copy, which can be much more. Any other command copies a value at most
 * once, so its work is at most twice the estimate.
 */
export function estimatedCostOf(
  spec: CommandSpec,
  slot: Slot,
  args: readonly Uint8Array[],
  lengths: FutureLengths,
): number {
  if (spec.commandsIn !== undefined) return costOfTransaction(spec.commandsIn(args), slot, args, lengths);
  if (spec.opcode === RESTORE_OPCODE) return estimatedRestoredBytes(args[2] as Uint8Array);
  // A collection's head row is short at any size, and the pages that the command will touch cannot be predicted.
  if (spec.isOnCollection === true) return 0;
  const values = valueKeyPositions(spec, args);
  if (values.first === 0) return 0;
  let readBytes = 0;
  for (let at = values.first - 1, last = lastKeyIndex(values, args.length); at <= last; at += values.step)
    readBytes += lengths.maxLengthOf(slot, args[at] as Uint8Array);
  return Math.min(LEVEL_2_COMMAND_VALUES_BYTES_MAX, readBytes) + (spec.cost.workPerArgument ?? 0) * args.length;
}

function costOfTransaction(
  commands: TransactionBody,
  slot: Slot,
  args: readonly Uint8Array[],
  lengths: FutureLengths,
): number {
  const costs = costsIn(commands);
  // No value can grow by more than the size of the encoded transaction plus the `growth` of its commands.
  const growth = (args[0] as Uint8Array).length + costs.growth;
  let readBytes = 0;
  const longest = costs.values.map(({ key, times }) => {
    const length = lengths.maxLengthOf(slot, key);
    readBytes += times * length;
    return length;
  });
  /** `least` is a length that any of the values may have before it grows, because values can move between keys. */
  const work = (least: number): number =>
    workAtMost(
      costs,
      longest.map((length) => Math.min(LEVEL_2_VALUE_BYTES_MAX, Math.max(length, least) + growth)),
    );
  const most = work(costs.moves ? readBytes : 0);
  return Math.min(LEVEL_2_COMMAND_VALUES_BYTES_MAX, readBytes) + Math.min(LEVEL_1_TRANSACTION_WORK_MAX, most);
}
