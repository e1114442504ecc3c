import { expect, test } from "vitest";
import { clusterId, type Level, nodeId } from "../../base/index.ts";
import { type ClusterMap, emptyMap, NEW_DIRECTORY, type NodeInfo } from "../../replication/cluster/index.ts";
import { MACHINES_STABLE_MS, MachineStability } from "./machine-stability.ts";

function mapOf(...machines: string[]): ClusterMap {
  const infos = machines.map(
    (machine, at) => ({ id: nodeId(`${at}`.repeat(40)), machine, addresses: { host: "h" } }) as NodeInfo,
  );
  return { ...emptyMap(clusterId("c".repeat(40))), nodes: new Map(infos.map((info) => [info.id, info])) };
}

test("an upgrade and a node that changes its machine delay repairs, but a node that joins does not", () => {
  const stability = new MachineStability(mapOf("a"));
  const isStableAt = (periods: number, minPeerLevel: Level, ...machines: string[]): boolean => {
    stability.update(
      mapOf(...machines),
      { ...NEW_DIRECTORY, createdLevel: 4, minPeerLevel },
      periods * MACHINES_STABLE_MS,
    );
    return stability.isStable;
  };
  expect([isStableAt(0, 4, "a"), isStableAt(2, 4, "a"), isStableAt(2.5, 5, "a")]).toEqual([false, false, false]);
  expect(isStableAt(3, 5, "a", "b")).toBe(true);
  expect(stability.newNodes.size).toBe(1);
  expect([4, 4.5, 5].map((periods) => isStableAt(periods, 5, "a", "c"))).toEqual([false, false, true]);
  expect(stability.newNodes.size).toBe(0);
});
