import { setReplicaCount } from "sherd/core/replication/cluster";
import { COMPARISON_LIMITS } from "sherd/core/replication/comparison";
import { expect, test } from "vitest";
import { Harness } from "./harness.ts";
import { reliableNetwork } from "./network/index.ts";
import { World } from "./world/index.ts";

// A leader's quorum check and its report have the same period, so one in ten idle groups always reports right after the check.
test.each([1n, 2n])("all idle groups gain their replicas (seed %s)", (seed) => {
  const world = new World(seed);
  const { cluster } = new Harness(world, {
    nodes: 5,
    copies: 3,
    shards: 6,
    network: reliableNetwork(30, 30),
    log: { segmentBytes: 2 ** 18, frameBytesMax: 2 ** 17 },
    diskWriteMs: [0.1, 1],
    engineMs: [0.5, 2],
    comparison: COMPARISON_LIMITS,
  });
  cluster.start();
  world.run(10_000);
  const { process, node } = cluster.hosts[0]!;
  process?.run(() =>
    node?.changeMembers(
      (draft) => setReplicaCount(draft, 5),
      () => {},
    ),
  );
  const voterCounts = () =>
    [...node!.components.replicas.values()].map(({ stateMachine }) => stateMachine.applied.confState.voters.length);
  world.run(70_000, () => voterCounts().every((count) => count === 5));
  expect(voterCounts()).toEqual(Array(8).fill(5));
});
