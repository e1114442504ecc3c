import { utf8Bytes } from "../../core/base/index.ts";
import { type CommandSpec, commandByName, findSubcommand } from "../../core/execution/commands/index.ts";

/** Looks up the Redis command as which a call is executed and checked against ACL rules. */
function command(name: string, subcommand?: string): CommandSpec {
  const named = commandByName(utf8Bytes(name));
  const spec = named && subcommand !== undefined ? findSubcommand(named, utf8Bytes(subcommand)) : named;
  if (spec === undefined) throw new Error(`the command table has ${name} ${subcommand ?? ""}`);
  return spec;
}

export const GET: CommandSpec = command("get");
export const SET: CommandSpec = command("set");
export const DEL: CommandSpec = command("del");
export const INCRBY: CommandSpec = command("incrby");
export const SCAN: CommandSpec = command("scan");
export const CLUSTER_SHARDS: CommandSpec = command("cluster", "shards");
