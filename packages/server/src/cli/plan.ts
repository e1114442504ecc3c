import { randomBytes } from "node:crypto";
import { type Command, InvalidArgumentError, Option } from "commander";
import { REPLICAS_PER_GROUP_MAX, SherdError } from "../core/base/index.ts";
import { REPLICAS_DEFAULT } from "../daemon/local-cluster.ts";
import { type ClusterFile, checkClusterFile, formatClusterFile, readClusterFile } from "../planning/cluster-file.ts";
import { type HostLayout, layOutNodes, type NamedHost, withAssignment } from "../planning/host-layout.ts";
import { type PresetName, presetFieldOf } from "../planning/preset.ts";
import { userPath } from "../platform/user-path.ts";
import { EXIT } from "../terminal/exit-codes.ts";
import { runSubcommand } from "./exit.ts";
import {
  addLayoutOptions,
  initialShards,
  presetOption,
  type ShardCount,
  shardsOption,
} from "./options/layout-options.ts";
import { integerIn } from "./options/options.ts";
import { warnOfSeveralShards } from "./second-shard.ts";

interface PlanOptions extends HostLayout {
  readonly nodes?: readonly NamedHost[];
  readonly extend?: string;
  readonly preset: PresetName;
  readonly shards?: ShardCount;
  readonly replicas?: number;
}

export function register(program: Command): void {
  const command = program
    .command("plan")
    .description(
      "print a cluster file; copy it to every host, run `sherd permit` there once, and `sherd node` for each node",
    )
    .option(
      "--nodes <name=host,...>",
      "the nodes, such as a=10.0.0.1,b=10.0.0.2,c=10.0.0.3; nodes on the same host get consecutive ports; with --nodes-per-host, a stands for a-1, a-2 and so on",
      parseNodes,
    );
  addLayoutOptions(command, "their first mention")
    .addOption(presetOption())
    .addOption(shardsOption())
    .option(
      "--replicas <number>",
      "number of replicas per shard (default: 3, or the number of nodes if that is lower)",
      integerIn(1, REPLICAS_PER_GROUP_MAX),
    )
    .addOption(
      new Option("--extend <path>", "start from the file of a running cluster, and add nodes that join it").conflicts([
        "preset",
        "shards",
        "replicas",
      ]),
    )
    .action((options: PlanOptions) =>
      runSubcommand(async () => {
        const { extend } = options;
        const file = extend === undefined ? newFile(options) : extended(readClusterFile(userPath(extend)), options);
        process.stdout.write(formatClusterFile({ ...file, begun: true }));
        if (extend === undefined) warnOfSeveralShards(file);
        return EXIT.ok;
      }),
    );
}

function newFile(options: PlanOptions): ClusterFile {
  if (options.nodes === undefined) {
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      "`sherd plan` needs --nodes for a new cluster, or --extend for a running one.",
    );
  }
  const nodes = layOutNodes([], options.nodes, options);
  const replicas = options.replicas ?? Math.min(REPLICAS_DEFAULT, nodes.length);
  const shards = initialShards(options, options.nodes.length, replicas);
  return withAssignment(
    checkClusterFile(
      { cluster: randomBytes(20).toString("hex"), preset: presetFieldOf(options.preset), shards, replicas, nodes },
      "The cluster",
    ),
  );
}

function extended(file: ClusterFile, options: PlanOptions): ClusterFile {
  const all = layOutNodes(file.nodes, options.nodes ?? [], options);
  const nodes = all.map((node, at) => (at < file.nodes.length ? node : { ...node, joined: true }));
  return checkClusterFile({ ...file, nodes }, "The cluster");
}

function parseNodes(text: string): NamedHost[] {
  return text.split(",").map((part) => {
    const [name, host, ...rest] = part.trim().split("=");
    if (!name || !host || rest.length > 0)
      throw new InvalidArgumentError("Expected a list such as a=10.0.0.1,b=10.0.0.2.");
    return { name, host };
  });
}
