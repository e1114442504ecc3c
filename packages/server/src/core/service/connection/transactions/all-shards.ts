import {
  type CommandSpec,
  findSubcommand,
  functions,
  type Reply,
  scripts,
  wholeKeyspaceCommandOf,
} from "../../../execution/commands/index.ts";
import type { ShardCommand } from "../../dispatch/index.ts";
import { checkScriptFlush, functionArguments } from "../../keyspace/index.ts";

/**
 * Translates a command on all shards, such as KEYS, FLUSHDB or FUNCTION LOAD, into the internal command that the
 * coordinator runs in a transaction. Returns an error for invalid arguments, and undefined for any other command. The
 * caller must have checked the arity.
 */
export function commandOnAllShards(spec: CommandSpec, args: readonly Uint8Array[]): ShardCommand | Reply | undefined {
  const whole = wholeKeyspaceCommandOf(spec);
  if (whole !== undefined) return { spec: whole, args };
  const [name, ...rest] = args;
  const named = name && findSubcommand(spec, name)?.name;
  const ofFunctions = Object.values(functions).find((one) => one.name === named);
  if (ofFunctions !== undefined) return { spec: ofFunctions, args: functionArguments(ofFunctions, rest, false) };
  switch (named) {
    case "script|load":
      return { spec: scripts.load, args: rest };
    case "script|exists":
      return { spec: scripts.exists, args: rest };
    case "script|show":
      return { spec: scripts.show, args: rest };
    case "script|flush":
      return checkScriptFlush(rest) ?? { spec: scripts.flush, args: [] };
    default:
      return undefined;
  }
}
