import { type Command, InvalidArgumentError } from "commander";
import { REPLICAS_PER_GROUP_MAX } from "../../core/base/index.ts";
import { type AgentAddress, shardsStoppedBy } from "../../daemon/agent/index.ts";
import { REPLICAS_DEFAULT } from "../../daemon/local-cluster.ts";
import { type ClusterFile, DEFAULT_PORTS, nameSchema, PORT_NAMES, type PortName } from "../../planning/cluster-file.ts";
import type { HostLayout } from "../../planning/host-layout.ts";
import { type PresetName, presetFieldOf } from "../../planning/preset.ts";
import { countOf, formatNumber, writeText } from "../../terminal/output.ts";
import { table } from "../../terminal/text-table.ts";
import { type Outcome, runAdminCommand } from "../admin/outcome.ts";
import { addJsonOption, type ReportOptions } from "../admin/report.ts";
import { ClusterCreation } from "../agent/create-cluster.ts";
import { type AgentClient, agentClient, announceMachines, machinesOption } from "../agent/options.ts";
import { stoppable } from "../interrupt.ts";
import {
  addLayoutOptions,
  initialShards,
  presetOption,
  type ShardCount,
  shardsOption,
} from "../options/layout-options.ts";
import { integerIn, parsePort } from "../options/options.ts";
import { addTlsOptions, type TlsOptions } from "../options/tls-options.ts";
import { warnOfSeveralShards } from "../second-shard.ts";

interface CreateOptions extends ReportOptions, TlsOptions, HostLayout, Partial<Record<PortName, number>> {
  readonly machines: readonly AgentAddress[];
  readonly storageLoc: string;
  readonly preset: PresetName;
  readonly shards?: ShardCount;
  readonly replicas: number;
}

/** Registers `sherd cluster create`. */
export function registerCreate(cluster: Command): void {
  const command = addJsonOption(addTlsOptions(announceMachines(cluster.command("create"))))
    .description("create a cluster on hosts that run `sherd machine`; run it again to resume after an interruption")
    .addOption(machinesOption().makeOptionMandatory())
    .requiredOption(
      "--storage-loc <name>",
      "name of the cluster, and of its directory in each host's storage directory",
      parseName,
    )
    .addOption(presetOption())
    .addOption(shardsOption())
    .option(
      "--replicas <number>",
      "number of replicas per shard, placed on different hosts if there are enough",
      integerIn(1, REPLICAS_PER_GROUP_MAX),
      REPLICAS_DEFAULT,
    );
  addLayoutOptions(command, "--machines");
  for (const which of PORT_NAMES) {
    const flag = `--${which.replace("Port", "-port")} <number>`;
    command.option(
      flag,
      `port of the first node on each host; further nodes get the next free ports (default: ${DEFAULT_PORTS[which]})`,
      parsePort,
    );
  }
  command.action((options: CreateOptions) => runAdminCommand(options, () => create(options, agentClient(options))));
}

export function parseName(text: string): string {
  const validated = nameSchema.safeParse(text);
  if (validated.success) return validated.data;
  throw new InvalidArgumentError(`Expected ${validated.error.issues[0]?.message}.`);
}

async function create(options: CreateOptions, request: AgentClient): Promise<Outcome> {
  const { machines, storageLoc: location, replicas, nodesPerHost, zones } = options;
  const shards = initialShards(options, machines.length, replicas);
  const ports = { ...DEFAULT_PORTS };
  for (const which of PORT_NAMES) Object.assign(ports, options[which] !== undefined && { [which]: options[which] });
  const creation = await ClusterCreation.plan(request, {
    machines,
    location,
    preset: presetFieldOf(options.preset),
    shards,
    replicas,
    ports,
    nodesPerHost,
    zones,
  });
  writeText(describePlan(location, creation.file, machines.length));
  warnOfSeveralShards(creation.file);
  let interrupted = false;
  const stop = (): void => {
    interrupted = true;
  };
  await stoppable(stop, async () => {
    try {
      await creation.create(() => interrupted);
    } catch (error) {
      process.stderr.write(`${await creation.undo()}\n`);
      throw error;
    }
  });
  writeText(describeNodes(creation.file));
  const hostsAtRisk = [...shardsStoppedBy(creation.file)].map(([host, shardsStopped]) => ({ host, shardsStopped }));
  return { ok: true, location, shards, replicas, nodes: creation.file.nodes, hostsAtRisk };
}

/** Describes the planned cluster and which host failures it tolerates. */
function describePlan(location: string, file: ClusterFile, machines: number): string {
  const shape = `${countOf(file.nodes.length, "node")} on ${countOf(machines, "host")}, ${countOf(file.shards, "shard")}, ${countOf(file.replicas, "replica")} per shard`;
  const stopped = shardsStoppedBy(file);
  const risks =
    stopped.size === 0
      ? ["The cluster tolerates the failure of any one host."]
      : [
          ...[...stopped].map(
            ([host, shards]) =>
              `If ${host} fails, ${formatNumber(shards)} of ${countOf(file.shards, "shard")} will be unavailable until it is back.`,
          ),
          `To avoid that, use ${REPLICAS_DEFAULT} replicas on at least ${REPLICAS_DEFAULT} hosts.`,
        ];
  return `Creating ${location}: ${shape}.\n${risks.join("\n")}\n`;
}

function describeNodes(file: ClusterFile): string {
  const rows = file.nodes.map(({ name, host, ...ports }) => {
    const { respPort, clusterPort, grpcPort, httpPort } = ports;
    return [name, host, ...[respPort, clusterPort, grpcPort, httpPort].map(String)];
  });
  return `${["Ready.", ...table([["NODE", "HOST", "RESP", "CLUSTER", "GRPC", "HTTP"], ...rows])].join("\n")}\n`;
}
