/**
 * indexes: runs the FT commands at the client's node. It reads and changes the definitions, sends a search to the
 * leaders of all shards, and merges their results.
 *
 * Invariants
 * - A reply is made only of results that cover every slot exactly once, under one schema. Otherwise the search is
 *   repeated or fails.
 * - Every read is linearizable and covers the whole cluster, on both ports and also after READONLY.
 * - A client gets nothing from an index unless it may read all keys with the index's prefixes.
 * - A cursor holds the complete result of an aggregation, and returns each row once. Its id leads any node to it.
 * - A search ends within its timeout, and soon after its client has gone.
 *
 * It does not: parse the languages (`search` and `aggregation` do), match documents (the shards do), or keep a connection's commands in
 * order (`connection` does).
 */
export type { IndexCaller } from "./caller.ts";
export { replyFormOf, withDefaultDialect, withoutDistanceAlias } from "./conventions.ts";
export { amendCommand, dropCommand } from "./definitions.ts";
export { Indexes } from "./indexes.ts";
export { Round } from "./round.ts";
