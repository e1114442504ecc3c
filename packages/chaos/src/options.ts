import { parseArgs } from "node:util";
import { FAULT_KINDS, type FaultKind } from "./faults/index.ts";

export interface ChaosOptions {
  readonly seed: bigint;
  /** How long faults are injected. MARGIN_MS bounds the phases that follow. */
  readonly minutes: number;
  /** Maximum number of rounds. Fault injection stops after `rounds` or `minutes`, whichever comes first. */
  readonly rounds: number;
  readonly faults: readonly FaultKind[];
  readonly nodes: number;
  readonly preset: "redis" | "cluster";
  readonly shards: number;
  readonly replicas: number;
  readonly clients: number;
}

export const USAGE: string = `usage: npm run chaos -- [--minutes 5] [--rounds N] [--seed N]
                       [--faults ${FAULT_KINDS.join(",")}]
                       [--nodes 3] [--preset redis|cluster] [--shards N] [--replicas N] [--clients 10]`;

const NODES_MAX = 9;
const REPLICAS_MAX = 7;
/** The seed selects the cluster, unless options name it. The default cluster is the most frequent. */
const SHAPES = [
  { preset: "redis", shards: "1" },
  { preset: "redis", shards: "5" },
  { preset: "redis", shards: "1" },
  { preset: "cluster", shards: "5" },
] as const;
const SEEDS = 2 ** 32;

/** Parses the command line. Throws a RangeError or TypeError that describes the problem. */
export function parseOptions(args: readonly string[]): ChaosOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      seed: { type: "string" },
      minutes: { type: "string", default: "5" },
      rounds: { type: "string" },
      faults: { type: "string", default: FAULT_KINDS.join(",") },
      nodes: { type: "string", default: "3" },
      preset: { type: "string" },
      shards: { type: "string" },
      replicas: { type: "string" },
      clients: { type: "string", default: "10" },
    },
  });
  const minutes = Number(values.minutes);
  if (!(minutes > 0)) throw new RangeError("--minutes must be a positive number");
  const nodes = integer("nodes", values.nodes, NODES_MAX);
  const seed = values.seed === undefined ? BigInt(Math.floor(Math.random() * SEEDS)) : seedOf(values.seed);
  const shape = SHAPES[Number(seed % BigInt(SHAPES.length))] as (typeof SHAPES)[number];
  const { preset = shape.preset, shards = shape.shards } = values;
  if (preset !== "redis" && preset !== "cluster") throw new RangeError("--preset must be redis or cluster");
  return {
    seed,
    minutes,
    rounds: values.rounds === undefined ? Number.POSITIVE_INFINITY : integer("rounds", values.rounds, 1_000_000),
    faults: values.faults.split(",").map(faultOf),
    nodes,
    preset,
    shards: integer("shards", shards, 64),
    // By default every node has a replica of every shard, so a minority of the nodes is a minority of each shard.
    replicas: integer(
      "replicas",
      values.replicas ?? String(Math.min(nodes, REPLICAS_MAX)),
      Math.min(nodes, REPLICAS_MAX),
    ),
    clients: integer("clients", values.clients, 200),
  };
}

function seedOf(text: string): bigint {
  if (!/^\d{1,19}$/.test(text)) throw new RangeError("--seed must be a non-negative integer");
  return BigInt(text);
}

function faultOf(text: string): FaultKind {
  const kind = FAULT_KINDS.find((candidate) => candidate === text.trim());
  if (kind === undefined) throw new RangeError(`--faults accepts ${FAULT_KINDS.join(", ")}, but not ${text}`);
  return kind;
}

function integer(name: string, text: string, most: number): number {
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 1 || value > most) {
    throw new RangeError(`--${name} must be an integer from 1 to ${most}`);
  }
  return value;
}
