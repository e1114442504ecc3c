import { type GroupId, type Index, index } from "../base/index.ts";
import type { Env, PeerLinks } from "../env/index.ts";
import type { RaftCore } from "../raft/index.ts";
import type { LeaderEligibility, LeaderHints, Leadership } from "../replication/leadership/index.ts";
import type { Replica } from "../replication/replica/index.ts";
import type { Store } from "../storage/store/index.ts";
import type { Log, LogHandler } from "../storage/wal/index.ts";
import type { DiskMonitor } from "./disk-health/index.ts";

/** A backlog is flushed for the WAL's sake when that frees this share of its usual limit, which is one segment. */
const FLUSHED_SHARE_MIN = 1 / 4;

interface LogEventsDependencies {
  readonly env: Env;
  readonly links: Pick<PeerLinks, "writeQueued">;
  readonly raft: RaftCore;
  readonly log: Pick<Log, "bytesFrom" | "room">;
  readonly store: Store;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  readonly hints: LeaderHints;
  readonly diskMonitor: DiskMonitor;
  readonly eligibility: LeaderEligibility;
  readonly leadership: Leadership;
}

/** Handles the events of the write-ahead log (WAL). `LogHandler` describes them. */
export class LogEvents implements LogHandler {
  readonly #deps: LogEventsDependencies;

  constructor(deps: LogEventsDependencies) {
    this.#deps = deps;
  }

  /** Sends the acknowledgements that have waited for the write. Those of all groups share one frame per peer. */
  onWritten(): void {
    this.#deps.links.writeQueued();
  }

  onTruncated(group: GroupId, index: Index): void {
    this.#deps.raft.truncated(group, index);
  }

  onSlowWrite(runningMs: number): void {
    const { env, eligibility, hints, leadership, diskMonitor } = this.#deps;
    // If all disks are this slow, the leaderships would only circulate.
    if (diskMonitor.arePeersFaster(runningMs) === false) return;
    env.log("warn", "a log write is slow: transferring leadership to other nodes", { runningMs });
    eligibility.diskWasSlow(env.monotonicMs());
    hints.send();
    // One slow write does not justify repeating a long copy. If the disk stays slow, its monitor moves that group too.
    leadership.transferAll(({ transfers }) => transfers.outgoing.isCostlyToRepeat);
    env.requestIteration();
  }

  /**
   * Makes the applied rows durable in SSTables. The replicas then tell the WAL that it may drop the applied entries.
   */
  onFlushNeeded(groups: readonly GroupId[]): void {
    const { store, replicas } = this.#deps;
    if (!groups.some((group) => this.#gainsFromFlush(replicas.get(group)))) return;
    store.flushToTables(() => {
      for (const replica of replicas.values()) replica.release();
    });
  }

  /** The WAL asks every second while a backlog keeps it above its limit. So many small SSTables would slow the applying. */
  #gainsFromFlush(replica: Replica | undefined): boolean {
    if (replica?.serves !== true) return false;
    if (!replica.hasBacklog) return true;
    const { log } = this.#deps;
    const bytesAfter = (at: Index): number => log.bytesFrom(replica.group, index(at + 1));
    return bytesAfter(replica.releasable) - bytesAfter(replica.applied) >= FLUSHED_SHARE_MIN * log.room.usualBytes;
  }
}
