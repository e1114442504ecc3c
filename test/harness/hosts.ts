import { sherd } from "@sherd/testkit";
import { expect } from "vitest";
import type { ClusterFileNode } from "../../packages/server/src/planning/index.ts";
import { allGroupsOf, type ClusterStatus } from "../../packages/server/src/status/status-summary.ts";

const flagsFor = ({ host, httpPort }: ClusterFileNode): string[] => ["--host", host, "--http-port", `${httpPort}`];

/** Declares a machine lost. The cluster refuses that until it has missed the machine's nodes. */
export async function replaceMachine(machine: string, survivor: ClusterFileNode): Promise<void> {
  await expect
    .poll(() => sherd("cluster", "replace", "--machine", machine, ...flagsFor(survivor)), {
      timeout: 60_000,
      interval: 500,
    })
    .toEqual({ code: 0, output: expect.any(String) });
}

/** Waits as the manual says. Each group must then have one replica on each of three hosts, and no node may be idle. */
export async function waitUntilSpread(asked: ClusterFileNode, nodes: number): Promise<ClusterStatus> {
  expect(await sherd("wait", "--ready", "--timeout", "400", ...flagsFor(asked))).toEqual({
    code: 0,
    output: expect.any(String),
  });
  const status = JSON.parse((await sherd("status", "--json", ...flagsFor(asked))).output) as ClusterStatus;
  const hosts = new Map(status.nodes.map(({ name, addresses }) => [name, addresses.host]));
  const all = [...new Set(hosts.values())].sort();
  for (const { group, replicas } of allGroupsOf(status)) {
    expect(replicas.map(({ node }) => hosts.get(node) ?? node).sort(), `the hosts of group ${group}`).toEqual(all);
  }
  for (const node of status.nodes)
    expect(node).toMatchObject({ machine: node.addresses.host, isMachineAssumed: false });
  expect(status.nodes.filter(({ replicas }) => replicas > 0)).toHaveLength(nodes);
  return status;
}
