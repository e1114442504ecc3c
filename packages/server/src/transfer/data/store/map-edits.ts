import { ClientError, RespError, type RespValue } from "@sherd/client";
import { SherdError } from "../../../core/base/index.ts";

/** A promotion's last step has several parts, and its errors ask for the repetition that completes them. */
const OPENS_FOR_WRITES = "CONFIG SET read-only no";

/** Returns the command's name if it changes users or settings. */
export function editNameOf(command: readonly unknown[]): string | undefined {
  const [name, subcommand] = command;
  if (name === "ACL") return subcommand === "SETUSER" || subcommand === "DELUSER" ? `ACL ${subcommand}` : undefined;
  return name === "CONFIG" && subcommand === "SET" && command.join(" ") !== OPENS_FOR_WRITES ? "CONFIG SET" : undefined;
}

/**
 * Turns an unknown outcome of such a command into an error that `Retrier` does not repeat. A second attempt could undo
 * what someone else has changed since the first, such as the revocation of a user.
 */
export async function failingIfInDoubt(attempt: Promise<RespValue>, what: string): Promise<RespValue> {
  const inDoubt = (cause: ClientError | RespError): SherdError =>
    new SherdError("SHERD_OPERATION_FAILED", `${what} was not confirmed, and may or may not have taken effect.`, {
      cause,
      advice: "Check the result with ACL LIST or CONFIG GET. If the change is missing, run the command again.",
    });
  const reply = await attempt.catch((error: unknown) => {
    throw error instanceof ClientError && error.outcome === "unknown" ? inDoubt(error) : error;
  });
  if (reply instanceof RespError && reply.kind === "INDETERMINATE") throw inDoubt(reply);
  return reply;
}
