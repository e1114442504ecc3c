import { defineCommands } from "../../machinery/spec/define.ts";
import { ALL_SHARDS, ALL_SUCCEEDED, SMALLEST } from "../../machinery/spec/tips.ts";
import type { CommandSpec } from "../../types.ts";

/** Commands that affect only the client's own connection. */
export const connectionCommands: readonly CommandSpec[] = defineCommands("connection", [
  {
    name: "auth",
    syntax: "AUTH [username] password",
    summary: "Authenticates the connection. Without a username, it authenticates as the default user.",
    since: "1.0.0",
    arity: -2,
    flags: ["noscript", "loading", "stale", "fast", "no_auth"],
  },
  {
    name: "echo",
    syntax: "ECHO message",
    summary: "Returns the message.",
    since: "1.0.0",
    arity: 2,
    flags: ["loading", "stale", "fast"],
  },
  {
    name: "hello",
    syntax: "HELLO [protover [AUTH username password] [SETNAME name] [WITHPORTS]]",
    summary: "Selects RESP2 or RESP3, optionally authenticates and names the connection, and describes the node.",
    since: "6.0.0",
    arity: -1,
    flags: ["noscript", "loading", "stale", "fast", "no_auth"],
  },
  {
    name: "ping",
    syntax: "PING [message]",
    summary: "Returns PONG, or the message.",
    since: "1.0.0",
    arity: -1,
    flags: ["fast"],
    tips: [ALL_SHARDS, ALL_SUCCEEDED],
  },
  {
    name: "quit",
    syntax: "QUIT",
    summary: "Closes the connection after all replies have been sent.",
    since: "1.0.0",
    arity: -1,
    flags: ["noscript", "loading", "stale", "fast", "no_auth"],
  },
  {
    name: "reset",
    syntax: "RESET",
    summary: "Resets the connection to its initial state.",
    since: "6.2.0",
    arity: 1,
    flags: ["noscript", "loading", "stale", "fast", "no_auth"],
  },
  {
    name: "select",
    syntax: "SELECT database",
    summary: "Selects the database (0 to 15) that this connection uses.",
    since: "1.0.0",
    arity: 2,
    flags: ["loading", "stale", "fast"],
  },
  {
    name: "sherd.forward",
    syntax: "SHERD.FORWARD",
    summary:
      "Makes a connection to the cluster port work like one to the RESP port: commands are forwarded instead of redirected, and may use keys of any slots.",
    since: "",
    arity: 1,
    flags: ["noscript", "loading", "stale", "fast"],
  },
  {
    name: "sherd.option",
    syntax: "SHERD.OPTION <ATOMIC-MULTI-KEY-COMMANDS | ORDERED-PIPELINES> [YES | NO | SLOT | DEFAULT]",
    summary: "Overrides a cluster-wide setting for this connection. Without a value, it returns the current value.",
    since: "",
    arity: -2,
    flags: ["noscript", "loading", "stale", "fast"],
  },
  {
    name: "wait",
    syntax: "WAIT numreplicas milliseconds",
    summary:
      "Waits until numreplicas followers have this connection's writes on disk, and returns their number. An " +
      "acknowledged write is already on a quorum.",
    since: "3.0.0",
    arity: 3,
    flags: ["noscript", "skip_slowlog"],
    tips: [ALL_SHARDS, SMALLEST],
    repliesAsync: true,
  },
  {
    name: "waitaof",
    syntax: "WAITAOF numlocal numreplicas milliseconds",
    summary:
      "Works like WAIT, but returns two numbers. The first is 1 if the shards' leaders have the writes on their " +
      "own disks. The second is the number of followers that have them.",
    since: "7.2.0",
    arity: 4,
    flags: ["noscript", "skip_slowlog"],
    tips: [ALL_SHARDS, SMALLEST],
    repliesAsync: true,
  },
]);
