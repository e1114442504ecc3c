/**
 * refusals: the errors for commands that are rejected regardless of the data: unknown commands, invalid databases,
 * failed authentication and ACL denials.
 *
 * Invariants
 * - A rejected command has had no effect. If it may have been part of a transaction, the transaction is aborted.
 * - An ACL denial does not reveal which key or channel was denied.
 *
 * It does not: validate the arguments of individual commands (`command` does).
 */
export { concernsKeys, parseDatabase, NO_DATABASE_SELECTED } from "./database.ts";
export {
  authenticate,
  discardedBecauseOf,
  MULTI_WHILE_LOADING,
  LOADING,
  allowsSubscriptions,
  RULES_CHANGED,
  refusalOf,
  requestRefusalOf,
} from "./permission.ts";
export { subcommandOrArityError, unknownCommandError } from "./unknown.ts";
