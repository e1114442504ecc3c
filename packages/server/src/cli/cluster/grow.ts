import type { Command } from "commander";
import { SherdError } from "../../core/base/index.ts";
import { socketText } from "../../daemon/ports.ts";
import type { HostLayout } from "../../planning/host-layout.ts";
import { type AdminOptions, addAdminOptions } from "../admin/client.ts";
import { type Outcome, runAdminCommand } from "../admin/outcome.ts";
import { clusterOf } from "../agent/cluster-access.ts";
import { grow, type RunningCluster } from "../agent/grow-cluster.ts";
import { type FoundNode, labelOf, nodeFields } from "../agent/nodes.ts";
import { type AgentOptions, addMachinesOption, agentClient, announceMachines } from "../agent/options.ts";
import { addLayoutOptions } from "../options/layout-options.ts";
import { parseName } from "./create.ts";

interface GrowOptions extends AgentOptions, AdminOptions, HostLayout {
  readonly storageLoc: string;
}

/** Registers `sherd cluster grow`. */
export function registerGrow(cluster: Command): void {
  addAdminOptions(addMachinesOption(addLayoutOptions(announceMachines(cluster.command("grow")), "--machines")))
    .description(
      "add nodes to a running cluster, on new, replaced or existing hosts; --machines must list a host that has one",
    )
    .requiredOption("--storage-loc <name>", "name that the cluster was created with", parseName)
    .action((options: GrowOptions) => runAdminCommand(options, () => run(options)));
}

async function run(options: GrowOptions): Promise<Outcome> {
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
  const message = names === "" ? `Every host already has ${wanted}.` : `Added and ready: ${names}`;
  return { ok: true, nodes: added.map((node) => nodeFields(node, "ready")), lines: [message] };
}

async function askNode(node: FoundNode, options: GrowOptions): Promise<RunningCluster> {
  const { name, addresses } = node.report;
  const { host, peerPort } = addresses;
  const { client, status } = await clusterOf(node, options);
  const member = status.nodes.find((one) => one.name === name);
  if (member === undefined)
    throw new SherdError("SHERD_OPERATION_FAILED", `${name} is not in the cluster at ${client.name}.`);
  const reply = await client.callForText({ ...member, addresses }, ["CLUSTER", "JOIN-TOKEN"]);
  if ("refusal" in reply) throw new SherdError("SHERD_OPERATION_FAILED", `${name}: ${reply.refusal}.`);
  const joining = { join: socketText(host, peerPort), token: reply.text };
  return { members: status.nodes, joining };
}
