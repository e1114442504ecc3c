import { defineCommands, helpCommand } from "../../machinery/spec/define.ts";
import type { CommandSpec } from "../../types.ts";

const OWN = { since: "", flags: ["admin", "noscript"], repliesAsync: true } as const;

/** The commands that `sherd cluster verify` sends. */
export const verifyCommands: readonly CommandSpec[] = defineCommands("server", [
  {
    name: "sherd.verify",
    syntax: "SHERD.VERIFY subcommand [argument ...]",
    summary: "Controls the comparison of replicas. Used by `sherd cluster verify`.",
    since: "",
    arity: -2,
    flags: [],
    subcommands: [
      {
        ...OWN,
        name: "sherd.verify|acknowledge",
        syntax: "SHERD.VERIFY ACKNOWLEDGE id [id ...]",
        summary: "Removes mismatches from the list. An id that is not listed is ignored.",
        arity: -3,
      },
      helpCommand("sherd.verify", ""),
      {
        ...OWN,
        name: "sherd.verify|list",
        syntax: "SHERD.VERIFY LIST",
        summary: "Returns the mismatches that have not been acknowledged, with the first keys of each, as JSON.",
        arity: 2,
      },
      {
        ...OWN,
        name: "sherd.verify|start",
        syntax: "SHERD.VERIFY START",
        summary: "Starts a check of all shards, and returns the number under which the status shows its progress.",
        arity: 2,
      },
    ],
  },
]);
