import type { CommandSpec } from "sherd/core/execution/commands";

export interface Exemption {
  readonly reason: string;
  /** The names of commands as in the command table, or a test of their declarations. A container stands for its subcommands. */
  readonly of: string | ((spec: CommandSpec) => boolean);
}

/** These commands need no case, because an application does not send them with each request on a shared connection. */
export const NEED_NO_CASE: readonly Exemption[] = [
  { reason: "It is administrative.", of: ({ flags }) => flags.includes("admin") },
  { reason: "It lists subcommands for a person.", of: ({ name }) => name.endsWith("|help") },
  {
    reason: "It describes the cluster or the server to a tool, or to a client that connects.",
    of: "cluster sentinel command acl|cat acl|genpass acl|whoami memory|doctor memory|malloc-stats memory|purge memory|stats",
  },
  { reason: "The preset turns Redis Cluster off, so it is refused.", of: "asking clusterscan readonly readwrite" },
  {
    reason: "The proxy and sherd's own client wrap other commands in it, and the proxy refuses it from its clients.",
    of: ({ family, name }) => family === "proxy" || family === "sessions" || name === "sherd.await",
  },
  {
    reason: "It changes the state of the connection for all callers, or ends it.",
    of: `auth hello quit reset select sherd.forward sherd.option client|caching client|capa client|no-touch client|reply
      client|setinfo client|setname client|tracking
      subscribe psubscribe ssubscribe unsubscribe punsubscribe sunsubscribe`,
  },
  {
    reason: "It changes whole databases, or the scripts, functions or indexes of all shards.",
    of: `flushall flushdb swapdb script|flush function|delete function|flush function|load function|restore
      ft.create ft.alter ft.drop ft.dropindex ft.aliasadd ft.aliasdel ft.aliasupdate`,
  },
  { reason: "It fails unless a script is running.", of: "script|kill function|kill" },
  { reason: "It continues an FT.AGGREGATE, which reads the whole keyspace.", of: "ft.cursor" },
  { reason: "It waits for another server, during which Redis serves nobody.", of: "migrate" },
];

/** The cases with these commands are measured, and must be slow in some layout. */
export const SLOW: readonly Exemption[] = [
  {
    reason: "It reads the whole keyspace, so it must see the earlier writes to all shards.",
    of: "scan dbsize keys randomkey ft.search ft.aggregate ft.tagvals ft.info",
  },
  {
    reason: "It has no key, and asks all shards or nodes for their scripts, indexes or subscribers.",
    of: `script|exists script|load script|show sherd.scripts function|dump function|list function|stats ft._list
      pubsub|channels pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub`,
  },
  {
    reason: "It describes one node or connection, so it cannot run in a shard's log with the commands around it.",
    of: "info lastsave lolwut role client|getname client|getredir client|id client|info client|trackinginfo",
  },
  {
    reason: "It describes how one replica holds a key, so it cannot run in the log.",
    of: ({ describesReplica }) => describesReplica === true,
  },
  {
    reason: "It exports a filter, and a transaction is admitted as if each call read a whole chunk.",
    of: "bf.scandump",
  },
  { reason: "It aborts a transaction, which a client that sends whole transactions never does.", of: "discard" },
  { reason: "Its purpose is to wait for the connection's earlier writes.", of: "wait waitaof" },
  { reason: "Any caller's EXEC would end it, so it needs a connection of its own, as in Redis.", of: "watch" },
  {
    reason: "It may block, and then no later command may have run. It needs a connection of its own, as in Redis.",
    of: ({ blocks, keysAfterKeyword }) => blocks !== undefined && keysAfterKeyword === undefined,
  },
];

const MAY_PUBLISH = "A script that may write could publish, so it waits for the message, and that for the writes.";

/** These cases must be slow on a direct connection, and fast through the proxy. */
export const SLOW_DIRECTLY: Readonly<Record<string, string>> = {
  "PUBLISH news 1 | EVAL $write 1 string:#": MAY_PUBLISH,
  "PUBLISH news 1 | EVALSHA $writeSha 1 string:#": MAY_PUBLISH,
  "PUBLISH news 1 | FCALL write 1 string:#": MAY_PUBLISH,
};
