import { latin1, utf8Bytes } from "../../base/index.ts";
import type { CommandSpec } from "../../execution/commands/index.ts";
import { type Spelling, spelledNames } from "./spelling.ts";

const REDACTED = utf8Bytes("(redacted)");
/** The Redis settings that hold a secret. Those that sherd lacks are included, because a client may still send them. */
const SECRET_SETTINGS = /^(requirepass|masterauth|masteruser|tls-key-file-pass|tls-client-key-file-pass)$/i;

/**
 * Returns a command's name and arguments for display, with passwords redacted. `args` excludes the name of the command
 * and, for a subcommand, the name of the subcommand.
 */
export function redactedCommand(
  spec: CommandSpec,
  args: readonly Uint8Array[],
  spelling: Spelling,
): readonly Uint8Array[] {
  const names = spelledNames(spec, spelling);
  switch (spec.name) {
    case "auth":
    case "acl|setuser":
      return [...names, ...args.map(() => REDACTED)];
    case "hello":
      return [...names, ...args.map((arg, at) => (isHelloSecret(args, at) ? REDACTED : arg))];
    case "migrate":
      return [...names, ...args.map((arg, at) => (isMigrateSecret(args, at) ? REDACTED : arg))];
    case "config|set":
      return [...names, ...args.map((arg, at) => (isSecretValue(args, at) ? REDACTED : arg))];
    default:
      // Spreading a million arguments takes ten times as long.
      return names.concat(args);
  }
}

const word = (bytes: Uint8Array | undefined): string => (bytes === undefined ? "" : latin1(bytes).toLowerCase());
/** Matches the two arguments after AUTH in `HELLO 3 AUTH user password`. */
const isHelloSecret = (args: readonly Uint8Array[], at: number): boolean =>
  word(args[at - 1]) === "auth" || word(args[at - 2]) === "auth";
/** Matches the arguments after AUTH and AUTH2. */
const isMigrateSecret = (args: readonly Uint8Array[], at: number): boolean =>
  isWord(args[at - 1], "auth") || isWord(args[at - 1], "auth2") || isWord(args[at - 2], "auth2");
const isWord = (bytes: Uint8Array | undefined, text: string): boolean =>
  bytes?.length === text.length && word(bytes) === text;
const isSecretValue = (args: readonly Uint8Array[], at: number): boolean =>
  at % 2 === 1 && SECRET_SETTINGS.test(word(args[at - 1]));
