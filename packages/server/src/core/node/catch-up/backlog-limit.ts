import { coverageProbe, index } from "../../base/index.ts";
import { isAppend } from "../../raft/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import type { Log } from "../../storage/wal/index.ts";

type Follower = Pick<Replica, "group" | "applied" | "hasBacklog" | "serves">;

interface Dependencies {
  readonly log: Pick<Log, "bytesFrom" | "room">;
}

/**
 * Bounds the part of the WAL that a follower's backlog keeps from being dropped. Beyond the limit, the follower drops its
 * appends as if the network had lost them. It still answers heartbeats, after each of which the leader tries again.
 * `CatchUpPacer` slows the clients before the WAL's room is full.
 */
export class BacklogLimit {
  readonly #deps: Dependencies;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  /** Returns false if the Raft message must be dropped. */
  admits(replica: Follower, message: Uint8Array): boolean {
    if (!this.isReachedBy(replica) || !isAppend(message)) return true;
    coverageProbe("replica: append refused for lack of room");
    return false;
  }

  isReachedBy(replica: Follower): boolean {
    if (!replica.hasBacklog || !replica.serves) return false;
    const { log } = this.#deps;
    return log.bytesFrom(replica.group, index(replica.applied + 1)) > log.room.backlogBytesMax;
  }
}
