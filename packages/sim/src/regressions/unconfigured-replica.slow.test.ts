import { admitNode, drainNode, emptyMap } from "sherd/core/replication/cluster";
import { expect, onTestFinished, test, vi } from "vitest";
import { MembershipController } from "../../../server/src/core/node/cluster-map/membership-controller.ts";
import type { SimHost } from "../node/index.ts";
import { Scenario } from "../testing/scenario.ts";

const CERTIFIED = { certified: true, tokenHash: undefined, nowMs: 0 };

/** Begins to move the replicas of n2 to a new node. */
function startMove() {
  const scenario = new Scenario(4n, { spares: 1 });
  const [first, leaving] = scenario.cluster.hosts as [SimHost, SimHost];
  const [joining] = scenario.cluster.spares as [SimHost];
  scenario.changeMembers(first, (draft) => admitNode(draft, joining.info, CERTIFIED));
  scenario.waitUntil("the new node is in the map", () => first.node!.map.nodes.has(joining.info.id));
  joining.plan = emptyMap(first.node!.map.clusterId);
  joining.start();
  scenario.changeMembers(first, (draft) => drainNode(draft, leaving.name, "removed"));
  return { scenario, joining, leaving };
}

/** The controller pauses like this for seconds whenever the meta group changes its leader. */
function pauseController(): void {
  const tick = vi.spyOn(MembershipController.prototype, "tick").mockReturnValue();
  onTestFinished(() => tick.mockRestore());
}

function expectService(scenario: Scenario, host: SimHost): void {
  scenario.runFor(5_000);
  expect(host.node!.replicaOf(scenario.group)).toBeDefined();
  const operations = [scenario.send(host, "set", "key"), scenario.send(host, "get", "key")];
  scenario.runFor(100);
  expect(operations.map(({ outcome }) => outcome)).toEqual(["done", "done"]);
}

test("a node serves a shard while its new replica waits to become a learner", () => {
  const { scenario, joining } = startMove();
  scenario.waitUntil("a new replica", () => joining.node?.replicaOf(scenario.group) !== undefined);
  pauseController();
  expectService(scenario, joining);
  expect(joining.node!.replicaOf(scenario.group)!.term).toBe(0);
});

test("a node finds the next leader while its removed replica is still in the cluster map", () => {
  const { scenario, joining, leaving } = startMove();
  const { id } = leaving.node!.replicaOf(scenario.group)!;
  scenario.waitUntil("the removal", () => {
    const voters = joining.node?.replicaOf(scenario.group)?.stateMachine.applied.confState.voters ?? [];
    return voters.length > 0 && !voters.includes(id);
  });
  pauseController();
  expectService(scenario, leaving);
  scenario.leader().process?.crash("process");
  expectService(scenario, leaving);
});
