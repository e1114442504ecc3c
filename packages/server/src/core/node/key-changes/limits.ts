import { PEER_FRAME_BYTES_TARGET } from "../../base/index.ts";

/** A message is dropped while more than this is queued for its node, because Raft's messages use the same link. */
export const QUEUED_BYTES_MAX: number = 8 * 1024 * 1024;
/** The size of a key or an event in a message, in addition to the key's bytes. */
export const ITEM_BYTES = 32;

/** Divides items among messages of about the size of a frame. There is always at least one. */
export function splitIntoMessages<Item>(items: Iterable<Item>, keyBytesOf: (item: Item) => number): Item[][] {
  const messages: Item[][] = [[]];
  let bytes = 0;
  for (const item of items) {
    if (bytes >= PEER_FRAME_BYTES_TARGET / 2) {
      messages.push([]);
      bytes = 0;
    }
    messages.at(-1)?.push(item);
    bytes += ITEM_BYTES + keyBytesOf(item);
  }
  return messages;
}
