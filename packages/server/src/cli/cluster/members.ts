import { ClientError, RespError } from "@sherd/client";
import { type Command, InvalidArgumentError } from "commander";
import { firstLevelOf, META_GROUP, rulesAt, SherdError } from "../../core/base/index.ts";
import { type ClusterStatus, type NodeSummary, needsUpgradeTo } from "../../daemon/status-summary.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { confirm } from "../confirm.ts";
import { runSubcommand } from "../exit.ts";
import { credentialsOf } from "../options/credentials.ts";
import { clientTls } from "../options/tls-options.ts";
import { addStatusOptions, clusterStatus, type StatusOptions } from "../status.ts";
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

interface NodeOptions extends StatusOptions {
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
      `${node} can now rejoin with an empty directory. If \`sherd start\` or a host agent runs it, it rejoins automatically. If its host agent has lost it too, run \`sherd cluster grow\`. Otherwise start it as before. It copies its data from the other nodes; ${FOLLOW}`,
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
    const command = addStatusOptions(
      cluster.command(nodeCommand.name).argument("[name]", "node name, as shown by `sherd status`"),
    );
    if (nodeCommand.undo !== undefined) command.option("--undo", "let the node receive replicas again");
    command
      .description(nodeCommand.description)
      .option("--machine <name>", "change all nodes of this machine, instead of one node")
      .option("--yes", "do not ask if the machine is only assumed from its nodes' addresses")
      .action((node: string | undefined, options: NodeOptions) =>
        runSubcommand(() => changeNodes(nodeCommand, node, options)),
      );
  }
  addStatusOptions(cluster.command("heal"))
    .description("configure the automatic replacement of replicas on nodes that stay down")
    .requiredOption(
      "--replace-after <duration>",
      "move a node's replicas to other nodes after it has been down this long, such as 90s, 30m, 2h or 1d; off disables this",
      parseDuration,
    )
    .action((options: StatusOptions & { readonly replaceAfter: number | "off" }) =>
      runSubcommand(() =>
        changeMembership(options, ["REPLACE-AFTER", `${options.replaceAfter}`], () =>
          options.replaceAfter === "off"
            ? "The replicas of a node that is down are now moved only on an operator's command."
            : `The replicas of a node are now moved to other nodes after it has been down for ${options.replaceAfter} seconds.`,
        ),
      ),
    );
  addStatusOptions(cluster.command("token"))
    .description("print a token that lets new nodes join for one day (`sherd node --join`)")
    .action((options: StatusOptions) =>
      runSubcommand(() => changeMembership(options, ["JOIN-TOKEN"], (token) => token)),
    );
}

async function changeNodes(change: NodeCommand, node: string | undefined, options: NodeOptions): Promise<ExitCode> {
  const { command, done } = options.undo === true && change.undo !== undefined ? change.undo : change;
  const { machine } = options;
  if (node !== undefined && machine === undefined) return changeMembership(options, [command, node], () => done(node));
  if (node !== undefined || machine === undefined) {
    throw new SherdError("SHERD_CONFIG_INVALID", "Give either the name of a node or --machine.");
  }
  const nodes = listMachine(await clusterStatus(options), machine);
  const mustAsk = options.yes !== true && nodes.some(({ isMachineAssumed }) => isMachineAssumed);
  if (mustAsk && !(await confirm(machine))) {
    process.stderr.write("Nothing was changed.\n");
    return EXIT.no;
  }
  const message = done(`each node of ${machine}`).replace(/^each/, "Each");
  return changeMembership(options, [command, ...nodes.map(({ name }) => name)], () => message);
}

const SECONDS_OF: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3_600, d: 86_400 };

function parseDuration(text: string): number | "off" {
  if (text === "off") return text;
  const [, count, unit] = /^(\d{1,6})([smhd])$/.exec(text) ?? [];
  if (count === undefined || unit === undefined) {
    throw new InvalidArgumentError("Expected a number with a unit, such as 90s, 30m, 2h or 1d, or off.");
  }
  return Number(count) * (SECONDS_OF[unit] as number);
}

/**
 * Explains that membership changes need format level 2. A node that is being replaced cannot be upgraded, so the advice
 * excludes it with `--without`.
 */
function finishFirst([word, ...nodes]: readonly string[]): string {
  const without = word === "REPLACE-NODE" ? nodes.map((node) => ` --without ${node}`).join("") : "";
  return `the cluster was created by an older version, and its upgrade has to be finished first: \`sherd cluster upgrade --finish${without}\``;
}

/**
 * Sends the command to the leader of the meta group if there is one, because other nodes may be partitioned from it.
 */
async function changeMembership(
  options: StatusOptions,
  args: readonly string[],
  done: (reply: string) => string,
): Promise<ExitCode> {
  const status = await clusterStatus(options);
  const able = status.nodes.filter(({ levels }) => levels !== undefined && rulesAt(levels.newest).changesMembership);
  const node = able.find(({ name }) => name === mapLeader(status)) ?? able[0];
  const reply =
    node === undefined
      ? { refusal: "no reachable node runs this version of sherd" }
      : await sendClusterCommand(node, options, args);
  if ("refusal" in reply) {
    process.stderr.write(`${describeRefusal(reply.refusal, status, args)}.\n`);
    return EXIT.no;
  }
  process.stdout.write(`${done(reply.text)}\n`);
  return EXIT.ok;
}

const mapLeader = ({ groups }: ClusterStatus): string | undefined =>
  groups.find(({ group }) => group === META_GROUP)?.leader;

const MOVE_ORDERS: readonly string[] = ["RESHARD", "MOVE-SLOTS", "REBALANCE"];

/** Returns true for the CLUSTER subcommands that only plan a move. Their failure cannot leave a change in doubt. */
const isReadOnly = ([word = "", ...rest]: readonly string[]): boolean =>
  word === "SLOT-STATS" || (MOVE_ORDERS.includes(word) && rest.includes("DRYRUN"));

/** `status` is from just before the command was sent. */
export function describeRefusal(refusal: string, status: ClusterStatus, args: readonly string[]): string {
  if (refusal.startsWith("INDETERMINATE ")) {
    if (isReadOnly(args)) return `Nothing was changed: ${noQuorum(status)}`;
    return `The change may or may not take effect: ${noQuorum(status)}. It is safe to run the command again`;
  }
  if (/^wrong number of arguments for 'cluster\|\w+-node'/.test(refusal)) {
    return "Nothing was changed: some nodes run an older version of sherd. Upgrade them, or name one node at a time";
  }
  // A node that restarts without a quorum cannot load the ACL users, and replies LOADING to every command.
  const cannotLoad = refusal.startsWith("LOADING ") && mapLeader(status) === undefined;
  const isMapDown = refusal.startsWith("CLUSTERDOWN ") && (args[0] !== "REBALANCE" || mapLeader(status) === undefined);
  if (isMapDown || cannotLoad) return `Nothing was changed: ${noQuorum(status)}`;
  return `Nothing was changed: ${needsUpgradeTo(firstLevelOf("changesMembership"), status) ? finishFirst(args) : refusal}`;
}

function noQuorum({ nodes }: ClusterStatus): string {
  const silent = nodes.filter(({ state }) => state === "unreachable").map(({ name }) => name);
  const advice =
    silent.length === 0
      ? "Check the network between the nodes, and see `sherd status`"
      : `Start the unreachable nodes that still have their data (${silent.join(", ")}). If too many are lost for good, run \`sherd cluster recover --lost NAME,...\``;
  return `the cluster map has no quorum, and changing it needs a majority of its replicas. ${advice}`;
}

/** Sends a CLUSTER subcommand to one node. Returns the text of the reply, or the text of the error as `refusal`. */
export async function sendClusterCommand(
  node: Pick<NodeSummary, "name" | "addresses">,
  options: StatusOptions,
  args: readonly string[],
): Promise<{ readonly text: string } | { readonly refusal: string }> {
  const result = await callCluster(node, options, args);
  if ("refusal" in result) return result;
  const { reply } = result;
  if (reply instanceof Uint8Array) return { text: Buffer.from(reply).toString() };
  return typeof reply === "string" ? { text: reply } : { refusal: `${node.name} sent an unexpected reply` };
}

/** Like `sendClusterCommand`, for a reply of any type. */
export async function callCluster(
  { addresses }: Pick<NodeSummary, "addresses">,
  options: StatusOptions,
  args: readonly string[],
): Promise<{ readonly reply: unknown } | { readonly refusal: string }> {
  const { openConnection } = await import("../../remote/resp.ts");
  const { host, respPort: port } = addresses;
  const connection = await openConnection({ host, port, tls: clientTls(options), credentials: credentialsOf(options) });
  try {
    const reply = await connection.call(["CLUSTER", ...args]);
    return reply instanceof RespError ? { refusal: reply.message.replace(/^ERR /, "") } : { reply };
  } catch (error) {
    if (!(error instanceof ClientError && isReadOnly(args))) throw error;
    // The client's own message would say that a write may have taken effect.
    const detail = `${host}:${port}: the connection failed while the move was being planned (${error.code}).`;
    const advice = "Nothing was changed. Run the command again.";
    throw new SherdError("SHERD_UNREACHABLE", detail, { cause: error, advice });
  } finally {
    connection.destroy();
  }
}
