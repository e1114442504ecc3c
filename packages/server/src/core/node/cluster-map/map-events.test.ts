import { expect, test } from "vitest";
import type { ClusterMap } from "../../replication/cluster/index.ts";
import { mapEventsOf } from "./map-events.ts";

function mapOf(version: number, names: string[], fields: object = {}): ClusterMap {
  const nodes = new Map(names.map((name) => [name, { id: name, name, addresses: { host: "127.0.0.1" } }]));
  return { version, nodes, shards: [{}], ...fields } as unknown as ClusterMap;
}

test("each change of the map is one event, and a replayed map is none", () => {
  const before = mapOf(1, ["a", "b"], { reshard: {}, recovery: { isRunning: true } });
  const after = mapOf(2, ["b", "c"], {
    membership: { leaving: [{ node: "b", why: "replaced" }] },
    recovery: { isRunning: false },
  });
  expect(mapEventsOf(before, after).map(({ text }) => text)).toEqual([
    "b counts as lost and is being replaced",
    "c on 127.0.0.1 has joined the cluster",
    "a has left the cluster",
    "resharding has ended; the number of shards is 1",
    "the recovery from a lost quorum is complete",
  ]);
  expect([mapEventsOf(after, { ...after, version: 3 }), mapEventsOf(after, before)]).toEqual([[], []]);
});
