import type { GroupId } from "../../../../base/index.ts";
import type { Reply } from "../../types.ts";
import { type ErrorReply, err } from "../replies/errors.ts";

/** The steps of a command that change no data, so that the node can go on after an exception in them. */
export type ExceptionStage = "arguments" | "read" | "lookAhead" | "coordinator" | "reply";

/** Handles the exceptions that bugs cause outside the log. An exception while applying an entry never becomes a reply. */
export interface ExceptionHandler {
  /**
   * Reports the exception and returns the client's error. Throws it again if the node must not go on. The caller must
   * discard whatever the command has built.
   */
  contain(error: unknown, stage: ExceptionStage, command: string, group?: GroupId): ErrorReply;
}

/** The handler of tests and offline tools, which must not hide an exception. */
export const RETHROW: ExceptionHandler = {
  contain(error) {
    throw error;
  },
};

const CODE = "SHERD_INTERNAL_ERROR";

/** Its kind is ERR, which clients do not retry. It omits the exception's message, which may quote another user's data. */
export const internalError = (nodeName: string): ErrorReply =>
  err(
    `${CODE}: the command failed because of a bug in sherd, and had no effect. Please report it with the stack trace in the log of ${nodeName}.`,
  );

export const isInternalError = (reply: Reply): boolean => reply.type === "error" && reply.text.startsWith(CODE);
