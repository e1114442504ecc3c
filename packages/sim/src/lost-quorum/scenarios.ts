/**
 * Scripted situations in which the nodes are lost. Each needs several faults in a fixed order, so random runs hardly ever
 * reach it. In both, the coordinator cannot tell one shard the outcome of a cross-shard batch that the shard has prepared.
 * The shard keeps its quorum, so it loses no entry, and the run's strictest checks apply.
 */
import { type GroupId, latin1 } from "sherd/core/base";
import { errorReply, type Reply } from "sherd/core/execution/commands";
import {
  FINISH,
  PREPARE,
  PREPARE_CODEC,
  PREPARE_DENY_OOM,
  type ShardChanges,
  VOTE_CODEC,
} from "sherd/core/execution/state-machine";
import type { Node } from "sherd/core/node";
import type { Cluster } from "../cluster.ts";
import { replaceMethods, type SimHost } from "../node/index.ts";
import { shardOf } from "../plan.ts";
import { listKeyOf, MOVING_TAG, slotOfTag } from "./appenders.ts";

const UNREACHABLE = errorReply("CLUSTERDOWN", "the scenario has cut the shard off from the coordinator");

/** What a scenario needs of its run. The cluster has three nodes, its clients are writing, and no slot has moved yet. */
export interface ScenarioContext {
  readonly cluster: Cluster;
  /** The only node that will not be lost. */
  readonly survivor: SimHost;
  /** Runs the world until the condition holds. */
  until(what: string, isReached: () => boolean): void;
  /** From now on, the survivor's replica of the group gets no Raft messages. */
  stopReplication(group: GroupId): void;
  /** Orders the slot of MOVING_TAG to the shard. No other order may be running. */
  orderMove(to: GroupId): void;
  /** Runs the world until the client that writes to exactly these tags has had several new writes acknowledged. */
  awaitWrites(tags: readonly string[]): void;
}

/**
 * A transaction is committed, but one of its shards never gets the `finish`. Its other shards apply it and then later
 * transactions. The commit record is only on the nodes that are lost. The recovery must still complete the transaction.
 */
function missedFinish({ cluster, survivor, until, stopReplication, awaitWrites }: ScenarioContext): void {
  stopReplication(survivor.node?.map.coordinator as GroupId);
  // If the survivor was the coordinator, another node must take over first.
  awaitWrites(["a", "b"]);
  const shard = shardOf(cluster.plan, slotOfTag("b"));
  const isTransaction = ({ rows }: ShardChanges): boolean =>
    rows.some(({ key }) => latin1(key) === listKeyOf("b", ["a", "b"]));
  const link = cutOffAtVote(cluster, shard, "after the vote", isTransaction);
  until("the shard's vote", () => link.isCutOff);
  // These two tags are in the two other shards.
  awaitWrites([MOVING_TAG, "c"]);
}

/**
 * The destination of a handover votes yes, but its vote is lost, and it never learns that the handover was aborted. The
 * slots then move to a third shard, where clients write to them. The recovery must leave them in that shard.
 */
function staleDestination({ cluster, survivor, until, orderMove, awaitWrites }: ScenarioContext): void {
  const slot = slotOfTag(MOVING_TAG);
  // Both destinations give the slots the same epoch. Of two such owners, a recovery would prefer the first shard.
  const [stale, owner] = cluster.plan.shards
    .map(({ group }) => group)
    .filter((group) => group !== shardOf(cluster.plan, slot)) as [GroupId, GroupId];
  const link = cutOffAtVote(cluster, stale, "before the vote", ({ acquisition }) => acquisition !== undefined);
  orderMove(stale);
  until("the first destination's vote", () => link.isCutOff);
  survivor.process?.run(() => survivor.node?.cancelReshard(() => {}));
  until("the cancellation of the first order", () => survivor.node?.map.reshard === undefined);
  orderMove(owner);
  until("the handover to the second destination", () => survivor.node?.shardOf(slot) === owner);
  awaitWrites([MOVING_TAG]);
}

export const SCENARIOS: Readonly<Record<ScenarioName, (context: ScenarioContext) => void>> = {
  "missed finish": missedFinish,
  "stale destination": staleDestination,
};
export type ScenarioName = "missed finish" | "stale destination";

/**
 * Waits for the shard's next yes vote on changes that match, and from then on fails every `finish` that a coordinator
 * sends to the shard. With "before the vote", the vote is lost too. A node that restarts reaches the shard again.
 */
function cutOffAtVote(
  { hosts, world }: Cluster,
  shard: GroupId,
  moment: "before the vote" | "after the vote",
  matches: (changes: ShardChanges) => boolean,
): { readonly isCutOff: boolean } {
  const link = { isCutOff: false };
  for (const { node, process } of hosts) {
    const { routing } = (node as Node).components;
    const route = routing.route.bind(routing);
    routing.route = (group, request, ...rest) => {
      const { spec, args } = request;
      if (group === shard && spec === FINISH && link.isCutOff)
        return world.after(1, () => process?.run(() => request.complete(UNREACHABLE)));
      const isPrepare = group === shard && (spec === PREPARE || spec === PREPARE_DENY_OOM);
      if (!isPrepare || !matches(PREPARE_CODEC.decode(args[0] as Uint8Array).changes))
        return route(group, request, ...rest);
      const complete = (reply: Reply): void => {
        if (reply.type === "bulk" && VOTE_CODEC.decode(reply.bytes).isYes) link.isCutOff = true;
        request.complete(link.isCutOff && moment === "before the vote" ? UNREACHABLE : reply);
      };
      route(group, replaceMethods(request, { complete }), ...rest);
    };
  }
  return link;
}
