import type { CommandSpec, Reply } from "../../../execution/commands/index.ts";
import { discardedBecauseOf } from "../checks/index.ts";
import type { Transactions } from "./transactions.ts";

/**
 * Call this for every rejected command, and send the reply that it returns. A transaction must not run without one of
 * its commands, so its EXEC will fail. If EXEC itself is rejected, the transaction ends, as it does after any EXEC.
 */
export function failTransaction(
  transactions: Transactions | undefined,
  rejected: CommandSpec | undefined,
  reply: Reply,
): Reply {
  if (rejected?.name !== "exec") {
    // A proxy may open a session in the middle of its client's transaction.
    if (rejected?.family !== "proxy") transactions?.abort();
    return reply;
  }
  transactions?.endAtExec();
  return reply.type === "error" && reply.kind !== "EXECABORT" ? discardedBecauseOf(reply) : reply;
}
