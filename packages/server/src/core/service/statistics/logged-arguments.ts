import { ByteWriter, utf8Bytes } from "../../base/index.ts";
import { type CommandSpec, type TransactionBody, unwrapRestrictedScript } from "../../execution/commands/index.ts";
import { SLOWLOG_ARG_BYTES_MAX, SLOWLOG_ARGS_MAX } from "./command-log.ts";
import { redactedCommand } from "./redacted-command.ts";
import { LOWER_CASE, type Spelling, spelledNames } from "./spelling.ts";

const EXEC = { name: "exec", opcode: 0 };
const SPACE = utf8Bytes(" ");
/** The name EXEC takes one argument of the entry, and the note on omitted commands takes another. */
const QUEUED_COMMANDS_MAX = SLOWLOG_ARGS_MAX - 2;
/** This leaves room for the note on omitted bytes, so that the log does not truncate the argument again. */
const QUEUED_COMMAND_BYTES_MAX = SLOWLOG_ARG_BYTES_MAX - 28;

/**
 * Returns what a command log shows for a command, including the command's name.
 *
 * A transaction runs as one request, so its commands cannot be timed separately. It is shown as `exec`, followed by one
 * argument for each of its commands, such as `lrange jobs 0 -1`. They are decoded from the request, so a transaction
 * that is not logged costs nothing.
 */
export function loggedArguments(
  spec: CommandSpec,
  args: readonly Uint8Array[],
  spelling: Spelling,
): readonly Uint8Array[] {
  if (spec.commandsIn === undefined) return wordsOf(spec, args, spelling);
  return [...spelledNames(EXEC, spelling), ...transactionArguments(spec.commandsIn(args))];
}

function wordsOf(spec: CommandSpec, args: readonly Uint8Array[], spelling: Spelling): readonly Uint8Array[] {
  const command = unwrapRestrictedScript(spec, args) ?? { spec, args };
  return redactedCommand(command.spec, command.args, spelling);
}

function transactionArguments(commands: TransactionBody): Uint8Array[] {
  const shown: Uint8Array[] = [];
  for (const { spec, args } of commands) {
    // SCRIPT and FUNCTION are queued as internal commands, whose arguments differ from those that the client sent.
    const isInternal = /^(script|function)\|/.test(spec.name);
    shown.push(isInternal ? utf8Bytes(spec.name.replace("|", " ")) : joinAndTruncate(wordsOf(spec, args, LOWER_CASE)));
    if (shown.length === QUEUED_COMMANDS_MAX) break;
  }
  const omitted = commands.length - shown.length;
  return omitted === 0 ? shown : [...shown, utf8Bytes(`... (${omitted} more commands)`)];
}

/** Joins the words with spaces. Only the bytes that are shown are copied, because a word may be a large value. */
function joinAndTruncate(words: readonly Uint8Array[]): Uint8Array {
  const out = new ByteWriter(SLOWLOG_ARG_BYTES_MAX);
  let fullLength = 0;
  const append = (bytes: Uint8Array): void => {
    const room = QUEUED_COMMAND_BYTES_MAX - out.length;
    if (room > 0) out.bytes(bytes.subarray(0, room));
    fullLength += bytes.length;
  };
  for (const word of words) {
    if (fullLength > 0) append(SPACE);
    append(word);
  }
  if (fullLength > out.length) out.bytes(utf8Bytes(`... (${fullLength - out.length} more bytes)`));
  return out.view();
}
