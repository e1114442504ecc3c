import { type Index, index, type Term, term } from "../base/index.ts";
import type { OutMessage } from "./types.ts";

/** The values of `MessageType` in eraftpb.proto. */
const MSG_APPEND = 3;
const MSG_REQUEST_VOTE = 5;
const MSG_HEARTBEAT = 8;
const MSG_REQUEST_PRE_VOTE = 17;
/** The fields 1 to 6 of `Message` are varints, and are encoded first. The last are `term`, `log_term` and `index`. */
const TERM_KEY = 4 << 3;
const LOG_TERM_KEY = 5 << 3;
const INDEX_KEY = 6 << 3;
/** Each entry follows as field 7, which begins with its length. */
const ENTRY_KEY = (7 << 3) | 2;

/** Returns the term of the entry that precedes the entries of an append, or undefined for any other message. */
export function previousTermOf(message: OutMessage): Term | undefined {
  return message.type === MSG_APPEND ? term(fieldOf(message.parts?.[0] ?? message.bytes, LOG_TERM_KEY)) : undefined;
}

/** Returns the index of the entry that precedes the entries of an append, or undefined for any other message. */
export function previousIndexOf(message: OutMessage): Index | undefined {
  return message.type === MSG_APPEND ? index(fieldOf(message.parts?.[0] ?? message.bytes, INDEX_KEY)) : undefined;
}

export const hasEntries = (append: OutMessage): boolean =>
  append.parts !== undefined || fieldOf(append.bytes, ENTRY_KEY) > 0;

/** The type of an encoded message is field 1. */
const hasType = (bytes: Uint8Array, type: number): boolean => bytes[0] === 1 << 3 && bytes[1] === type;

export const isAppend = (bytes: Uint8Array): boolean => hasType(bytes, MSG_APPEND);
export const isFromLeader = (bytes: Uint8Array): boolean => isAppend(bytes) || hasType(bytes, MSG_HEARTBEAT);
export const isVoteRequest = (bytes: Uint8Array): boolean => hasType(bytes, MSG_REQUEST_VOTE);
export const isPreVoteRequest = (bytes: Uint8Array): boolean => hasType(bytes, MSG_REQUEST_PRE_VOTE);

export const termOf = (bytes: Uint8Array): number => fieldOf(bytes, TERM_KEY);

function fieldOf(bytes: Uint8Array, wantedKey: number): number {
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
