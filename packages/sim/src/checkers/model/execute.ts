import { HASH_COMMANDS } from "./hashes.ts";
import { KEY_COMMANDS } from "./keys.ts";
import type { Command, Commands, Keyspace } from "./keyspace.ts";
import { LIST_COMMANDS } from "./lists.ts";
import { type Expected, Failure, showReply } from "./replies.ts";
import { SCRIPTS } from "./scripts.ts";
import { SET_COMMANDS } from "./sets.ts";
import { SORTED_SET_COMMANDS } from "./sorted-sets.ts";

/** A command with its arguments. Names and options are in lower case. */
export type Argv = readonly string[];
/** One atomic step: a single command, or several between MULTI and EXEC. */
export type Request = readonly Argv[];

const scriptOf = (textOrSha: string | undefined) =>
  Object.entries(SCRIPTS).find(([, { lua, sha }]) => textOrSha === lua || textOrSha === sha);

/** Runs a script. Writes before an error persist, and a SELECT lasts only until the script returns. */
const evaluate: Command = (keys, textOrSha, _keyCount, ...args) => {
  const [, script] = scriptOf(textOrSha) ?? [];
  if (script === undefined) throw new RangeError(`The model does not know the script ${textOrSha}.`);
  const { database } = keys;
  try {
    return script.run({ call: (...argv) => call(keys, argv), pcall: (...argv) => pcall(keys, argv) }, ...args);
  } finally {
    keys.database = database;
  }
};

const COMMANDS: Commands = {
  ...KEY_COMMANDS,
  ...LIST_COMMANDS,
  ...HASH_COMMANDS,
  ...SET_COMMANDS,
  ...SORTED_SET_COMMANDS,
  eval: evaluate,
  evalsha: evaluate,
};

function call(keys: Keyspace, [name = "", ...args]: Argv): Expected {
  const command = COMMANDS[name];
  if (command === undefined) throw new RangeError(`The model does not know the command ${name}.`);
  return command(keys, ...args);
}

function pcall(keys: Keyspace, argv: Argv): Expected {
  try {
    return call(keys, argv);
  } catch (error) {
    if (error instanceof Failure) return error;
    throw error;
  }
}

/** Applies a request and returns its reply. In a transaction, the commands after a failed one still run. */
export function execute(keys: Keyspace, request: Request): Expected {
  const replies = request.map((argv) => pcall(keys, argv));
  return request.length === 1 ? (replies[0] as Expected) : replies;
}

/** For reports: scripts appear by their names. */
export const show = (request: Request): string =>
  request.map((argv) => argv.map((word) => scriptOf(word)?.[0] ?? showReply(word)).join(" ")).join("; ");
