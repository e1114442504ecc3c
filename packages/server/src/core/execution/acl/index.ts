/**
 * acl: access control lists as in Redis 7, with Valkey's rules for databases: users, their passwords and their rules.
 *
 * Invariants
 * - Only the text of a user's rules (`StoredUser.rules`) is stored. Permissions are derived from that text and the
 *   command table of the running version. A user whose rules this version cannot parse is disabled.
 * - A rule of Redis or Valkey that sherd cannot enforce is accepted only if the user gets no more permissions by that.
 * - A command with `variantOf` needs the permission for that Redis command, or a grant by its own name.
 * - A `User` is immutable, and new rules produce a new object. Comparing identity therefore detects a change of rules.
 * - Passwords are stored only as SHA-256, compared in constant time, and never appear in errors, logs or replies.
 *
 * It does not: store users (the cluster map does), limit authentication attempts, or know connections and protocols.
 */
export { Access, type Login } from "./access.ts";
export type { AccessLogEntry } from "./access-log.ts";
export { databaseOfChannel, databasesOf, mayUseDatabase } from "./databases.ts";
export { denialOf, denialText, isAlwaysAllowed, mayRunOnKey, prefixDenialOf } from "./denial.ts";
export { parseAclFile } from "./file.ts";
export { categoryNames, commandsOf } from "./known-commands.ts";
export { impliedDenials } from "./missing-commands.ts";
export { ADDS_EVENTS, hashPasswordModifier, isHarmlessRule, userName } from "./rules.ts";
export { constantTimeEqual, type Secrets } from "./secrets.ts";
export {
  admitsAnyone,
  changeRules,
  DEFAULT_USER,
  DEFAULT_USER_RULES,
  describeUser,
  enforcedUser,
  hasPasswords,
  mayAnyoneRun,
  needsNoPassword,
  parseScriptUser,
  parseUser,
  rulesForScripts,
  ruleWarnings,
  type StoredUser,
  type User,
  unsupportedGrant,
  userLine,
  withoutUnsupportedGrants,
} from "./user.ts";
