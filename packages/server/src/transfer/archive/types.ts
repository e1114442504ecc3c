import type { LogRead, LogRun, Marker, RestorePoint, RowsOrigin } from "../../core/archive/index.ts";
import type { GroupId, Index, Term } from "../../core/base/index.ts";
import type { ClusterMap } from "../../core/replication/cluster/index.ts";

/** The rows of one group, as the chunks of a Raft snapshot (docs/formats/snapshot.md). */
export interface GroupRows {
  readonly group: GroupId;
  /** The last entry that the rows include completely. They may also include the first commands of the next one. */
  readonly index: Index;
  readonly term: Term;
  /** The size of all chunks, if it is known. */
  readonly bytes?: number;
  chunks(signal?: AbortSignal): AsyncIterable<Uint8Array>;
}

export interface OpenRows extends GroupRows {
  readonly origin: RowsOrigin;
  close(): Promise<void>;
}

/** A running cluster, as the archiver sees it. Calls find the right node, and throw if none answers in time. */
export interface ArchivedCluster {
  /** The address that the user has given. */
  readonly seed: string;
  /** Offers the archive's last map and seed, so that the other nodes can be found while the given one is down. */
  recall(map: ClusterMap, seed: string | undefined): void;
  /** Returns a map that is at least as new as any that was committed when the call began. */
  map(): Promise<ClusterMap>;
  /** Returns "dropped" if no replica has the entry `from` any more, and "removed" if the group no longer exists. */
  readLog(group: GroupId, from: Index, bytesMax: number): Promise<LogRead | "dropped" | "removed">;
  /** Opens a snapshot of one replica. Reading it throws `SHERD_SNAPSHOT_LOST` if the replica loses it. */
  openRows(group: GroupId): Promise<OpenRows>;
  /**
   * Asks all reachable nodes to keep each group's entries from the given index on, and all entries of other groups. It
   * also tells them the newest restorable time, or `TIME_WITHDRAWN`. Without a time, they keep the previous one.
   */
  renewLease(keepFrom: ReadonlyMap<GroupId, Index>, restorableToMs: number | undefined): Promise<void>;
  /** Tells all reachable nodes whether this archiver waits to take over. They only count it. */
  setWaiting(isWaiting: boolean): Promise<void>;
  close(): void;
}

/** A period whose base may have the values of a wrong replica. It includes both ends. */
export interface DoubtfulSpan {
  readonly fromMs: number;
  readonly toMs: number;
  /** A clause that follows "because". */
  readonly reason: string;
}

/** A period in which every time can be restored. */
export interface Span {
  readonly timeline: string;
  readonly fromMs: number;
  readonly toMs: number;
  readonly markers: readonly (Marker & { readonly id: string })[];
  /** Whether the span may have flushes or swaps that `markers` lacks. */
  readonly omitsMarkers?: boolean;
  readonly doubts?: readonly DoubtfulSpan[];
}

/** What a replay reads. A missing or corrupt object makes an iteration throw an error that names it. */
export interface ReplayInput {
  /** The map at the restore point, for the initial assignment of slots, the coordinator, the users and the settings. */
  readonly map: ClusterMap;
  /** A group that is not in the base was created later, and its log begins with its first entry. */
  readonly base: readonly GroupRows[];
  /**
   * The log in the order in which it was archived, up to the first segment that makes the point restorable. It may
   * begin with entries that the base includes. Each call downloads it.
   */
  runs(): AsyncIterable<LogRun>;
  readonly point: RestorePoint;
}
