import { randomBytes } from "node:crypto";
import { type Command, InvalidArgumentError } from "commander";
import { REPLICAS_PER_GROUP_MAX, SLOT_COUNT } from "../core/base/index.ts";
import { EXIT, runSubcommand } from "./exit.ts";
import { integerIn } from "./options.ts";

interface PlanOptions {
  readonly nodes: readonly { readonly name: string; readonly host: string }[];
  readonly shards: number;
  readonly replicas?: number;
}

const REPLICAS = 3;

export function register(program: Command): void {
  program
    .command("plan")
    .description("print a cluster file; copy it to every host, then run `sherd node` on each")
    .requiredOption(
      "--nodes <name=host,...>",
      "the nodes, such as a=10.0.0.1,b=10.0.0.2,c=10.0.0.3; nodes on the same host get consecutive ports",
      parseNodes,
    )
    .option("--shards <number>", "number of shards", integerIn(1, SLOT_COUNT), 5)
    .option(
      "--replicas <number>",
      "number of replicas per shard (default: 3, or the number of nodes if that is lower)",
      integerIn(1, REPLICAS_PER_GROUP_MAX),
    )
    .action((options: PlanOptions) =>
      runSubcommand(async () => {
        const { checkClusterFile, DEFAULT_PORTS, formatClusterFile, portsFrom } = await import("../daemon/index.ts");
        const { shards } = options;
        const nodes = options.nodes.map(({ name, host }, at) => {
          const before = options.nodes.slice(0, at).filter((other) => other.host === host).length;
          return { name, host, ...portsFrom(DEFAULT_PORTS, before) };
        });
        const replicas = options.replicas ?? Math.min(REPLICAS, nodes.length);
        const file = { cluster: randomBytes(20).toString("hex"), shards, replicas, nodes };
        process.stdout.write(formatClusterFile(checkClusterFile(file, "The cluster")));
        return EXIT.ok;
      }),
    );
}

function parseNodes(text: string): { name: string; host: string }[] {
  return text.split(",").map((part) => {
    const [name, host, ...rest] = part.trim().split("=");
    if (!name || !host || rest.length > 0)
      throw new InvalidArgumentError("Expected a list such as a=10.0.0.1,b=10.0.0.2.");
    return { name, host };
  });
}
