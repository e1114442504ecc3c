import { KEY_BYTES_MAX, LEVEL_NEWEST, requestLimitsAt } from "../../core/base/index.ts";
import {
  arityFits,
  checkArguments,
  commandByName,
  keysOf,
  shardCommandOf,
  sizeRefusalOf,
  wholeKeyspaceCommandOf,
} from "../../core/execution/commands/index.ts";
import { decodeFunctions, InvalidRdb, openPayload } from "../../core/rdb/index.ts";
import type { CodeCheck, Command } from "../data/index.ts";
import { keyword, Unsupported } from "./rewrite.ts";

const LIMITS = requestLimitsAt(LEVEL_NEWEST);

/**
 * Throws Unsupported for a command that sherd refuses in every state, for example because it does not know an option.
 * That way an import can name the command before it stores anything, and a copier can stop before it. Returns its keys.
 */
export function mustBeValid(command: Command): readonly Uint8Array[] {
  const [name, ...args] = wordsOf(command);
  const named = commandByName(name as Uint8Array);
  const spec = named && (wholeKeyspaceCommandOf(named) ?? shardCommandOf(named, args));
  if (spec === undefined || !arityFits(spec, args.length)) return [];
  // The reasons do not include the sizes, because the report has one line for each reason.
  if (sizeRefusalOf(args, LIMITS) !== undefined) throw new Unsupported("the command exceeds sherd's size limits");
  const refusal = checkArguments(spec, args, LEVEL_NEWEST);
  if (refusal?.type === "error") throw new Unsupported(`sherd refuses ${spec.name.toUpperCase()}: ${refusal.text}`);
  const keys = keysOf(spec, args);
  if (keys.some(({ length }) => length > KEY_BYTES_MAX))
    throw new Unsupported(`a key is longer than ${KEY_BYTES_MAX / 1024} KiB`);
  return keys;
}

const wordsOf = (command: Command): Uint8Array[] =>
  command.map((word) => (typeof word === "string" ? Buffer.from(word) : word));

/** Returns why sherd would refuse the code in a FUNCTION or SCRIPT command, whatever libraries it has. */
export function whyCodeRefused(command: Command, check: CodeCheck): string | undefined {
  const words = wordsOf(command);
  if (`${keyword(words[0])} ${keyword(words[1])}` === "script load") return check.script(words.at(-1) as Uint8Array);
  const codes = librariesIn(command);
  if (typeof codes === "string") return codes;
  return codes.map((code) => check.function(code, true)).find((reason) => reason !== undefined);
}

/** Returns the code of the function libraries that a command loads, or why it cannot be read. */
export function librariesIn(command: Command): readonly Uint8Array[] | string {
  const words = wordsOf(command);
  const name = `${keyword(words[0])} ${keyword(words[1])}`;
  const last = words.at(-1) as Uint8Array;
  if (name === "function load") return [last];
  if (name !== "function restore") return [];
  const payload = openPayload(words[2] ?? last, false);
  if (payload === undefined) return "FUNCTION RESTORE has a payload of an unknown version";
  try {
    return decodeFunctions(payload, LIMITS.argumentBytesMax);
  } catch (error) {
    if (error instanceof InvalidRdb) return error.message;
    throw error;
  }
}
