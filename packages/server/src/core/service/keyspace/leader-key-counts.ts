import type { GroupId } from "../../base/index.ts";
import type { ScheduledWork } from "../../execution/admission/index.ts";
import type { Reply } from "../../execution/commands/index.ts";
import { ALL_DATABASES, decodeDatabaseCounts, SHARD_KEYS } from "../../execution/state-machine/index.ts";
import type { KeyCounts, KeyCountsByShard, NodeApi } from "../../node/index.ts";
import { type KeyScope, oneSlotPerShard, slotsInScope } from "./shards.ts";

/** A healthy shard replies much sooner. Operators need INFO most when a shard is not healthy, so the wait is short. */
const WAIT_MS_MAX = 500;
/**
 * A read stays in flight after its client has stopped waiting or has disconnected. Without this limit, the reads of a
 * shard that does not reply could take up the node's capacity for forwarding commands.
 */
export const COUNT_READS_IN_FLIGHT_MAX = 2_048;

interface Wait {
  readonly untilMs: number;
  end(): void;
}

/**
 * Reads the key counts of the shards from their leaders, for `INFO keyspace`. The reads are linearizable, so the counts
 * include every acknowledged write. The node's own replicas may not have applied such a write yet: a follower learns of
 * a commit later than the leader, and the coordinator replies to its clients before any shard applies the changes.
 */
export class LeaderKeyCounts {
  readonly #node: NodeApi;
  /** Oldest first. Each has a read in flight, so their number is limited too. */
  readonly #waits: Set<Wait> = new Set();
  #readsInFlight = 0;

  constructor(node: NodeApi) {
    this.#node = node;
    node.onTick((nowMs) => {
      for (const wait of this.#waits) {
        if (wait.untilMs > nowMs) return wait.untilMs;
        wait.end();
      }
      return undefined;
    });
  }

  /**
   * The result leaves out a shard that has no reachable leader, replies with an error, or does not reply within
   * WAIT_MS_MAX. It is empty if too many reads are in flight.
   *
   * `done` may be called synchronously. After a wait for the leaders, it is called only when admission control admits
   * the client again. It renders a reply, and the counts for hundreds of clients can arrive in one iteration.
   */
  read(client: KeyScope & { readonly id: number }, done: (counts: KeyCountsByShard) => void): void {
    const node = this.#node;
    const shards = oneSlotPerShard(slotsInScope(client, node).filter(({ group }) => this.#hasReachableLeader(group)));
    const countsByShard = new Map<GroupId, readonly KeyCounts[]>();
    let pending = shards.size;
    if (pending === 0 || this.#readsInFlight + pending > COUNT_READS_IN_FLIGHT_MAX) return done(countsByShard);
    this.#readsInFlight += pending;
    const wait: Wait = {
      untilMs: node.nowMs + WAIT_MS_MAX,
      end: () => {
        if (this.#waits.delete(wait)) this.#runWhenAdmitted(client.id, () => done(countsByShard));
      },
    };
    this.#waits.add(wait);
    for (const [shard, slot] of shards) {
      const complete = (reply: Reply): void => {
        const counts = decodeDatabaseCounts(reply);
        if (counts !== undefined) countsByShard.set(shard, counts);
        this.#readsInFlight -= 1;
        pending -= 1;
        if (pending === 0) wait.end();
      };
      node.execute({ spec: SHARD_KEYS, args: [ALL_DATABASES], slot, redirect: false, allowStale: false, complete });
    }
  }

  #runWhenAdmitted(clientId: number, run: () => void): void {
    const runOrWait = (): boolean => {
      this.#node.admission.runIfAdmitted(work, run);
      return true;
    };
    const work: ScheduledWork = { client: clientId, runTimeSlice: runOrWait };
    runOrWait();
  }

  #hasReachableLeader(group: GroupId): boolean {
    const leader = this.#node.leaderOf(group);
    return leader !== undefined && this.#node.isUp(leader.node);
  }
}
