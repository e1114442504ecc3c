import { ShortInput } from "../../../base/index.ts";
import { err, type Reply } from "../../commands/index.ts";
import type { Codec } from "./wire.ts";

const MALFORMED = err("a message of the coordinator cannot be decoded; the nodes run incompatible versions");

/**
 * Decodes an argument and handles the message. A malformed one gets an error reply, because an entry that cannot be
 * applied would stop every replica.
 */
export function withDecoded<Message, Result>(
  codec: Codec<Message>,
  bytes: Uint8Array,
  handle: (message: Message) => Result,
): Reply | Result {
  const message = tryDecode(codec, bytes);
  return message === undefined ? MALFORMED : handle(message);
}

/** Returns undefined if the bytes are malformed. */
export function tryDecode<Message>(codec: Pick<Codec<Message>, "decode">, bytes: Uint8Array): Message | undefined {
  try {
    return codec.decode(bytes);
  } catch (error) {
    if (error instanceof ShortInput || error instanceof RangeError) return undefined;
    throw error;
  }
}
