import { COMMAND_VALUES_BYTES_MAX, type Slot } from "../../base/index.ts";
import { keysAt } from "../admit.ts";
import type { CommandContext, CommandSpec, KeyPositions } from "../types.ts";
import { costsOf } from "./costs.ts";

/** Of a command that is no transaction: where the keys are whose values it looks at. */
export function valuePositions(spec: CommandSpec, args: readonly Uint8Array[]): KeyPositions {
  const { values } = costsOf(spec);
  return typeof values === "function" ? values(args) : (values ?? spec.keys);
}

/** The keys whose values a command looks at. */
export const valuesOf = (spec: CommandSpec, args: readonly Uint8Array[]): readonly Uint8Array[] =>
  spec.commandsIn === undefined
    ? keysAt(valuePositions(spec, args), args)
    : [...spec.commandsIn(args)].flatMap((command) => valuesOf(command.spec, command.args));

/** A command that may look at any number of values: they are counted before it runs. */
export function needsSeveralValues(spec: CommandSpec): boolean {
  const { values = spec.keys } = costsOf(spec);
  return spec.commandsIn !== undefined || (typeof values !== "function" && values.last < 0);
}

/**
 * Whether the values of these keys are more than a command may need in memory; one that is named twice counts once. By the
 * rows' heads, so the answer is the same whatever is in memory. Undefined: a head is not.
 */
export function exceedsValues(context: CommandContext, slot: Slot, keys: readonly Uint8Array[]): boolean | undefined {
  let bytes = 0;
  for (const key of keys) {
    const row = context.head(slot, key);
    if (row === undefined) return undefined;
    if (row !== null) bytes += row.payload.length;
  }
  return bytes > COMMAND_VALUES_BYTES_MAX && distinctBytes(context, slot, keys) > COMMAND_VALUES_BYTES_MAX;
}

function distinctBytes(context: CommandContext, slot: Slot, keys: readonly Uint8Array[]): number {
  let bytes = 0;
  for (const key of new Map(keys.map((each) => [context.latin1(each), each])).values()) {
    bytes += context.head(slot, key)?.payload.length ?? 0;
  }
  return bytes;
}
