import {
  type CommandSpec,
  findSubcommand,
  type Reply,
  scripts,
  wholeKeyspaceCommandOf,
} from "../../../execution/commands/index.ts";
import type { ShardCommand } from "../../dispatch/index.ts";
import { checkScriptFlush } from "../../keyspace/index.ts";

/**
 * Translates a command on all shards, such as KEYS, FLUSHDB or SCRIPT LOAD, into the internal command that the
 * coordinator runs in a transaction. Returns an error for invalid arguments, and undefined for any other command. The
 * caller must have checked the arity.
 */
export function commandOnAllShards(spec: CommandSpec, args: readonly Uint8Array[]): ShardCommand | Reply | undefined {
  const whole = wholeKeyspaceCommandOf(spec);
  if (whole !== undefined) return { spec: whole, args };
  const [name, ...rest] = args;
  switch (name && findSubcommand(spec, name)?.name) {
    case "script|load":
      return { spec: scripts.load, args: rest };
    case "script|exists":
      return { spec: scripts.exists, args: rest };
    case "script|flush":
      return checkScriptFlush(rest) ?? { spec: scripts.flush, args: [] };
    default:
      return undefined;
  }
}
