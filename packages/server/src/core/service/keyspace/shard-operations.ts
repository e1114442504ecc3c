import { coverageProbe, type GroupId, LEADER_WAIT_MS, type Slot } from "../../base/index.ts";
import { needsCoordinator, noEffectError, type Reply } from "../../execution/commands/index.ts";
import { CLEAR_KEYS } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { type KeyspaceClient, sendToShard } from "./shards.ts";

const STILL_LOCKED = noEffectError(
  "TRYAGAIN",
  `Cross-shard transactions kept keys of the shard locked for ${LEADER_WAIT_MS / 1000} s, so the command had no effect there`,
);

/**
 * Sends the internal command of FLUSHALL and FLUSHDB on the cluster port to shards. A shard rejects it while a
 * cross-shard transaction holds locks there. It is then retried on each tick, for at most LEADER_WAIT_MS.
 */
export class ShardOperations {
  readonly #node: NodeApi;
  #retries: (() => void)[] = [];

  constructor(node: NodeApi) {
    this.#node = node;
    node.onTick((nowMs) => {
      if (this.#retries.length === 0) return undefined;
      const retries = this.#retries;
      this.#retries = [];
      for (const retry of retries) retry();
      return nowMs;
    });
  }

  /** Sends the operation to all these shards concurrently, and calls `done` when all have replied. */
  send(
    client: KeyspaceClient,
    shards: ReadonlyMap<GroupId, Slot>,
    done: (replies: ReadonlyMap<GroupId, Reply>) => void,
  ): void {
    const untilMs = this.#node.nowMs + LEADER_WAIT_MS;
    const replies = new Map<GroupId, Reply>();
    const attempt = (group: GroupId, slot: Slot): void =>
      sendToShard(client, this.#node, CLEAR_KEYS, slot, [], (reply) => {
        if (needsCoordinator(reply) && this.#node.nowMs < untilMs) {
          coverageProbe("keyspace: clear or swap waits for locks");
          this.#retries.push(() => attempt(group, slot));
          return;
        }
        replies.set(group, needsCoordinator(reply) ? STILL_LOCKED : reply);
        if (replies.size === shards.size) done(replies);
      });
    for (const [group, slot] of shards) {
      client.recordWrite?.(group);
      attempt(group, slot);
    }
    if (shards.size === 0) done(replies);
  }
}
