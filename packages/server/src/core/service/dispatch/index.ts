/**
 * dispatch: decides how a client's command is executed, for RESP and gRPC alike. The dispatcher validates the command,
 * finds its slot, attaches ACL rules to scripts, and applies admission control. A command on the keys of several shards
 * goes to the coordinator, or is split across the shards.
 *
 * Invariants
 * - A command that the dispatcher rejects has had no effect.
 * - A script of a restricted user always carries that user's ACL rules to the shard.
 * - Routing a single-key command allocates nothing.
 *
 * It does not: parse a protocol, authenticate clients, keep a connection's commands in order (`connection` does), or
 * find a shard's leader (`routing` does).
 */
export { type ShardCommand, withAclRules } from "./acl-rules.ts";
export { CoordinatorRoute, type CostedRequest, Dispatcher, type RoutedRequest, USE_HANDLER } from "./dispatcher.ts";
export { combinedScriptId, NO_SCRIPT, scriptIdOf } from "./script-routes.ts";
