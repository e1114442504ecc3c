import { COMMAND_VALUES_BYTES_MAX, type Slot, TRANSACTION_WORK_MAX, VALUE_BYTES_MAX } from "../base/index.ts";
import { lastKey } from "./admit.ts";
import { valueKeyPositions } from "./costs.ts";
import { costsIn, movesValues, workAtMost } from "./transaction-costs.ts";
import type { CommandSpec, CommandsIn } from "./types.ts";

/** Of values in a state that is not there yet: the one in which a write that waits will be applied. */
export interface LengthsAhead {
  /** The value of this key is certainly not longer then. */
  longest(slot: Slot, key: Uint8Array): number;
  /** The write may give keys what others have. */
  moves(): void;
}

/**
 * What applying a write may cost every replica, of strings never less than it does cost: bytes of values that it brings into memory
 * and makes, beyond its arguments and its `growth`. Of a transaction also all that its commands look at or copy
 * (`workWith`), which may be much more; any other command does at most twice its weight, because it copies a value once.
 */
export function weightOf(spec: CommandSpec, slot: Slot, args: readonly Uint8Array[], lengths: LengthsAhead): number {
  if (spec.commandsIn !== undefined) return weightOfTransaction(spec.commandsIn(args), slot, args, lengths);
  // The row of a value with members is short, however many it has, and nobody can tell which pages will be touched.
  if (spec.isOnMembers === true) return 0;
  const values = valueKeyPositions(spec, args);
  if (values.first === 0) return 0;
  let looked = 0;
  for (let at = values.first - 1, last = lastKey(values, args.length); at <= last; at += values.step)
    looked += lengths.longest(slot, args[at] as Uint8Array);
  if (movesValues(spec, args)) lengths.moves();
  return Math.min(COMMAND_VALUES_BYTES_MAX, looked);
}

function weightOfTransaction(
  commands: CommandsIn,
  slot: Slot,
  args: readonly Uint8Array[],
  lengths: LengthsAhead,
): number {
  const costs = costsIn(commands);
  // All of its arguments, and what its commands ask for beyond them: no value of it grows by more.
  const growth = (args[0] as Uint8Array).length + costs.growth;
  let looked = 0;
  const longest = costs.values.map(({ key, times }) => {
    const length = lengths.longest(slot, key);
    looked += times * length;
    return length;
  });
  /** `least`: every value may be so long before it grows. */
  const work = (least: number): number =>
    workAtMost(
      costs,
      longest.map((length) => Math.min(VALUE_BYTES_MAX, Math.max(length, least) + growth)),
    );
  const most = work(costs.moves ? looked : 0);
  if (costs.moves) lengths.moves();
  return Math.min(COMMAND_VALUES_BYTES_MAX, looked) + Math.min(TRANSACTION_WORK_MAX, most);
}
