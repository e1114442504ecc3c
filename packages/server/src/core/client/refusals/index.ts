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
export { concernsKeys, databaseWanted, ELSEWHERE } from "./database.ts";
export {
  authenticate,
  discardedBecauseOf,
  LOADED_SINCE,
  LOADING,
  mayListen,
  RULES_CHANGED,
  refusalOf,
  requestRefusalOf,
} from "./permission.ts";
export { misnamed, unknownOrRefused } from "./unknown.ts";
