import { SYNTAX_ERROR } from "../errors.ts";
import { Refusal } from "./value.ts";

/** Aborts the command with Redis' syntax error. */
export function refuseSyntax(): never {
  throw new Refusal(SYNTAX_ERROR);
}

/** Returns an argument that the command's arity guarantees to be present. */
export const arg = (args: readonly Uint8Array[], at: number): Uint8Array => args[at] as Uint8Array;
