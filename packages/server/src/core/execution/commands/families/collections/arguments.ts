import { SYNTAX_ERROR } from "../../machinery/replies/errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";

/** Makes the command fail with Redis' syntax error. */
export function throwSyntaxError(): never {
  throw new ReplyError(SYNTAX_ERROR);
}

/** Returns an argument that the command's arity guarantees to be present. */
export const arg = (args: readonly Uint8Array[], at: number): Uint8Array => args[at] as Uint8Array;
