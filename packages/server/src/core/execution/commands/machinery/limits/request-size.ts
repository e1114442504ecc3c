import { encodedBytesOf, ONE_ENTRY_REQUEST_LIMITS, type RequestLimits } from "../../../../base/index.ts";
import type { CommandSpec } from "../../types.ts";
import { type ErrorReply, err } from "../replies/errors.ts";

export const tooManyArguments = (count: number, { argumentsMax }: RequestLimits): string =>
  `the command has ${count} arguments; at most ${argumentsMax} are allowed`;
export const argumentTooLong = (bytes: number, { argumentBytesMax }: RequestLimits): string =>
  `an argument is ${bytes} bytes long; at most ${argumentBytesMax} are allowed`;
export const commandTooLong = ({ commandBytesMax }: RequestLimits): string =>
  `the command is longer than the ${commandBytesMax} bytes that are allowed`;

/** Checks the number and the size of a command's arguments, which exclude its name. */
export function sizeRefusalOf(args: readonly Uint8Array[], limits: RequestLimits): ErrorReply | undefined {
  if (args.length + 1 > limits.argumentsMax) return err(tooManyArguments(args.length + 1, limits));
  const bytes = encodedBytesOf(args);
  if (bytes <= limits.argumentBytesMax) return undefined;
  const long = args.find(({ length }) => length > limits.argumentBytesMax);
  if (long !== undefined) return err(argumentTooLong(long.length, limits));
  return bytes > limits.commandBytesMax ? err(commandTooLong(limits)) : undefined;
}

/** The local commands that may be as large as a write, because they take many keys or only return their argument. */
const LARGE_LOCAL_COMMANDS: ReadonlySet<string> = new Set(["watch", "echo", "ping"]);
/** COMMAND GETKEYS may be large too, because client libraries pass it the command that they are about to send. */
const isGetKeys = ({ name }: CommandSpec, [subcommand]: readonly Uint8Array[]): boolean =>
  name === "command" && ["getkeys".length, "getkeysandflags".length].includes(subcommand?.length ?? 0);

/**
 * Returns an error for a command that exceeds ONE_ENTRY_REQUEST_LIMITS and may not do so. Those limits
 * still apply to:
 * - most local commands, which cannot be processed in parts;
 * - blocking commands, which send their keys again every second;
 * - the text of a script, which is stored in one row.
 */
export function largeCommandRefusalOf(spec: CommandSpec, args: readonly Uint8Array[]): ErrorReply | undefined {
  if (spec.family === "scripting" && spec.opcode !== 0)
    return sizeRefusalOf(args.slice(0, 1), ONE_ENTRY_REQUEST_LIMITS);
  const mayBeLarge =
    spec.opcode === 0 ? LARGE_LOCAL_COMMANDS.has(spec.name) || isGetKeys(spec, args) : !spec.flags.includes("blocking");
  const refusal = mayBeLarge ? undefined : sizeRefusalOf(args, ONE_ENTRY_REQUEST_LIMITS);
  if (refusal === undefined || spec.opcode === 0) return refusal;
  return err(`${refusal.text} for '${spec.name}', as for every command that can block; use fewer keys at once`);
}
