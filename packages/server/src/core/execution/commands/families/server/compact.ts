import { defineCommands, helpCommand } from "../../machinery/spec/define.ts";
import type { CommandSpec } from "../../types.ts";

const OWN = { since: "", arity: 2, flags: ["admin", "noscript"], repliesAsync: true } as const;

/** The commands that `sherd cluster compact` sends to each node. */
export const compactCommands: readonly CommandSpec[] = defineCommands("server", [
  {
    name: "sherd.compact",
    syntax: "SHERD.COMPACT subcommand",
    summary: "Controls the compaction of all SSTables of this node. Used by `sherd cluster compact`.",
    since: "",
    arity: -2,
    flags: [],
    subcommands: [
      helpCommand("sherd.compact", ""),
      {
        ...OWN,
        name: "sherd.compact|start",
        syntax: "SHERD.COMPACT START",
        summary: "Starts a compaction unless one is running, and returns its status.",
      },
      {
        ...OWN,
        name: "sherd.compact|status",
        syntax: "SHERD.COMPACT STATUS",
        summary: "Returns the status of the latest compaction, as JSON.",
      },
      {
        ...OWN,
        name: "sherd.compact|stop",
        syntax: "SHERD.COMPACT STOP",
        summary: "Stops the compaction after the current SSTable, and returns its status.",
      },
    ],
  },
]);
