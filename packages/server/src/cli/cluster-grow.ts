import type { Command } from "commander";
import { SherdError } from "../core/base/index.ts";
import { socketText } from "../daemon/ports.ts";
import { grow, type RunningCluster } from "./agent/grow-cluster.ts";
import { type FoundNode, labelOf } from "./agent/nodes.ts";
import { type AgentOptions, addAgentOptions, agentClient } from "./agent/options.ts";
import { parseName } from "./cluster-create.ts";
import { addCredentialOptions, type CredentialOptions } from "./credentials.ts";
import { EXIT, type ExitCode, runSubcommand } from "./exit.ts";
import { sendClusterCommand } from "./members.ts";
import { clusterStatus } from "./status.ts";

interface GrowOptions extends AgentOptions, CredentialOptions {
  readonly storageLoc: string;
}

/** Registers `sherd cluster grow`. */
export function registerGrow(cluster: Command): void {
  addCredentialOptions(addAgentOptions(cluster.command("grow")))
    .description(
      "add a node to a running cluster on each new or replaced host; --machines must also list a host that has one",
    )
    .requiredOption("--storage-loc <name>", "name that the cluster was created with", parseName)
    .action((options: GrowOptions) => runSubcommand(() => run(options)));
}

async function run(options: GrowOptions): Promise<ExitCode> {
  const { machines, storageLoc: location } = options;
  const added = await grow(agentClient(options), {
    machines,
    location,
    cluster: (node) => askNode(node, options),
    warn: (text) => void process.stderr.write(`WARNING: ${text}\n`),
  });
  const names = added.map(labelOf).join(", ");
  process.stdout.write(`${names === "" ? "Every host already has a node." : `Added and ready: ${names}`}\n`);
  return EXIT.ok;
}

async function askNode({ report }: FoundNode, options: GrowOptions): Promise<RunningCluster> {
  const { name, addresses } = report;
  const { host, httpPort, peerPort } = addresses;
  const asked = { ...options, host, httpPort };
  const { nodes } = await clusterStatus(asked);
  const reply = await sendClusterCommand({ name, addresses }, asked, ["JOIN-TOKEN"]);
  if ("refusal" in reply) throw new SherdError("SHERD_OPERATION_FAILED", `${name}: ${reply.refusal}.`);
  const joining = { join: socketText(host, peerPort), token: reply.text };
  return { members: nodes, joining };
}
