import { type Index, index, type Term, term } from "../base/index.ts";
import type { OutMessage } from "./types.ts";

/** `MessageType::MsgAppend` in eraftpb.proto. */
const MSG_APPEND = 3;
/** The fields 1 to 6 of `Message` are varints, and are encoded first. Field 5 is `log_term`, and 6 is `index`. */
const LOG_TERM_KEY = 5 << 3;
const INDEX_KEY = 6 << 3;

/** Returns the term of the entry that precedes the entries of an append, or undefined for any other message. */
export function previousTermOf(message: OutMessage): Term | undefined {
  return message.type === MSG_APPEND ? term(fieldOf(message, LOG_TERM_KEY)) : undefined;
}

/** Returns the index of the entry that precedes the entries of an append, or undefined for any other message. */
export function previousIndexOf(message: OutMessage): Index | undefined {
  return message.type === MSG_APPEND ? index(fieldOf(message, INDEX_KEY)) : undefined;
}

/** Whether an encoded message is an append. Its type is field 1. */
export const isAppend = (bytes: Uint8Array): boolean => bytes[0] === 1 << 3 && bytes[1] === MSG_APPEND;

function fieldOf(message: OutMessage, wantedKey: number): number {
  const bytes = message.parts?.[0] ?? message.bytes;
  for (let at = 0; at < bytes.length && (bytes[at] as number) <= wantedKey; at += 1) {
    const key = bytes[at];
    let value = 0;
    for (let scale = 1, byte = 0x80; byte >= 0x80; scale *= 0x80) {
      at += 1;
      byte = bytes[at] as number;
      value += (byte & 0x7f) * scale;
    }
    if (key === wantedKey) return value;
  }
  return 0;
}
