import { alike } from "./alike.ts";
import { local } from "./local.ts";
import { type CommandFlag, type CommandSpec, ONE_KEY } from "./types.ts";

const family = "sessions";
const FLAGS: readonly CommandFlag[] = ["noscript", "loading", "stale", "fast"];

/** For libraries that send a write again by themselves: docs/use/clients.md. */
export const once: CommandSpec = local({
  name: "sherd.once",
  arity: -5,
  flags: FLAGS,
  since: "",
  family,
  summary:
    "session number acknowledged-below command [argument ...]: the write, or EXEC, takes effect once, however often it is sent " +
    "under its number. `@sherd/client` does it.",
});

export const openSession: CommandSpec = alike({
  ...local({
    name: "sherd.open",
    arity: 3,
    flags: FLAGS,
    since: "",
    family,
    summary:
      "key base: opens a session with the key's shard for SHERD.ONCE. Its numbers begin behind base. Answers its id.",
  }),
  keys: ONE_KEY,
});

export const closeSession: CommandSpec = alike({
  ...local({
    name: "sherd.close",
    arity: 4,
    flags: FLAGS,
    since: "",
    family,
    summary: "key session base: ends a session. One that is not used for half an hour ends by itself.",
  }),
  keys: ONE_KEY,
});

export const sessionCommands: readonly CommandSpec[] = [once, openSession, closeSession];
