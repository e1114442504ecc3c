import { defineCommands, helpCommand } from "../../machinery/spec/define.ts";
import type { CommandSpec } from "../../types.ts";

const OWN = { since: "", flags: ["admin", "noscript"], repliesAsync: true } as const;

/** The commands that `sherd export` and `sherd backup` send. docs/formats describes their replies. */
export const backupCommands: readonly CommandSpec[] = defineCommands("server", [
  {
    name: "sherd.snapshot",
    variantOf: "sync",
    syntax: "SHERD.SNAPSHOT subcommand [argument ...]",
    summary:
      "Takes and reads cluster snapshots: views of all shards at one moment. Used by `sherd export` and `sherd backup`.",
    since: "",
    arity: -2,
    flags: [],
    subcommands: [
      {
        ...OWN,
        name: "sherd.snapshot|close",
        syntax: "SHERD.SNAPSHOT CLOSE id",
        summary: "Releases a cluster snapshot.",
        arity: 3,
      },
      helpCommand("sherd.snapshot", ""),
      {
        ...OWN,
        name: "sherd.snapshot|keys",
        syntax: "SHERD.SNAPSHOT KEYS id shard database first-slot last-slot [after-key]",
        summary:
          "Returns the next keys of a cluster snapshot in a range of slots, with their values in sherd's storage format.",
        arity: -7,
      },
      {
        ...OWN,
        name: "sherd.snapshot|open",
        syntax: "SHERD.SNAPSHOT OPEN",
        summary: "Takes a cluster snapshot, and returns its ID, its time and its shards.",
        arity: 2,
      },
      {
        ...OWN,
        name: "sherd.snapshot|pages",
        syntax: "SHERD.SNAPSHOT PAGES id shard database names",
        summary:
          "Returns pages (the parts in which large values are stored) from a cluster snapshot. The last argument is " +
          "a binary list of the pages to return.",
        arity: 6,
      },
      {
        ...OWN,
        name: "sherd.snapshot|renew",
        syntax: "SHERD.SNAPSHOT RENEW id",
        summary: "Keeps a cluster snapshot for another 5 minutes.",
        arity: 3,
      },
    ],
  },
  {
    name: "sherd.archive",
    variantOf: "sync",
    syntax: "SHERD.ARCHIVE subcommand [argument ...]",
    summary: "Reads the logs and the rows of this node's replicas. Used by `sherd backup --follow`.",
    since: "",
    arity: -2,
    flags: [],
    subcommands: [
      {
        ...OWN,
        name: "sherd.archive|chunk",
        syntax: "SHERD.ARCHIVE CHUNK id number",
        summary: "Returns a chunk of a snapshot, or null after the last one.",
        arity: 4,
      },
      {
        ...OWN,
        name: "sherd.archive|close",
        syntax: "SHERD.ARCHIVE CLOSE id",
        summary: "Releases a snapshot.",
        arity: 3,
      },
      {
        ...OWN,
        name: "sherd.archive|forget",
        syntax: "SHERD.ARCHIVE FORGET",
        summary:
          "Tells the cluster that it is no longer archived. All nodes drop their leases and the restorable time.",
        arity: 2,
      },
      helpCommand("sherd.archive", ""),
      {
        ...OWN,
        name: "sherd.archive|lease",
        syntax:
          "SHERD.ARCHIVE LEASE name <restorable-unix-time-milliseconds [shard index ...] | WAITING id | ACTIVE id>",
        summary:
          "Makes this node keep log entries for an hour, and reports the newest restorable time. The other forms only say whether an archiver waits to take over.",
        arity: -4,
      },
      {
        ...OWN,
        name: "sherd.archive|log",
        syntax: "SHERD.ARCHIVE LOG shard index max-bytes",
        summary: "Returns committed entries of a shard's log.",
        arity: 5,
      },
      {
        ...OWN,
        name: "sherd.archive|map",
        syntax: "SHERD.ARCHIVE MAP [USERS]",
        summary: "Returns the current cluster map and the shards' leaders.",
        arity: -2,
      },
      {
        ...OWN,
        name: "sherd.archive|open",
        syntax: "SHERD.ARCHIVE OPEN shard",
        summary: "Takes a snapshot of this node's replica of a shard, and returns its ID, index and term.",
        arity: 3,
      },
    ],
  },
  {
    ...OWN,
    name: "sherd.lastbackup",
    syntax: "SHERD.LASTBACKUP [unix-time-milliseconds | NOW]",
    summary:
      "Returns the time of the cluster's last backup, or null. With an argument, it first records that a backup " +
      "was taken at that time, unless a later backup is already recorded.",
    arity: -1,
  },
]);
