import type { GroupId, NodeId } from "../../base/index.ts";

/** For each node, a set whose members have the time at which they were last recorded. */
type Records<Member> = Map<NodeId, Map<Member, number>>;

function record<Member>(records: Records<Member>, node: NodeId, member: Member, nowMs: number): void {
  records.set(node, (records.get(node) ?? new Map<Member, number>()).set(member, nowMs));
}

/**
 * Follows the leaders of all shards, to tell for which other nodes a leader may stand in at a client.
 *
 * CLUSTER SLOTS lists a node that leads no shard as a follower. If MOVED later names that node, redis-py promotes it and
 * demotes the slot's old master, which it then no longer scans. That master may have other shards, so the promoted node
 * must cover them.
 *
 * This node knows only the changes of leaders that it has seen since it started.
 */
export class Promotions {
  readonly #leaders: Map<GroupId, NodeId> = new Map();
  readonly #formerShards: Records<GroupId> = new Map();
  /** The nodes that a client may demote when it promotes each node. */
  readonly #demoted: Records<NodeId> = new Map();

  /** Returns true if this is news. */
  onLeader(group: GroupId, leader: NodeId, nowMs: number): boolean {
    const previous = this.#leaders.get(group);
    if (previous === leader) return false;
    if (previous !== undefined) {
      record(this.#formerShards, previous, group, nowMs);
      if (this.#mayBeFollower(leader))
        for (const [node, shards] of this.#formerShards)
          if (node !== leader && shards.has(group)) record(this.#demoted, leader, node, nowMs);
    }
    this.#leaders.set(group, leader);
    return true;
  }

  /** Returns the present and former shards of the nodes that `node` may stand in for, directly or through others. */
  inheritedBy(node: NodeId): GroupId[] {
    const nodes = new Set(this.#demoted.get(node)?.keys());
    // The loop also visits the nodes that it adds.
    for (const one of nodes) for (const next of this.#demoted.get(one)?.keys() ?? []) nodes.add(next);
    return [...nodes].flatMap((one) => [...this.#shardsLedBy(one), ...(this.#formerShards.get(one)?.keys() ?? [])]);
  }

  /** Drops the records from before `horizonMs`, and the leaders of shards that no longer exist. */
  forget(horizonMs: number, shards: Pick<ReadonlySet<GroupId>, "has">): void {
    for (const group of this.#leaders.keys()) if (!shards.has(group)) this.#leaders.delete(group);
    for (const records of [this.#formerShards, this.#demoted] as Records<unknown>[]) {
      for (const [node, members] of records) {
        for (const [member, atMs] of members) if (atMs < horizonMs) members.delete(member);
        if (members.size === 0) records.delete(node);
      }
    }
  }

  /** A node is a follower at a client if it has recently led no shard, or if the client has demoted it. */
  #mayBeFollower(node: NodeId): boolean {
    if (this.#demoted.has(node) || this.#shardsLedBy(node).length === 0) return true;
    return [...this.#demoted.values()].some((nodes) => nodes.has(node));
  }

  #shardsLedBy(node: NodeId): GroupId[] {
    return [...this.#leaders.keys()].filter((group) => this.#leaders.get(group) === node);
  }
}
