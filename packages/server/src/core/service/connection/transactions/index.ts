/**
 * transactions: MULTI, EXEC, DISCARD, WATCH and UNWATCH of one client.
 *
 * After MULTI, this node queues the client's commands. EXEC encodes the commands on keys into one internal command,
 * which the shard applies atomically. The queued local commands, such as PUBLISH, run on this node when the shard has
 * replied. WATCH is optimistic concurrency control: it reads the keys' versions, and EXEC carries those versions to the
 * shard, which aborts the transaction if one has changed.
 *
 * Invariants
 * - Queued commands have no effect until EXEC, which sends them as one command to their shard or the coordinator.
 * - A transaction that lost a command, because of an error, changed ACL rules or memory pressure, runs nothing.
 * - Queued commands and watched keys are bounded, for each client and for all clients together.
 *
 * It does not: execute commands on rows (`commands/families/transactions/transaction.ts` does).
 */

export { ExecRequest } from "./exec-request.ts";
export { failTransaction } from "./rejection.ts";
export { startsInTransactions, TRANSACTION_LOCAL_COMMANDS_MAX, Transactions } from "./transactions.ts";
