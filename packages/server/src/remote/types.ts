import { isUtf8 } from "node:buffer";

export type TargetReply =
  | { readonly type: "stored" }
  | { readonly type: "value"; readonly bytes: Uint8Array }
  | { readonly type: "missing" }
  /** `existed` is undefined if the protocol does not report it. */
  | { readonly type: "deleted"; readonly existed: boolean | undefined }
  /** `kind` groups failures in reports. It is a RESP error prefix, a gRPC status or the code of a client error. */
  | { readonly type: "failed"; readonly kind: string; readonly text: string };

export type ReplyHandler = (reply: TargetReply) => void;

export interface KeyValueTarget {
  put(key: Uint8Array, value: Uint8Array, done: ReplyHandler): void;
  get(key: Uint8Array, done: ReplyHandler): void;
  delete(key: Uint8Array, done: ReplyHandler): void;
  /** Closes immediately. Calls in flight get a failure reply. */
  close(): void;
  /** Describes how commands reach their shard, for reports. It may change after the first replies. */
  readonly route: string;
}

/** The RESP errors and gRPC statuses which mean that the shard has no quorum or did not reply in time. */
const UNAVAILABLE: readonly string[] = ["CLUSTERDOWN", "TRYAGAIN", "INDETERMINATE", "UNAVAILABLE", "DEADLINE_EXCEEDED"];

/** Whether the operation failed because the store could not be reached or could not serve. */
export const isUnavailable = (reply: TargetReply): boolean =>
  reply.type === "failed" && (UNAVAILABLE.includes(reply.kind) || reply.kind.startsWith("SHERD_CLIENT_"));

export const STORED: TargetReply = { type: "stored" };
export const MISSING: TargetReply = { type: "missing" };
export const DELETED: TargetReply = { type: "deleted", existed: true };
export const DELETED_NOTHING: TargetReply = { type: "deleted", existed: false };
export const DELETED_UNKNOWN: TargetReply = { type: "deleted", existed: undefined };

/** Turns a callback into a promise: `await replyOf((done) => target.get(key, done))`. */
export function replyOf(start: (done: ReplyHandler) => void): Promise<TargetReply> {
  return new Promise(start);
}

const SHOWN_CHARACTERS_MAX = 200;
/** The longest character in UTF-8. */
const CHARACTER_BYTES_MAX = 4;
/** These characters control a terminal, break or reorder a line, or are invisible. */
const UNPRINTABLE = /[\p{Cc}\p{Bidi_Control}\u2028\u2029\u200b\ufeff]/gu;
const NOT_ASCII = /[\u007f-\u00ff]/g;

const hexOf = (character: string, digits: number): string => character.charCodeAt(0).toString(16).padStart(digits, "0");

export const escapeUnprintable = (text: string): string =>
  text.replace(UNPRINTABLE, (character) => `\\u${hexOf(character, 4)}`);

/**
 * Formats bytes for display, in quotes and truncated. UTF-8 is shown as text, with control characters escaped as in
 * JSON. In other data, each byte that is not printable ASCII is escaped, such as `\xff`.
 */
export function describeBytes(bytes: Uint8Array): string {
  const start = Buffer.from(bytes.subarray(0, SHOWN_CHARACTERS_MAX * CHARACTER_BYTES_MAX));
  const text = isUtf8(bytes)
    ? escapeUnprintable(JSON.stringify(start.toString()))
    : JSON.stringify(start.toString("latin1")).replace(NOT_ASCII, (byte) => `\\x${hexOf(byte, 2)}`);
  const characters = Array.from(text);
  if (characters.length <= SHOWN_CHARACTERS_MAX) return text;
  return `${characters.slice(0, SHOWN_CHARACTERS_MAX).join("")}... (${bytes.length} bytes)`;
}

export function describeReply(reply: TargetReply): string {
  switch (reply.type) {
    case "value":
      return `the value ${describeBytes(reply.bytes)}`;
    case "failed":
      return `an error: ${reply.text}`;
    case "deleted":
      return reply.existed === false ? "nothing to delete" : "deleted";
    default:
      return reply.type;
  }
}

/** Adds a period unless the text already ends a sentence, as messages from other components may. */
export const sentence = (text: string): string => (/[.!?]$/.test(text) ? text : `${text}.`);

/** Returns the message of an error reply, and says what to do if a password is missing. */
export const errorReplyText = ({ kind, message }: { readonly kind: string; readonly message: string }): string =>
  kind === "NOAUTH" ? `${sentence(message)} No password was given: set SHERD_PASSWORD, or pass --password` : message;
