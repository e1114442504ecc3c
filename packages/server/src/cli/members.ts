import { RespError } from "@sherd/client";
import { type Command, InvalidArgumentError } from "commander";
import { LEVEL_2, META_GROUP } from "../core/base/index.ts";
import { type ClusterStatus, type NodeSummary, needsUpgradeTo } from "../daemon/status-summary.ts";
import { credentialsOf } from "./credentials.ts";
import { EXIT, type ExitCode, runSubcommand } from "./exit.ts";
import { addStatusOptions, clusterStatus, type StatusOptions } from "./status.ts";
import { clientTls } from "./tls-options.ts";

/** What an operator says about one node. */
interface Verb {
  readonly name: string;
  readonly description: string;
  readonly command: string;
  /** What happens next, and what is left to do. */
  readonly done: (node: string) => string;
  readonly undo?: Pick<Verb, "command" | "done">;
}

const FOLLOW = "`sherd status` shows how far it is.";
const VERBS: readonly Verb[] = [
  {
    name: "replace",
    description: "a node's data directory is lost or damaged: let it come back under its name with an empty one",
    command: "REPLACE-NODE",
    done: (node) =>
      `${node} may come back with an empty directory. One that \`sherd start\` or a machine daemon runs does so now; start any other as before. It gets its data from the other nodes; ${FOLLOW}`,
  },
  {
    name: "remove",
    description: "take a node out for good: others get its data first",
    command: "REMOVE-NODE",
    done: (node) => `${node} leaves. It ends by itself when other nodes have its data; ${FOLLOW}`,
  },
  {
    name: "drain",
    description: "move all data off a node, which stays a member",
    command: "DRAIN-NODE",
    done: (node) => `Other nodes get the data of ${node}; ${FOLLOW}`,
    undo: { command: "FILL-NODE", done: (node) => `${node} is given data again; ${FOLLOW}` },
  },
];

export function registerMembers(cluster: Command): void {
  for (const verb of VERBS) {
    const command = addStatusOptions(cluster.command(verb.name).argument("<name>", "as `sherd status` shows it"));
    if (verb.undo !== undefined) command.option("--undo", "give it data again");
    command.description(verb.description).action((node: string, options: StatusOptions & { readonly undo?: true }) => {
      const { command: word, done } = options.undo === true && verb.undo !== undefined ? verb.undo : verb;
      return runSubcommand(() => tell(options, [word, node], () => done(node)));
    });
  }
  addStatusOptions(cluster.command("heal"))
    .description("say once what is to happen to nodes that do not come back")
    .requiredOption(
      "--replace-after <duration>",
      "other nodes get what a node had that is gone for so long, as in 90s, 30m, 2h or 1d; off: only when an operator says so",
      parseDuration,
    )
    .action((options: StatusOptions & { readonly replaceAfter: number | "off" }) =>
      runSubcommand(() =>
        tell(options, ["REPLACE-AFTER", `${options.replaceAfter}`], () =>
          options.replaceAfter === "off"
            ? "From now on nodes that are gone keep their places until an operator says otherwise."
            : `From now on other nodes get what a node had that is gone for ${options.replaceAfter} seconds.`,
        ),
      ),
    );
  addStatusOptions(cluster.command("token"))
    .description("print a token with which new nodes can join for a day (`sherd node --join`)")
    .action((options: StatusOptions) => runSubcommand(() => tell(options, ["JOIN-TOKEN"], (token) => token)));
}

const SECONDS_OF: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3_600, d: 86_400 };

function parseDuration(text: string): number | "off" {
  if (text === "off") return text;
  const [, count, unit] = /^(\d{1,6})([smhd])$/.exec(text) ?? [];
  if (count === undefined || unit === undefined) {
    throw new InvalidArgumentError("A number with its unit is wanted, as in 90s, 30m, 2h or 1d; or off.");
  }
  return Number(count) * (SECONDS_OF[unit] as number);
}

/** Older versions know no changes of members. A node that is to be replaced cannot be upgraded. */
function finishFirst([word, node]: readonly string[]): string {
  const without = word === "REPLACE-NODE" ? ` --without ${node}` : "";
  return `the cluster was begun by an older version, and its upgrade has to be finished first: \`sherd cluster upgrade --finish${without}\``;
}

/** Sends the command to the leader of the cluster map if there is one: another node may be cut off from it. */
async function tell(
  options: StatusOptions,
  words: readonly string[],
  done: (reply: string) => string,
): Promise<ExitCode> {
  const status = await clusterStatus(options);
  const able = status.nodes.filter(({ levels }) => levels !== undefined && levels.newest >= LEVEL_2);
  const node = able.find(({ name }) => name === mapLeader(status)) ?? able[0];
  const reply =
    node === undefined
      ? { refusal: "no node that answers runs this version of sherd" }
      : await tellNode(node, options, words);
  if ("refusal" in reply) {
    process.stderr.write(`${describeRefusal(reply.refusal, status, words)}.\n`);
    return EXIT.no;
  }
  process.stdout.write(`${done(reply.text)}\n`);
  return EXIT.ok;
}

const mapLeader = ({ groups }: ClusterStatus): string | undefined =>
  groups.find(({ group }) => group === META_GROUP)?.leader;

/** `status` is from just before the command was sent. */
function describeRefusal(refusal: string, status: ClusterStatus, words: readonly string[]): string {
  if (refusal.startsWith("INDETERMINATE ")) {
    return `The change may or may not take effect: ${noQuorum(status)}. It is safe to run the command again`;
  }
  if (refusal.startsWith("CLUSTERDOWN ")) return `Nothing was changed: ${noQuorum(status)}`;
  return `Nothing was changed: ${needsUpgradeTo(LEVEL_2, status) ? finishFirst(words) : refusal}`;
}

function noQuorum({ nodes }: ClusterStatus): string {
  const silent = nodes.filter(({ state }) => state === "unreachable").map(({ name }) => name);
  const advice =
    silent.length === 0
      ? "Check the network between the nodes; `sherd status` shows more"
      : `Start the nodes that do not answer and still have their data (${silent.join(", ")})`;
  return `the cluster map has no quorum, and members change only with a majority of its replicas. ${advice}`;
}

/** A subcommand of CLUSTER, at one node. */
export async function tellNode(
  { name, addresses }: Pick<NodeSummary, "name" | "addresses">,
  options: StatusOptions,
  words: readonly string[],
): Promise<{ readonly text: string } | { readonly refusal: string }> {
  const { openConnection } = await import("./target/resp.ts");
  const { host, respPort: port } = addresses;
  const connection = await openConnection({ host, port, tls: clientTls(options), credentials: credentialsOf(options) });
  try {
    const reply = await connection.call(["CLUSTER", ...words]);
    if (reply instanceof RespError) return { refusal: reply.message.replace(/^ERR /, "") };
    if (reply instanceof Uint8Array) return { text: Buffer.from(reply).toString() };
    return typeof reply === "string" ? { text: reply } : { refusal: `${name} gave no answer to it` };
  } finally {
    connection.destroy();
  }
}
