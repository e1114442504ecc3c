import { expect, test } from "vitest";
import { groupId, index, type NodeId, term } from "../base/index.ts";
import { admitNode, type ClusterMap, drainNode, membersOf } from "../replication/cluster/index.ts";
import { Model, nodeNamed } from "../replication/cluster/testing/model.ts";
import { doubtsAbout, originOf } from "./doubts.ts";

const SHARD = groupId(1);

/** Returns a base for each replica of the shards. */
const basesOf = (map: ClusterMap) =>
  map.shards.flatMap(({ group, replicas }) =>
    replicas.map(({ node }) => ({
      groups: [{ group, index: index(1), term: term(1), bytes: 0, checksum: 0, origin: originOf(map, group, node) }],
    })),
  );

const reasonsOf = (bases: ReturnType<typeof basesOf>, map: ClusterMap): string[] =>
  bases.flatMap((base) => doubtsAbout(base, map)).map(({ reason }) => reason);

function grow(model: Model): void {
  const credentials = { certified: true, tokenHash: undefined, nowMs: 0 };
  for (const number of [4, 5]) model.operator((draft) => admitNode(draft, nodeNamed(number), credentials));
  model.converge();
}

function shrink(model: Model): void {
  for (const name of ["n5", "n4"]) model.operator((draft) => drainNode(draft, name, "removed"));
  model.converge();
  expect(model.map.nodes.size).toBe(3);
}

test("scaling to five nodes and back casts doubt only in an old map, which lists no intact replicas", () => {
  const model = new Model(3, 6, 3);
  const bases = basesOf(model.map);
  grow(model);
  shrink(model);
  expect(reasonsOf(bases, model.map)).toEqual([]);
  const { removedIntact: _, ...membership } = model.map.membership!;
  expect(reasonsOf(bases, { ...model.map, membership })).not.toEqual([]);
});

test("a corrupt replica that was rebuilt on its node casts doubt on its base only", () => {
  const model = new Model(3, 1, 3);
  const bases = basesOf(model.map);
  model.damage(SHARD, 1);
  model.converge();
  model.expectFullyReplicated(3);
  expect(reasonsOf(bases, model.map)).toEqual(["shard 1 was rebuilt on n2 after it was copied"]);
});

test("a corrupt replica that was replaced elsewhere still casts doubt when the shard returns to its node", () => {
  const model = new Model(3, 1, 3);
  grow(model);
  const at = membersOf(model.map, SHARD).findIndex(({ node }) => node <= nodeNamed(3).id);
  const { replica, node } = membersOf(model.map, SHARD)[at]!;
  const bases = basesOf(model.map).slice(at, at + 1);
  model.damaged.add(replica);
  model.converge();
  shrink(model);
  expect(membersOf(model.map, SHARD).map((member): NodeId => member.node)).toContain(node);
  expect(reasonsOf(bases, model.map)).toEqual([expect.stringContaining("was rebuilt on")]);
});

test("a replica that left during a mismatch casts doubt after the acknowledgement", () => {
  const model = new Model(3, 6, 3);
  const bases = basesOf(model.map);
  const found = { atMs: 0, outcome: "undecided", nodes: ["n1", "n2", "n3"], isCorruption: false, rows: [] } as const;
  const mismatches = model.map.shards.map(({ group }) => ({ ...found, id: group, group }));
  model.map = { ...model.map, comparison: { request: 0, mismatches } };
  grow(model);
  shrink(model);
  expect(reasonsOf(bases, { ...model.map, comparison: undefined })).toContainEqual(expect.stringContaining("rebuilt"));
});
