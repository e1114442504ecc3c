import { defineCommand } from "../../machinery/spec/define.ts";
import { type CommandSpec, ONE_KEY } from "../../types.ts";

/** Lets a client library retry a write without applying it twice. See docs/formats/sessions.md. */
export const once: CommandSpec = defineCommand("sessions", {
  name: "sherd.once",
  syntax: "SHERD.ONCE session number acknowledged-below command [argument ...]",
  summary:
    "Runs a write or EXEC at most once, however often it is resent with the same sequence number. The shard " +
    "stores the reply until the client passes an acknowledged-below that is higher than that number. " +
    "`sherd/client` uses this command for retries.",
  since: "",
  arity: -5,
  flags: ["noscript", "loading", "stale", "fast"],
});

export const openSession: CommandSpec = defineCommand("sessions", {
  name: "sherd.open",
  syntax: "SHERD.OPEN key base",
  summary:
    "Opens a session for SHERD.ONCE on the key's shard and returns its ID. The session's first sequence number " +
    "is base + 1.",
  since: "",
  complexity: "O(1)",
  arity: 3,
  flags: ["noscript", "loading", "stale", "fast"],
  keys: ONE_KEY,
  keyUses: ["RO"],
  replies: ["integer"],
});

export const closeSession: CommandSpec = defineCommand("sessions", {
  name: "sherd.close",
  syntax: "SHERD.CLOSE key session base",
  summary:
    "Closes a session on the key's shard. Pass the same base as to SHERD.OPEN. A session that is unused for 30 " +
    "minutes expires by itself.",
  since: "",
  complexity: "O(1)",
  arity: 4,
  flags: ["noscript", "loading", "stale", "fast"],
  keys: ONE_KEY,
  keyUses: ["RO"],
  replies: ["simple"],
});

export const sessionCommands: readonly CommandSpec[] = [once, openSession, closeSession];
