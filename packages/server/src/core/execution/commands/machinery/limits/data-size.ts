import type { CommandSpec } from "../../types.ts";
import { type ErrorReply, errorReply } from "../replies/errors.ts";

/** Some libraries recognize this error by Redis' first sentence. */
export const OOM: ErrorReply = errorReply(
  "OOM",
  "command not allowed when used memory > 'maxmemory'. The cluster's data exceeds 'max-data-size': delete keys, or raise that setting.",
);

/** These have the flag `denyoom`, but only move an element. Workers need them to drain their queues. */
const MOVES: ReadonlySet<string> = new Set(["rpoplpush", "lmove", "brpoplpush", "blmove"]);

export const mayGrowData = ({ flags, name }: CommandSpec): boolean => flags.includes("denyoom") && !MOVES.has(name);

/** Whether the request is refused above `max-data-size` before it runs. A script is checked while it runs instead. */
export function isKnownToGrowData(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
  if (!mayGrowData(spec) || spec.hasUndeclaredKeys === true) return false;
  if (spec.commandsIn === undefined) return true;
  for (const command of spec.commandsIn(args)) if (isKnownToGrowData(command.spec, command.args)) return true;
  return false;
}
