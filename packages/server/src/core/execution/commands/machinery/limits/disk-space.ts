import type { CommandSpec } from "../../types.ts";
import { type ErrorReply, errorReply } from "../replies/errors.ts";

/**
 * Whether the request is known to add data before it runs. A script is not, although it has the flag `denyoom`: it
 * adds data only if it calls a command with that flag (see `CommandContext.requireDiskSpace`).
 */
export function isKnownToAddData(spec: CommandSpec, args: readonly Uint8Array[]): boolean {
  if (!spec.flags.includes("denyoom") || spec.hasUndeclaredKeys === true) return false;
  if (spec.commandsIn === undefined) return true;
  for (const command of spec.commandsIn(args)) if (isKnownToAddData(command.spec, command.args)) return true;
  return false;
}

export const diskFullError = (owner: string): ErrorReply =>
  errorReply(
    "MISCONF",
    `The disk of ${owner} is nearly full, so writes that add data are refused. Free some space; deletes still work.`,
  );
