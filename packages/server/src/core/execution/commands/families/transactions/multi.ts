import { defineCommands } from "../../machinery/spec/define.ts";
import { ALL_KEYS, type CommandSpec } from "../../types.ts";

/** The transaction commands that the connection handles. `transaction.ts` has the part that runs on the shard. */
export const multiCommands: readonly CommandSpec[] = defineCommands("transactions", [
  {
    name: "discard",
    syntax: "DISCARD",
    summary: "Abandons a transaction and its queued commands.",
    since: "2.0.0",
    arity: 1,
    flags: ["noscript", "loading", "stale", "fast"],
  },
  {
    name: "exec",
    syntax: "EXEC",
    summary: "Runs the queued commands atomically and returns their replies, or null if a watched key has changed.",
    since: "1.2.0",
    arity: 1,
    flags: ["noscript", "loading", "stale", "skip_slowlog"],
  },
  {
    name: "multi",
    syntax: "MULTI",
    summary: "Starts a transaction: the following commands are queued until EXEC.",
    since: "1.2.0",
    arity: 1,
    flags: ["noscript", "loading", "stale", "fast"],
  },
  {
    name: "unwatch",
    syntax: "UNWATCH",
    summary: "Stops watching all keys.",
    since: "2.2.0",
    arity: 1,
    flags: ["noscript", "loading", "stale", "fast"],
  },
  {
    name: "watch",
    syntax: "WATCH key [key ...]",
    summary: "Makes the next EXEC fail if one of these keys changes before it.",
    since: "2.2.0",
    complexity: "O(N) for N keys",
    arity: -2,
    flags: ["noscript", "loading", "stale", "fast"],
    keys: ALL_KEYS,
    keyUses: ["RO"],
    replies: ["simple"],
  },
]);
