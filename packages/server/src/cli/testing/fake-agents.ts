import { expect } from "vitest";
import { SherdError } from "../../core/base/index.ts";
import type { AgentAddress, AgentCalls, NodeReport, NodeState } from "../../daemon/agent/index.ts";
import {
  addressesOf,
  type ClusterFile,
  type ClusterFileNode,
  DEFAULT_PORTS,
  type Labels,
} from "../../planning/cluster-file.ts";
import type { CreationRequest } from "../agent/create-cluster.ts";
import type { AgentClient } from "../agent/options.ts";

interface Part {
  readonly file: ClusterFile | undefined;
  readonly nodes: Map<string, NodeReport>;
}

/** Fake host agents for tests of cluster creation. A test chooses the state that started nodes reach. */
export class FakeAgents {
  readonly machines: readonly AgentAddress[];
  readonly parts = new Map<string, Map<string, Part>>();
  /** The settings of the agents. */
  readonly labels: Map<string, Labels> = new Map();
  readonly joined: ClusterFileNode[] = [];
  refusing: string | undefined;
  started: Partial<NodeReport> = { state: "ready", begun: true };

  constructor(hosts: readonly string[]) {
    this.machines = hosts.map((host) => ({ host, port: 7940 }));
    for (const host of hosts) this.parts.set(host, new Map());
    for (const host of hosts) this.labels.set(host, {});
  }

  readonly #calls: {
    readonly [Call in keyof AgentCalls]?: (host: string, request: AgentCalls[Call]["request"]) => object;
  } = {
    list: (host) => ({
      id: host,
      version: "",
      labels: this.labels.get(host),
      clusters: [...(this.parts.get(host) ?? [])].map(([location, { file, nodes }]) => ({
        location,
        file,
        nodes: [...nodes.values()],
      })),
    }),
    add: (host, { location, file, nodes }) => {
      if (host === this.refusing) throw new SherdError("SHERD_ADDRESS_IN_USE", `${host}: taken.`);
      const part = this.parts.get(host) as Map<string, Part>;
      if (part.has(location)) return { made: false };
      const stopped = { state: "stopped", begun: false, failures: 0 } as const;
      const own = file.nodes.filter(({ name }) => nodes.includes(name));
      const reports = own.map(
        (node) => [node.name, { name: node.name, addresses: addressesOf(node), ...stopped }] as const,
      );
      part.set(location, { file, nodes: new Map(reports) });
      return { made: true };
    },
    join: (host, { location, node }) => {
      if (node.name === this.refusing) throw new SherdError("SHERD_ADDRESS_IN_USE", `${host}: taken.`);
      this.joined.push(node);
      const parts = this.parts.get(host) as Map<string, Part>;
      const part = parts.get(location) ?? { file: undefined, nodes: new Map() };
      parts.set(location, part);
      part.nodes.set(node.name, {
        name: node.name,
        addresses: addressesOf(node),
        state: "stopped",
        begun: false,
        failures: 0,
      });
      return { made: true };
    },
    readdress: (host, { location, nodes }) => {
      const own = this.parts.get(host)?.get(location)?.nodes;
      for (const { name, ...addresses } of nodes) {
        const known = own?.get(name);
        if (known === undefined || known.addresses.host === addresses.host) continue;
        expect(known.state).toBe("stopped");
        own?.set(name, { ...known, addresses });
      }
      return {};
    },
    remove: (host, { location, data }) => {
      expect(data).toBe(false);
      this.parts.get(host)?.delete(location);
      return {};
    },
    start: (host, nodeRef) => this.#turn(host, nodeRef, this.started),
    stop: (host, nodeRef) => this.#turn(host, nodeRef, { state: "stopped" }),
  };

  readonly request: AgentClient = async (machine, call, request) => {
    const answer = this.#calls[call] as ((host: string, request: unknown) => object) | undefined;
    if (answer === undefined) throw new Error(`nobody should ask for ${call}`);
    return answer(machine.host, request) as never;
  };

  #turn(host: string, { location, name }: AgentCalls["start"]["request"], to: Partial<NodeReport>): object {
    const nodes = this.parts.get(host)?.get(location)?.nodes;
    nodes?.set(name, { ...(nodes.get(name) as NodeReport), ...to });
    return nodes?.get(name) as NodeReport;
  }

  creationRequest(more: Partial<CreationRequest> = {}): CreationRequest {
    return { machines: this.machines, location: "demo", shards: 5, replicas: 3, ports: DEFAULT_PORTS, ...more };
  }

  states(): (NodeState | undefined)[] {
    return [...this.parts.values()].map((part) => [...(part.get("demo")?.nodes.values() ?? [])][0]?.state);
  }
}
