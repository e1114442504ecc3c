import {
  type CommandSpec,
  changesIndex,
  deletesDocuments,
  dropsIndex,
  type ErrorReply,
  err,
  findSubcommand,
  functions,
  type Reply,
  scripts,
  searchCommands,
  wholeKeyspaceCommandOf,
} from "../../../execution/commands/index.ts";
import type { ShardCommand } from "../../dispatch/index.ts";
import { amendCommand, dropCommand } from "../../indexes/index.ts";
import { checkScriptFlush, functionArguments } from "../../keyspace/index.ts";
import { checkPrefixes } from "../checks/index.ts";
import type { Client, SharedState } from "../state/index.ts";

/**
 * Translates an FT command that is sent inside a transaction. Only a proxy's round may contain one, and only if the
 * coordinator can run it in one step. The round's sequence number then makes it safe to repeat.
 */
export function queuedSearchCommand(
  spec: CommandSpec,
  args: readonly Uint8Array[],
  client: Client,
  shared: SharedState,
): ShardCommand | ErrorReply {
  const isDrop = dropsIndex(spec) && deletesDocuments(spec, args) === false;
  const amends = changesIndex(spec) && !dropsIndex(spec);
  const isOneStep = isDrop || amends || spec === searchCommands.create;
  if (client.transaction?.isInRound !== true || client.redirect || !isOneStep) {
    const name = spec.name.toUpperCase();
    return err(`${name} is not allowed inside a transaction. Send it outside MULTI, or in a pipeline without one`);
  }
  if (isDrop) return dropCommand(args[0] as Uint8Array, client.user);
  if (amends) return amendCommand(spec, args, client.user);
  return shared.indexes.createCommand(args, {
    checkPrefixes: (prefixes, writes) => checkPrefixes(client, shared, prefixes, writes),
  });
}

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
