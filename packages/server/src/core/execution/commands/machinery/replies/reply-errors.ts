import { LEVEL_2_REPLY_BYTES_MAX, REPLY_BYTES_MAX } from "../../../../base/index.ts";
import { type ErrorReply, err } from "./errors.ts";
import { noEffectError } from "./outcome.ts";

/** Names a limit on the size of a reply. A limit that is not that of a format level comes from a memory budget. */
export const replyLimitText = (bytesMax: number): string =>
  bytesMax === LEVEL_2_REPLY_BYTES_MAX || bytesMax === REPLY_BYTES_MAX
    ? `${bytesMax} bytes`
    : `${bytesMax} bytes (the most that the node's setting memoryMib allows)`;

export const replyTooLarge = (bytesMax: number): ErrorReply =>
  err(`the reply exceeds ${replyLimitText(bytesMax)}; ask for less at once`);

export const valuesTooLong = (bytesMax: number): ErrorReply =>
  err(`values are more than ${replyLimitText(bytesMax)} together; ask for fewer keys at a time`);

export const tooManyElements = (elementsMax: number): ErrorReply =>
  err(`the reply has more than ${elementsMax} elements; nothing was done. Ask for less at once.`);

export const REPLY_MEMORY_FULL: ErrorReply = noEffectError(
  "TRYAGAIN",
  "the node's memory for large replies is held by other clients; try again later, or ask for less at once",
);
