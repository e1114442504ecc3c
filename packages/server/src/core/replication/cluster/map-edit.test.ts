import { describe, expect, test } from "vitest";
import { bootCounter, clusterId, groupId, type NodeId, nodeId, replicaId, utf8Bytes } from "../../base/index.ts";
import { decodeMap, encodeMap } from "./map.ts";
import { decodeMapEdit, editMap, encodeMapEdit, type MapEdit, placeCoordinator } from "./map-edit.ts";
import { changeMembers, coordinatorOf, type MembersChange, membersOf, placementsOf } from "./membership.ts";
import { MembershipDraft } from "./membership-draft.ts";
import { clusterSettingsOf } from "./settings.ts";
import type { ClusterMap } from "./types.ts";

const node = (number: number): NodeId => nodeId(String(number).padStart(40, "0"));
const addresses = { host: "h", peerPort: 1, respPort: 2, clusterPort: 3, grpcPort: 4, httpPort: 5 };
const on = (first: number, ...nodes: number[]) =>
  nodes.map((number, at) => ({ replica: replicaId(first + at), node: node(number) }));

/** Node 4 has one replica, and node 5 has none. */
const plan: ClusterMap = {
  clusterId: clusterId("c".repeat(40)),
  version: 0,
  nodes: new Map(
    [1, 2, 3, 4, 5].map((number) => [
      node(number),
      { id: node(number), name: `n${number}`, addresses, bootCounter: bootCounter(0), directory: undefined },
    ]),
  ),
  metaReplicas: on(1, 4, 1, 2),
  shards: [{ group: groupId(1), slots: [{ from: 0, to: 16_383 }], replicas: on(4, 1, 2, 3), epoch: 1 }],
};

const addCoordinator = (map: ClusterMap): MapEdit => ({
  expected: map.version,
  newShard: { nodes: [node(5), node(3), node(4)], isCoordinator: true },
});

function drain(map: ClusterMap, number: number): MembersChange {
  const draft = new MembershipDraft(map);
  draft.setLeaving(node(number), { why: "drained" });
  return draft.change as MembersChange;
}

describe("the placement of a new shard", () => {
  test("prefers the nodes with the fewest replicas, and a leader that leads nothing", () => {
    expect(placeCoordinator(plan, () => true)).toEqual([node(5), node(3), node(4)]);
  });

  test("avoids nodes that are down or leaving, and needs a quorum", () => {
    const draining = changeMembers(plan, drain(plan, 3), 7);
    expect(placeCoordinator(draining, (id) => id !== node(5))).toEqual([node(2), node(4), node(1)]);
    expect(placeCoordinator(plan, (id) => id === node(1))).toBeUndefined();
  });
});

describe.each([
  ["the bootstrap plan", plan],
  ["a map with a membership", changeMembers(plan, drain(plan, 1), 7)],
])("a coordinator that is added to %s", (_, before) => {
  const map = editMap(before, addCoordinator(before), 9);

  test("has new ids, is not among the shards with slots, and survives encoding", () => {
    expect(coordinatorOf(map)).toBe(2);
    expect(membersOf(map, groupId(2))).toEqual(on(7, 5, 3, 4));
    expect(map.shards).toBe(before.shards);
    expect(decodeMap(encodeMap(map), "a test")).toEqual(map);
  });

  test("is added once", () => {
    expect(editMap(map, addCoordinator(before), 10)).toBe(map);
    expect(editMap(map, addCoordinator(map), 10)).toBe(map);
  });

  test("rejects a membership change that was planned without it", () => {
    expect(changeMembers(map, drain(before, 2), 10)).toBe(map);
  });

  test("gets further replicas like any shard", () => {
    const draft = new MembershipDraft(map);
    draft.assignReplica(groupId(2), node(2));
    const changed = changeMembers(map, draft.change as MembersChange, 10);
    expect(placementsOf(changed).at(-1)?.replicas).toEqual([...on(7, 5, 3, 4), ...on(10, 2)]);
  });
});

test("an edit of settings keeps the other settings", () => {
  const others = {
    leadersFollowTraffic: true,
    readLeases: false,
    notifyKeyspaceEvents: "",
    tableCompression: true,
    readOnly: false,
    replicaCheckInterval: 86_400,
    replicaCheckRate: 4 * 1024 * 1024,
    replicaCopyRate: 0,
    pagedScans: false,
    respPortMode: "cluster",
    closeWhenCutOff: false,
    maxDataSize: 0,
    maxmemoryPolicy: "noeviction",
  };
  expect(clusterSettingsOf(plan)).toEqual({ atomicMultiKeyCommands: true, orderedPipelines: false, ...others });
  const first = editMap(plan, { expected: 0, settings: { orderedPipelines: true } }, 3);
  const second = editMap(first, { expected: 3, settings: { atomicMultiKeyCommands: false } }, 4);
  expect(clusterSettingsOf(second)).toEqual({ atomicMultiKeyCommands: false, orderedPipelines: true, ...others });
});

test("an edit that could not be applied is not decoded", () => {
  expect(decodeMapEdit(encodeMapEdit(addCoordinator(plan)))).toEqual(addCoordinator(plan));
  for (const text of [
    "",
    "{}",
    '{"expected":1,"settings":{"orderedPipelines":1}}',
    '{"expected":1,"settings":{"toString":true}}',
    '{"expected":1,"newShard":{"nodes":[],"isCoordinator":true}}',
    '{"expected":1,"newShard":{"nodes":["a","a"],"isCoordinator":true}}',
  ]) {
    expect(decodeMapEdit(utf8Bytes(text)), text).toBeUndefined();
  }
});
