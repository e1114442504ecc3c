import { type ErrorReply, err, errorReply } from "./errors.ts";

/** The errors of reads whose replies fit the limits of a command, but not the memory of a node. */

export const replyOverBudget = (bytesMax: number): ErrorReply =>
  err(
    `the reply exceeds ${bytesMax} bytes, the most that the memory budget of a node allows; ask for less at once, or raise memoryMib`,
  );

export const REPLY_MEMORY_FULL: ErrorReply = errorReply(
  "TRYAGAIN",
  "the node's memory for large replies is held by clients that read slowly; try again later, or ask for less at once",
);
