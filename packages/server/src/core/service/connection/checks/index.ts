/**
 * checks: the checks that reject a command before it starts, regardless of the stored data: authentication, ACL rules,
 * the selected database, and unknown commands.
 *
 * Invariants
 * - A rejected command has had no effect. If it may have been part of a transaction, the transaction is aborted.
 * - An ACL denial does not reveal which key or channel was denied.
 *
 * It does not: validate the arguments of individual commands (`commands` does).
 */
export { concernsKeys, NO_DATABASE_SELECTED, parseDatabase } from "./database.ts";
export { isDiscoveryOpen } from "./discovery.ts";
export {
  allowsSubscriptions,
  authenticate,
  checkPermission,
  checkPrefixes,
  discardedBecauseOf,
  LOADING,
  MULTI_WHILE_LOADING,
  NOT_AUTHENTICATED,
  RULES_CHANGED,
  recheckPermission,
} from "./permission.ts";
export { unblockIfDenied } from "./revocation.ts";
export { subcommandOrArityError, unknownCommandError } from "./unknown.ts";
