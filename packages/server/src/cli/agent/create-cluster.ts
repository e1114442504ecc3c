import { randomBytes } from "node:crypto";
import { SherdError } from "../../core/base/index.ts";
import {
  type AgentAddress,
  formatAgentAddress,
  type HostedCluster,
  type HostReport,
  type PlacedNode,
  placeNodes,
} from "../../daemon/agent/index.ts";
import { type ClusterFile, checkClusterFile, type PortName } from "../../planning/cluster-file.ts";
import { type HostLayout, withAssignment } from "../../planning/host-layout.ts";
import { presetNameOf } from "../../planning/preset.ts";
import { checkHosts, checkLayout, checkSameZone, takenPorts } from "./host-checks.ts";
import { describe, type FoundNode, nodeRefOf, nodesOf, waitUntilReady } from "./nodes.ts";
import type { AgentClient } from "./options.ts";

export interface CreationRequest extends HostLayout {
  readonly machines: readonly AgentAddress[];
  /** The name of the cluster's directory on each host. */
  readonly location: string;
  readonly preset?: ClusterFile["preset"];
  readonly shards: number;
  readonly replicas: number;
  /** The ports of the first node on each host. */
  readonly ports: Readonly<Record<PortName, number>>;
}

/**
 * Creates a cluster in two phases: first every host stores the same cluster file, and then the nodes are started.
 * Creation is idempotent, because a new attempt continues from what an interrupted attempt left.
 */
export class ClusterCreation {
  readonly file: ClusterFile;
  readonly #request: AgentClient;
  readonly #desired: CreationRequest;
  readonly #placed: readonly PlacedNode[];
  /** The hosts on which this attempt created the cluster's directory. */
  readonly #made: AgentAddress[] = [];

  /** Plans the cluster without changing anything. Throws SHERD_LOCATION_TAKEN if a different cluster has the name. */
  static async plan(request: AgentClient, desired: CreationRequest): Promise<ClusterCreation> {
    const { machines, location } = desired;
    const reports = await Promise.all(machines.map((machine) => request(machine, "list", {})));
    await checkHosts(machines, reports);
    checkLayout(machines, reports, desired);
    const candidates = machines.map(({ host }, at) => {
      const report = reports[at] as HostReport;
      const labels = { machine: report.labels.machine ?? host, zone: report.labels.zone ?? desired.zones?.[at] };
      return { host, taken: takenPorts(report), labels };
    });
    const placed = placeNodes(candidates, desired.replicas, desired.ports, desired.nodesPerHost);
    const { preset, shards, replicas } = desired;
    const nodes = placed.map(({ node }) => node);
    const file = { cluster: randomBytes(20).toString("hex"), preset, shards, replicas, nodes };
    const fresh = withAssignment(checkClusterFile(file, "The cluster"));
    for (const [at, machine] of machines.entries()) {
      const there = reports[at]?.clusters.find((cluster) => cluster.location === location);
      if (there === undefined) continue;
      if (there.file !== undefined && isSameShape(there.file, fresh)) {
        for (const [index, { node, hostIndex }] of placed.entries()) {
          checkSameZone(
            desired.zones?.[hostIndex],
            there.file.nodes[index]?.zone ?? "(none)",
            `${location}/${node.name}`,
          );
        }
        return new ClusterCreation(request, desired, placed, there.file);
      }
      throw new SherdError("SHERD_LOCATION_TAKEN", `${formatAgentAddress(machine)} has ${describeOther(there)}.`);
    }
    return new ClusterCreation(request, desired, placed, fresh);
  }

  private constructor(
    request: AgentClient,
    desired: CreationRequest,
    placed: readonly PlacedNode[],
    file: ClusterFile,
  ) {
    this.#request = request;
    this.#desired = desired;
    this.#placed = placed;
    this.file = file;
  }

  /** Resolves when every node is ready. Rejects early once `interrupted` returns true. After a failure, call `undo`. */
  async create(interrupted: () => boolean): Promise<void> {
    const { machines, location } = this.#desired;
    // Wait for all hosts even if one fails, so that `undo` knows every directory that was created.
    const added = await Promise.allSettled(
      machines.map(async (machine, hostIndex) => {
        const nodes = this.#placed.filter((one) => one.hostIndex === hostIndex).map(({ node }) => node.name);
        const { made } = await this.#request(machine, "add", { location, file: this.file, nodes });
        if (made) this.#made.push(machine);
      }),
    );
    for (const result of added) if (result.status === "rejected") throw result.reason;
    const nodes = await this.#nodes(machines);
    if (!interrupted()) await this.#startAll(nodes);
    const missing = interrupted() ? [] : await waitUntilReady(this.#request, nodes, interrupted);
    if (interrupted()) throw new SherdError("SHERD_INTERRUPTED", `${location} was not ready yet.`);
    if (missing.length > 0) throw new SherdError("SHERD_MACHINE_REFUSED", missing.map(describe).join("; "));
  }

  /** Removes what this attempt created, unless it may hold data. Returns a message about the outcome. */
  async undo(): Promise<string> {
    const { location } = this.#desired;
    const stays = `${location} was left unchanged. \`sherd machine list\` shows it, and running the same command again resumes its creation.`;
    if (this.#made.length === 0) return stays;
    try {
      const nodes = await this.#nodes(this.#made);
      if (isBootstrapped(nodes)) return stays;
      await Promise.all(nodes.map((found) => this.#request(found.machine, "stop", nodeRefOf(found))));
      if (isBootstrapped(await this.#nodes(this.#made))) {
        await this.#startAll(nodes);
        return stays;
      }
      await Promise.all(this.#made.map((machine) => this.#request(machine, "remove", { location, data: false })));
      return `${location} was removed from ${this.#made.map(formatAgentAddress).join(", ")}.`;
    } catch (error) {
      if (!(error instanceof SherdError)) throw error;
      return `${location} could not be removed. ${error.message}`;
    }
  }

  async #startAll(nodes: readonly FoundNode[]): Promise<void> {
    await Promise.all(nodes.map((found) => this.#request(found.machine, "start", nodeRefOf(found))));
  }

  async #nodes(machines: readonly AgentAddress[]): Promise<FoundNode[]> {
    const reports = await Promise.all(machines.map((machine) => this.#request(machine, "list", {})));
    const all = machines.flatMap((machine, at) => nodesOf(machine, reports[at] as HostReport));
    return all.filter(({ location }) => location === this.#desired.location);
  }
}

const isBootstrapped = (nodes: readonly FoundNode[]): boolean => nodes.some(({ report }) => report.begun);

/** Compares two cluster files, ignoring the cluster id and the ports, which the first attempt chose. */
function isSameShape(there: ClusterFile, desired: ClusterFile): boolean {
  const shapeOf = ({ preset, shards, replicas, nodes }: ClusterFile): string =>
    JSON.stringify([preset, shards, replicas, nodes.map(({ name, host }) => [name, host])]);
  return shapeOf(there) === shapeOf(desired);
}

function describeOther({ location, file }: HostedCluster): string {
  if (file === undefined) return `nodes that were added to an existing cluster ${location}`;
  const { shards, replicas, nodes } = file;
  return `a cluster ${location} that was created differently: ${shards} shards with ${replicas} replicas on ${nodes.map(({ host }) => host).join(", ")}, with the preset ${presetNameOf(file)}`;
}
