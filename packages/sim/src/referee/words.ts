import type { RespValue } from "@sherd/client/protocol";
import { latin1 } from "sherd/core/base";
import { findCommand, findSubcommand } from "sherd/core/execution/commands";
import { Command } from "sherd/core/proxy/wire";

export const textOf = (word: RespValue | undefined): string => (word instanceof Uint8Array ? latin1(word) : "");

/** Looks a request up in the command table, to find its keys. */
export function commandOf([name = new Uint8Array(), ...args]: readonly Uint8Array[]): Command {
  const named = findCommand(name, 0, name.length);
  const spec = named?.subcommands === undefined || args[0] === undefined ? named : findSubcommand(named, args[0]);
  return new Command("write", spec, args, name);
}
