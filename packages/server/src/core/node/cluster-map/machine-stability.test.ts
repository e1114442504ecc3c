import { expect, test } from "vitest";
import { clusterId, nodeId } from "../../base/index.ts";
import { type ClusterMap, emptyMap, type NodeInfo } from "../../replication/cluster/index.ts";
import { MACHINES_STABLE_MS, MachineStability } from "./machine-stability.ts";

function mapOf(...machines: string[]): ClusterMap {
  const infos = machines.map(
    (machine, at) => ({ id: nodeId(`${at}`.repeat(40)), machine, addresses: { host: "h" } }) as NodeInfo,
  );
  return { ...emptyMap(clusterId("c".repeat(40))), nodes: new Map(infos.map((info) => [info.id, info])) };
}

test("a node that changes its machine delays repairs, but a node that joins does not", () => {
  const stability = new MachineStability(mapOf("a"));
  const isStableAt = (periods: number, ...machines: string[]): boolean => {
    stability.update(mapOf(...machines), periods * MACHINES_STABLE_MS);
    return stability.isStable;
  };
  expect(isStableAt(3, "a", "b")).toBe(true);
  expect(stability.newNodes.size).toBe(1);
  expect([4, 4.5, 5].map((periods) => isStableAt(periods, "a", "c"))).toEqual([false, false, true]);
  expect(stability.newNodes.size).toBe(0);
});
