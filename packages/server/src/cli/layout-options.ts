/** The options that `plan`, `cluster create` and `cluster grow` share. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { NODES_MAX, SLOT_COUNT } from "../core/base/index.ts";
import { nameSchema } from "../daemon/cluster-file.ts";
import type { HostLayout } from "../daemon/host-layout.ts";
import { SHARDS_DEFAULT } from "../daemon/local-cluster.ts";
import { integerIn } from "./options.ts";

/** `order` tells the user in which order the hosts are counted. */
export const addLayoutOptions = (command: Command, order: string): Command =>
  command
    .option(
      "--nodes-per-host <number>",
      "number of nodes on each host, to use its cores; they get their own ports and divide its memory (default: 1)",
      integerIn(1, NODES_MAX),
    )
    .option("--zones <zone,...>", `the zones of the hosts, in the order of ${order}`, parseZones);

function parseZones(text: string): string[] {
  return text.split(",").map((part) => {
    const zone = nameSchema.safeParse(part.trim());
    if (zone.success) return zone.data;
    throw new InvalidArgumentError(`Expected one zone per host, each with ${zone.error.issues[0]?.message}.`);
  });
}

export const shardsOption = (): Option =>
  new Option(
    "--shards <number>",
    `number of shards (default: ${SHARDS_DEFAULT}, or with --nodes-per-host as many as give every node a replica)`,
  ).argParser(integerIn(1, SLOT_COUNT));

export const defaultShards = ({ nodesPerHost = 1 }: HostLayout, hosts: number, replicas: number): number =>
  nodesPerHost === 1 ? SHARDS_DEFAULT : Math.ceil((hosts * nodesPerHost) / replicas);
