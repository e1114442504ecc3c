import {
  type GroupId,
  LEVEL_1_TRANSACTION_WORK_MAX,
  LEVEL_2_COMMAND_VALUES_BYTES_MAX,
  latin1,
  SherdError,
  type Slot,
  utf8,
} from "../../../../base/index.ts";
import type { Reply } from "../../types.ts";

export type ErrorReply = Extract<Reply, { readonly type: "error" }>;

/** An error reply is a single line, so line breaks in quoted client input must not end it early. */
const oneLine = (text: string): string => text.replace(/[\r\n]/g, " ");

/**
 * Creates an error reply. A text that applications may match on must equal Redis' text exactly. Any other text should
 * say what to do.
 */
export const errorReply = (kind: string, text: string): ErrorReply => ({ type: "error", kind, text: oneLine(text) });
export const err = (text: string): ErrorReply => errorReply("ERR", text);

export const SYNTAX_ERROR: ErrorReply = err("syntax error");
export const NOT_AN_INTEGER: ErrorReply = err("value is not an integer or out of range");
export const WRONG_TYPE: Reply = errorReply("WRONGTYPE", "Operation against a key holding the wrong kind of value");

/** Error texts quote at most this much client input, because an argument can be many megabytes long. */
const QUOTED_BYTES_MAX = 128;

export const quoted = (bytes: Uint8Array, bytesMax: number = QUOTED_BYTES_MAX): string =>
  utf8(bytes.subarray(0, bytesMax));

/** Stands for an argument that may be a password. */
export const REDACTED = "(redacted)";

/** Quotes an unknown name. It ends at the first separator, because it may be a whole line such as `AUTH password`. */
export const quotedName = (bytes: Uint8Array): string => quoted(bytes).replace(/([\s=:<>]).+/s, `$1${REDACTED}`);

/** Unlike Redis, this quotes no argument, because the command may be a mistyped AUTH. */
export const unknownCommand = (name: Uint8Array, args: readonly Uint8Array[]): ErrorReply =>
  err(`unknown command '${quotedName(name)}', with args beginning with: ${args.length === 0 ? "" : `'${REDACTED}' `}`);

export const unknownSubcommand = (container: string, name: Uint8Array): ErrorReply =>
  err(`unknown subcommand '${quotedName(name)}'. Try ${container.toUpperCase()} HELP.`);

/** The error for a known subcommand with invalid arguments. */
export const wrongForm = (container: string, name: string): ErrorReply =>
  err(`unknown subcommand or wrong number of arguments for '${name}'. Try ${container} HELP.`);

export const wrongArity = (command: string): ErrorReply => err(`wrong number of arguments for '${command}' command`);

export const keyTooLong = (keyBytes: number, keyBytesMax: number): Reply =>
  err(`key is ${keyBytes} bytes long; at most ${keyBytesMax} are allowed`);

/** This is enough to recognize a key, and short enough for a log line. */
const KEY_SHOWN_BYTES_MAX = 64;

function shownKey(key: Uint8Array): string {
  const text = latin1(key.subarray(0, KEY_SHOWN_BYTES_MAX)).replace(
    /[^\x20-\x7e]|["\\]/g,
    (character) => `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`,
  );
  return key.length > KEY_SHOWN_BYTES_MAX ? `"${text}..."` : `"${text}"`;
}

export const crossSlot = (first: Uint8Array, firstSlot: Slot, other: Uint8Array, otherSlot: Slot): Reply =>
  errorReply(
    "CROSSSLOT",
    `Keys in request don't hash to the same slot: ${shownKey(first)} is in slot ${firstSlot}, ${shownKey(other)} in slot ` +
      `${otherSlot}. Send them one by one, or give them the same {hash tag}.`,
  );

/**
 * The error for keys in different shards, for a client that may combine any slots of one shard. It starts with Redis
 * Cluster's text, which applications match on. Below format level 3 a script can receive this error and store it, so
 * the text must never change.
 */
export const crossShard = (
  first: Uint8Array,
  shard: GroupId | undefined,
  other: Uint8Array,
  otherShard: GroupId | undefined,
): ErrorReply =>
  errorReply(
    "CROSSSLOT",
    `Keys in request don't hash to the same slot, nor lie in one shard: ${shownKey(first)} is in shard ${shard ?? "none"}, ` +
      `${shownKey(other)} in shard ${otherShard ?? "none"}. Give them the same {hash tag}: keys with it are always together.`,
  );

/** Returns true for the error that a command's keys are not in the same slot or shard. */
export const isCrossSlotError = (reply: Reply): boolean => reply.type === "error" && reply.kind === "CROSSSLOT";

/** The reply to a write that may or may not have taken effect, or may still do so. */
export const INDETERMINATE: ErrorReply = errorReply(
  "INDETERMINATE",
  "the outcome is not known: the write may or may not have taken effect",
);

// Entries of format levels 1 and 2 can fail with the next two errors. Their texts must therefore never change.
export const TOO_MUCH_WORK: Reply = err(
  new SherdError(
    "SHERD_TRANSACTION_TOO_COSTLY",
    `This transaction's commands look at or copy more than ${LEVEL_1_TRANSACTION_WORK_MAX} bytes together, repeats counted.`,
  ).message,
);

export const VALUES_TOO_LARGE: Reply = err(
  new SherdError(
    "SHERD_VALUES_TOO_LARGE",
    `The values of this command's keys are more than ${LEVEL_2_COMMAND_VALUES_BYTES_MAX} bytes together.`,
  ).message,
);

/** The first sentence is that of Redis, which some clients match. Sessions store this text, so it is part of level 6. */
export const READ_ONLY: ErrorReply = errorReply(
  "READONLY",
  "You can't write against a read only replica. This cluster is read-only until it is promoted, or until CONFIG SET read-only no succeeds.",
);
