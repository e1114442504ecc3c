import { defineCommand, helpCommand, type NodeCommand } from "../../machinery/spec/define.ts";
import type { CommandSpec } from "../../types.ts";

/** The name under which clients look for the cluster. Sentinel's examples and most clients' defaults use it. */
export const PRIMARY_NAME = "mymaster";

/**
 * Unlike in Redis Sentinel, these are not administrative commands, because applications send them with their own user.
 */
function subcommand(syntax: string, since: string, summary: string): NodeCommand {
  const words = syntax.toLowerCase().split(" ");
  return {
    name: `sentinel|${words[0]}`,
    syntax: `SENTINEL ${syntax}`,
    summary,
    since,
    arity: 1 + words.length,
    flags: ["noscript", "loading", "stale"],
  };
}

/** The commands by which clients of Redis Sentinel find their server. */
export const sentinelCommand: CommandSpec = defineCommand("connection", {
  name: "sentinel",
  syntax: "SENTINEL subcommand [argument ...]",
  summary:
    "Tells clients of Redis Sentinel which node to use. Every node acts as a sentinel, and reports the same " +
    "elected node as the master.",
  since: "2.8.4",
  arity: -2,
  flags: [],
  subcommands: [
    subcommand(
      "CKQUORUM name",
      "2.8.4",
      "Returns OK if this node can reach an elected master, and the error NOQUORUM otherwise.",
    ),
    subcommand(
      "GET-MASTER-ADDR-BY-NAME name",
      "2.8.4",
      "Returns the host and RESP port of the node that clients should use.",
    ),
    subcommand("GET-PRIMARY-ADDR-BY-NAME name", "8.0.0", "Works like SENTINEL GET-MASTER-ADDR-BY-NAME."),
    helpCommand("sentinel", "6.2.0"),
    subcommand("MASTER name", "2.8.4", "Describes the node that clients should use."),
    subcommand("MASTERS", "2.8.4", "Lists the node that clients should use, under the name mymaster."),
    subcommand("MYID", "6.2.0", "Returns the ID of this node."),
    subcommand("PRIMARIES", "8.0.0", "Works like SENTINEL MASTERS."),
    subcommand("PRIMARY name", "8.0.0", "Works like SENTINEL MASTER."),
    subcommand(
      "REPLICAS name",
      "5.0.0",
      "Lists all nodes but the master with `reportedRole: elected`, and otherwise none.",
    ),
    subcommand("SENTINELS name", "2.8.4", "Lists the other nodes, which also answer SENTINEL."),
    subcommand("SLAVES name", "2.8.0", "Works like SENTINEL REPLICAS."),
  ],
});
