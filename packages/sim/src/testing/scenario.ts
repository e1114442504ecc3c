import { type GroupId, groupId } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import type { ChangeMembers } from "sherd/core/node";
import type { Operation } from "../checkers/index.ts";
import { Harness, NO_COMPARISON, type Setup } from "../harness.ts";
import { reliableNetwork } from "../network/index.ts";
import type { SimHost } from "../node/index.ts";
import { call, interpretReply } from "../workload/index.ts";
import { World } from "../world/index.ts";

/** A cluster of three nodes for scripted scenarios, by default with one shard. It has no workload and no faults. */
export class Scenario extends Harness {
  readonly group: GroupId = groupId(1);

  /** A second cluster gets the world of the first instead of a seed. */
  constructor(seed: bigint | World, setup: Setup = {}) {
    super(seed instanceof World ? seed : new World(seed), {
      network: reliableNetwork(0.1, 1),
      diskWriteMs: [0.1, 1],
      // Scenarios count entries, flushes and messages, so no check may begin by itself.
      comparison: NO_COMPARISON,
      ...setup,
    });
    this.cluster.start();
    this.waitUntil("a leader", () => this.leaders().length === 1);
    this.runFor(2_500);
  }

  leaders(): SimHost[] {
    return this.cluster.hosts.filter(({ node }) => node?.replicaOf(this.group)?.leads === true);
  }

  /** Returns the leader. Throws unless there is exactly one. */
  leader(): SimHost {
    const [leader, ...more] = this.leaders();
    if (leader === undefined || more.length > 0) throw new Error("there is not exactly one leader");
    return leader;
  }

  transferLeader(to: SimHost): void {
    const from = this.leader();
    const replica = to.node?.replicaOf(this.group);
    from.process?.run(() => {
      if (replica !== undefined) from.node?.raft.transferLeader(this.group, replica.id);
      from.node?.env.requestIteration();
    });
    this.waitUntil(`${to.name} leads`, () => this.leaders().includes(to) && this.leaders().length === 1);
  }

  /** Sends an operator's request to a running node. Throws unless the cluster accepts it. */
  changeMembers(at: SimHost, make: ChangeMembers): void {
    const replies: Reply[] = [];
    at.process?.run(() => at.node?.changeMembers(make, (reply) => replies.push(reply)));
    this.waitUntil("the reply", () => replies.length > 0);
    if (replies[0]?.type !== "simple") throw new Error(`the change was refused: ${JSON.stringify(replies[0])}`);
  }

  send(to: SimHost, kind: Operation["kind"], key: string, redirect = false, valueBytes = 0): Operation {
    const operation = this.cluster.recorder.begin("test", key, { kind, keys: [key], valueBytes });
    to.process?.run(() =>
      call(to, operation, redirect, (reply) => this.cluster.recorder.end(operation, interpretReply(operation, reply))),
    );
    return operation;
  }
}
