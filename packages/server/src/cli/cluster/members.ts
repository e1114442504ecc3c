import { type Command, InvalidArgumentError } from "commander";
import ms from "ms";
import { SherdError } from "../../core/base/index.ts";
import type { ClusterStatus } from "../../status/status-summary.ts";
import {
  type AdminClient,
  type AdminOptions,
  addAdminOptions,
  adminClient,
  mapLeader,
  nodeForMapChanges,
} from "../admin/client.ts";
import { connectedNodesAdvice } from "../admin/connected-nodes.ts";
import { oldFormatProblem } from "../admin/old-format.ts";
import { type Outcome, Refusal, runAdminCommand } from "../admin/outcome.ts";
import { confirm } from "../confirm.ts";
import { listMachine } from "./machine-nodes.ts";

/** A subcommand that changes the membership of one node, or of all nodes of a machine. */
interface NodeCommand {
  readonly name: string;
  readonly description: string;
  readonly command: string;
  /** Returns the success message, which says what happens next and what the operator still has to do. */
  readonly done: (node: string) => string;
  readonly undo?: Pick<NodeCommand, "command" | "done">;
}

interface NodeOptions extends AdminOptions {
  readonly machine?: string;
  readonly yes?: true;
  readonly undo?: true;
}

const FOLLOW = "`sherd status` shows the progress.";
const NODE_COMMANDS: readonly NodeCommand[] = [
  {
    name: "replace",
    description: "let a node whose data directory is lost or corrupt rejoin under its name with an empty directory",
    command: "REPLACE-NODE",
    done: (node) =>
      `${node} can now rejoin with an empty directory. If \`sherd start\` or a host agent runs it, it rejoins automatically. If its host agent has lost it too, run \`sherd cluster grow\`. Otherwise start it as before, and if the cluster has a password but no node certificates, with the output of \`sherd cluster token\` in SHERD_JOIN_TOKEN. It copies its data from the other nodes; ${FOLLOW}`,
  },
  {
    name: "remove",
    description: "move a node's replicas to other nodes, then remove the node from the cluster",
    command: "REMOVE-NODE",
    done: (node) => `${node} is being removed. It exits once other nodes have its data; ${FOLLOW}`,
  },
  {
    name: "drain",
    description: "move a node's replicas to other nodes, but keep the node in the cluster",
    command: "DRAIN-NODE",
    done: (node) => `The replicas of ${node} are being moved to other nodes; ${FOLLOW}`,
    undo: { command: "FILL-NODE", done: (node) => `${node} receives replicas again; ${FOLLOW}` },
  },
];

export function registerMembers(cluster: Command): void {
  for (const nodeCommand of NODE_COMMANDS) {
    const command = addAdminOptions(
      cluster.command(nodeCommand.name).argument("[name]", "node name, as shown by `sherd status`"),
    );
    if (nodeCommand.undo !== undefined) command.option("--undo", "let the node receive replicas again");
    command
      .description(nodeCommand.description)
      .option("--machine <name>", "change all nodes of this machine, instead of one node")
      .option("--yes", "do not ask if the machine is only assumed from its nodes' addresses")
      .action((node: string | undefined, options: NodeOptions) =>
        runAdminCommand(options, () => changeNodes(nodeCommand, node, options)),
      );
  }
  addAdminOptions(cluster.command("heal"))
    .description("configure the automatic replacement of replicas on nodes that stay down")
    .requiredOption(
      "--replace-after <duration>",
      "move a node's replicas to other nodes after it has been down this long, such as 90s, 30m, 2h or 1d; off disables this",
      parseDuration,
    )
    .action((options: AdminOptions & { readonly replaceAfter: number | "off" }) =>
      runAdminCommand(options, () => heal(adminClient(options, "changes"), options.replaceAfter)),
    );
  addAdminOptions(cluster.command("token"))
    .description("print a token that lets new nodes join for one day (`sherd node --join`)")
    .action((options: AdminOptions) =>
      runAdminCommand(options, async () => {
        const token = await changeMembership(adminClient(options, "changes"), ["JOIN-TOKEN"]);
        return { ok: true, token, lines: [token] };
      }),
    );
}

async function changeNodes(change: NodeCommand, node: string | undefined, options: NodeOptions): Promise<Outcome> {
  const { command, done } = options.undo === true && change.undo !== undefined ? change.undo : change;
  const { machine } = options;
  if ((node === undefined) === (machine === undefined)) {
    throw new SherdError("SHERD_CONFIG_INVALID", "Give either the name of a node or --machine.");
  }
  const client = adminClient(options, "changes");
  const nodes = machine === undefined ? [node as string] : await confirmedNodes(client, machine, options);
  await changeMembership(client, [command, ...nodes]);
  const message = node === undefined ? done(`each node of ${machine}`).replace(/^each/, "Each") : done(node);
  return { ok: true, nodes, machine, lines: [message] };
}

async function confirmedNodes(client: AdminClient, machine: string, { yes }: NodeOptions): Promise<string[]> {
  const nodes = listMachine(await client.status(), machine);
  const names = nodes.map(({ name }) => name);
  const mustAsk = yes !== true && nodes.some(({ isMachineAssumed }) => isMachineAssumed);
  if (mustAsk && !(await confirm(machine))) throw new Refusal("Nothing was changed.", { nodes: names, machine });
  return names;
}

async function heal(client: AdminClient, replaceAfter: number | "off"): Promise<Outcome> {
  await changeMembership(client, ["REPLACE-AFTER", `${replaceAfter}`]);
  const message =
    replaceAfter === "off"
      ? "The replicas of a node that is down are now moved only on an operator's command."
      : `The replicas of a node are now moved to other nodes after it has been down for ${replaceAfter} seconds.`;
  return { ok: true, replaceAfterSeconds: replaceAfter === "off" ? null : replaceAfter, lines: [message] };
}

function parseDuration(text: string): number | "off" {
  if (text === "off") return text;
  // The library would take a bare number for milliseconds, and 1M for a minute.
  if (!/^\d{1,6}[smhd]$/.test(text)) {
    throw new InvalidArgumentError("Expected a number with a unit, such as 90s, 30m, 2h or 1d, or off.");
  }
  return ms(text as ms.StringValue) / 1_000;
}

export const NO_NODE = { refusal: "no node of the cluster answers. See `sherd status`" };

/** Sends a CLUSTER subcommand, and returns its reply. Throws a `Refusal` for an error reply. */
export async function changeMembership(client: AdminClient, args: readonly string[]): Promise<string> {
  const status = await client.status();
  const node = nodeForMapChanges(status);
  const answer = node === undefined ? NO_NODE : await client.callForText(node, ["CLUSTER", ...args]);
  if ("refusal" in answer) throw refusalOf(answer.refusal, status, args);
  return answer.text;
}

const MOVE_ORDERS: readonly string[] = ["RESHARD", "MOVE-SLOTS", "REBALANCE"];

/** Returns true for the CLUSTER subcommands that only plan a move. Their failure cannot leave a change in doubt. */
export const isReadOnly = ([word = "", ...rest]: readonly string[]): boolean =>
  word === "SLOT-STATS" || (MOVE_ORDERS.includes(word) && rest.includes("DRYRUN"));

/** `status` is from just before the command was sent. */
export function refusalOf(refusal: string, status: ClusterStatus, args: readonly string[]): Refusal {
  const indeterminate = refusal.startsWith("INDETERMINATE ") && !isReadOnly(args);
  return new Refusal(`${describeRefusal(refusal, status, args)}.`, { indeterminate });
}

function describeRefusal(refusal: string, status: ClusterStatus, args: readonly string[]): string {
  if (refusal.startsWith("INDETERMINATE ")) {
    if (isReadOnly(args)) return `Nothing was changed: ${noQuorum(status)}`;
    return `The change may or may not take effect: ${noQuorum(status)}. It is safe to run the command again`;
  }
  // A node that restarts without a quorum cannot load the ACL users, and replies LOADING to every command.
  const cannotLoad = refusal.startsWith("LOADING ") && mapLeader(status) === undefined;
  const isMapDown = refusal.startsWith("CLUSTERDOWN ") && (args[0] !== "REBALANCE" || mapLeader(status) === undefined);
  if (isMapDown || cannotLoad) return `Nothing was changed: ${noQuorum(status)}`;
  return `Nothing was changed: ${refusal}`;
}

function noQuorum({ nodes }: ClusterStatus): string {
  const waiting = oldFormatProblem(nodes);
  if (waiting !== undefined) return waiting;
  const silent = nodes.filter(({ state }) => state === "unreachable").map(({ name }) => name);
  const advice =
    silent.length === 0
      ? "Check the network between the nodes, and see `sherd status`"
      : `Start the unreachable nodes that still have their data (${silent.join(", ")}). If too many are lost for good, run \`sherd cluster recover --lost NAME,...\``;
  return `the cluster map has no quorum, and changing it needs a majority of its replicas. ${connectedNodesAdvice(nodes) ?? advice}`;
}
