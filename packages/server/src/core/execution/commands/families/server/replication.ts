import { defineCommands } from "../../machinery/spec/define.ts";
import type { CommandSpec } from "../../types.ts";

/** The commands of Redis' replication protocol that `redis-cli --rdb` sends. */
export const replicationCommands: readonly CommandSpec[] = defineCommands("server", [
  {
    name: "replconf",
    syntax: "REPLCONF [option value ...]",
    summary: "Sets options for the next SYNC. Only the options that `redis-cli --rdb` sends are accepted.",
    since: "3.0.0",
    arity: -1,
    flags: ["admin", "noscript", "loading", "stale"],
  },
  {
    name: "sync",
    syntax: "SYNC",
    summary:
      "Sends a snapshot of the whole cluster as an RDB file, for `redis-cli --rdb`. No replication stream " +
      "follows the file.",
    since: "1.0.0",
    arity: 1,
    flags: ["admin", "noscript"],
    shownFlags: ["admin", "noscript", "no_multi"],
    repliesAsync: true,
  },
]);
