import type { Command } from "commander";
import { META_GROUP, SherdError } from "../../core/base/index.ts";
import type { HostLayout } from "../../daemon/host-layout.ts";
import { socketText } from "../../daemon/ports.ts";
import { allGroupsOf } from "../../daemon/status-summary.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { grow, type RunningCluster } from "../agent/grow-cluster.ts";
import { type FoundNode, labelOf } from "../agent/nodes.ts";
import { type AgentOptions, addAgentOptions, agentClient } from "../agent/options.ts";
import { runSubcommand } from "../exit.ts";
import { addCredentialOptions, type CredentialOptions } from "../options/credentials.ts";
import { addLayoutOptions } from "../options/layout-options.ts";
import { clusterStatus } from "../status.ts";
import { parseName } from "./create.ts";
import { sendClusterCommand } from "./members.ts";

interface GrowOptions extends AgentOptions, CredentialOptions, HostLayout {
  readonly storageLoc: string;
}

/** Registers `sherd cluster grow`. */
export function registerGrow(cluster: Command): void {
  addCredentialOptions(addAgentOptions(addLayoutOptions(cluster.command("grow"), "--machines")))
    .description(
      "add nodes to a running cluster, on new, replaced or existing hosts; --machines must list a host that has one",
    )
    .requiredOption("--storage-loc <name>", "name that the cluster was created with", parseName)
    .action((options: GrowOptions) => runSubcommand(() => run(options)));
}

async function run(options: GrowOptions): Promise<ExitCode> {
  const { machines, storageLoc: location, nodesPerHost = 1, zones } = options;
  const added = await grow(agentClient(options), {
    machines,
    location,
    nodesPerHost,
    zones,
    cluster: (node) => askNode(node, options),
    warn: (text) => void process.stderr.write(`WARNING: ${text}\n`),
  });
  const wanted = nodesPerHost === 1 ? "a node" : `${nodesPerHost} nodes`;
  const names = added.map(labelOf).join(", ");
  process.stdout.write(`${names === "" ? `Every host already has ${wanted}.` : `Added and ready: ${names}`}\n`);
  return EXIT.ok;
}

async function askNode({ report }: FoundNode, options: GrowOptions): Promise<RunningCluster> {
  const { name, addresses } = report;
  const { host, httpPort, peerPort } = addresses;
  const asked = { ...options, host, httpPort };
  const status = await clusterStatus(asked);
  const reply = await sendClusterCommand({ name, addresses }, asked, ["JOIN-TOKEN"]);
  if ("refusal" in reply) throw new SherdError("SHERD_OPERATION_FAILED", `${name}: ${reply.refusal}.`);
  const joining = { join: socketText(host, peerPort), token: reply.text };
  const meta = allGroupsOf(status).find(({ group }) => group === META_GROUP);
  return { members: status.nodes, joining, level: meta?.level };
}
