import { LEVEL_2_COMMAND_VALUES_BYTES_MAX, type Slot } from "../../../../base/index.ts";
import type { CommandContext, CommandSpec, KeyPositions } from "../../types.ts";
import { keysAt } from "../arguments/validate.ts";
import { costsOf } from "./costs.ts";

/** Returns the positions of the keys whose values a command reads. The command must not be a transaction. */
export function valuePositions(spec: CommandSpec, args: readonly Uint8Array[]): KeyPositions {
  const { values } = costsOf(spec);
  return typeof values === "function" ? values(args) : (values ?? spec.keys);
}

/** Returns the keys whose values a command or transaction reads. */
export const valuesOf = (spec: CommandSpec, args: readonly Uint8Array[]): readonly Uint8Array[] =>
  spec.commandsIn === undefined
    ? keysAt(valuePositions(spec, args), args)
    : [...spec.commandsIn(args)].flatMap((command) => valuesOf(command.spec, command.args));

/** Returns true if the command can read any number of values, whose total size must be checked before it runs. */
export function needsSeveralValues(spec: CommandSpec): boolean {
  const { values = spec.keys } = costsOf(spec);
  return spec.commandsIn !== undefined || (typeof values !== "function" && values.last < 0);
}

/**
 * Returns true if the values of these keys together exceed what one command may load. A repeated key counts once. Only
 * metadata is used, so the result does not depend on which values are cached. Returns undefined if metadata is not in
 * memory.
 */
export function exceedsValues(context: CommandContext, slot: Slot, keys: readonly Uint8Array[]): boolean | undefined {
  let bytes = 0;
  for (const key of keys) {
    const row = context.metadata(slot, key);
    if (row === undefined) return undefined;
    if (row !== null) bytes += row.payload.length;
  }
  return (
    bytes > LEVEL_2_COMMAND_VALUES_BYTES_MAX && distinctBytes(context, slot, keys) > LEVEL_2_COMMAND_VALUES_BYTES_MAX
  );
}

function distinctBytes(context: CommandContext, slot: Slot, keys: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const key of new Map(keys.map((each) => [context.latin1(each), each])).values()) {
    bytes += context.metadata(slot, key)?.payload.length ?? 0;
  }
  return bytes;
}
