import { encodedBytesOf, LOG_DROPPED, LOG_READ_CODEC, NO_REPLICA_HERE } from "../../archive/index.ts";
import { type GroupId, type Index, index } from "../../base/index.ts";
import {
  array,
  bulk,
  bulkText,
  errorReply,
  integer,
  noEffectError,
  OK,
  type Reply,
} from "../../execution/commands/index.ts";
import type { Entry } from "../../raft/index.ts";
import { allShardsOf, type CurrentMap, encodeMap, shardInfoOf } from "../../replication/cluster/index.ts";
import type { LeaderHint } from "../../replication/leadership/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import type { Log } from "../../storage/wal/index.ts";
import type { MapChanges } from "../cluster-map/map-changes.ts";
import type { ReplicationProgress } from "../replication-progress.ts";
import type { ArchiveLeases } from "./leases.ts";
import { ArchiveSnapshots, type SnapshotDependencies } from "./snapshots.ts";

/** A reply has about this many bytes of entries at most, unless a single entry is larger. */
const READ_BYTES_MAX = 4 * 1024 * 1024;
/** More concurrent reads of the WAL would delay its writes in the thread pool. */
const READS_MAX = 2;
const WAITING_MAX = 1_024;
/** How long a request waits for the replica to apply the confirmed entries, and for its turn to read. */
const WAIT_MS_MAX = 3_000;

const NO_REPLICA = errorReply(NO_REPLICA_HERE, "This node has no working replica of the group");
const DROPPED = errorReply(LOG_DROPPED, "The log of this replica does not continue at this index");
const UNCONFIRMED = noEffectError("CLUSTERDOWN", "No leader of the group has confirmed the read");
const BEHIND = noEffectError("TRYAGAIN", "This replica is busy or lags behind its leader");

type Done = (reply: Reply) => void;

interface SourceDependencies extends SnapshotDependencies {
  readonly map: CurrentMap;
  readonly mapChanges: Pick<MapChanges, "edit">;
  readonly archiveLeases: ArchiveLeases;
  readonly log: Pick<Log, "read" | "term">;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
}

interface ConfirmingNode {
  readonly timeMs: number | undefined;
  leaderOf(group: GroupId): LeaderHint | undefined;
  queryProgress(group: GroupId, complete: (progress: ReplicationProgress | undefined) => void): void;
}

interface WaitingRequest {
  readonly replica: Replica;
  readonly confirmedIndex: Index;
  readonly untilMs: number;
  readonly run: (replica: Replica, confirmedIndex: Index) => void;
  readonly done: Done;
}

/**
 * What an archiver reads from this node (docs/formats/archive-commands.md). Logs and rows are read like a follower read
 * in Raft: the leader confirms an index, and the local replica answers when it has applied that index.
 */
export class ArchiveSource {
  readonly leases: ArchiveLeases;
  readonly snapshots: ArchiveSnapshots;
  readonly #deps: SourceDependencies;
  readonly #node: ConfirmingNode;
  readonly #waiting: Set<WaitingRequest> = new Set();
  #reads = 0;

  constructor(deps: SourceDependencies, node: ConfirmingNode) {
    this.#deps = deps;
    this.#node = node;
    this.leases = deps.archiveLeases;
    this.snapshots = new ArchiveSnapshots(deps);
  }

  /** Replies with the cluster map, without join tokens, and with the leaders that this node knows. */
  map(done: Done, withUsers = false): void {
    const complete = (reply: Reply): void => {
      if (reply !== OK) return done(UNCONFIRMED);
      const map = this.#deps.map.current;
      const membership = map.membership && { ...map.membership, tokens: [] };
      const leaders = allShardsOf(map).flatMap(({ group }) => {
        const leader = this.#node.leaderOf(group)?.node;
        return leader === undefined ? [] : [array([integer(group), bulkText(leader)])];
      });
      done(array([bulk(encodeMap({ ...map, membership, users: withUsers ? map.users : undefined })), array(leaders)]));
    };
    // An edit first waits until the local map is current. This one then proposes nothing.
    this.#deps.mapChanges.edit(() => undefined, complete);
  }

  /** Replies with a `LogRead`. If `from` is 0, the read begins after the confirmed index. */
  readLog(group: GroupId, from: Index, bytesMax: number, done: Done): void {
    const confirmedMs = this.#node.timeMs ?? 0;
    this.#whenCurrent(group, done, (_replica, confirmedIndex) => {
      const previous = from === 0 ? confirmedIndex : index(from - 1);
      const previousTerm = this.#deps.log.term(group, previous);
      if (previousTerm === undefined || previous > confirmedIndex) return done(from === 0 ? BEHIND : DROPPED);
      const reply = (entries: readonly Entry[]): void =>
        done(bulk(LOG_READ_CODEC.encode({ previousTerm, entries, confirmedIndex, confirmedMs })));
      if (previous === confirmedIndex) return reply([]);
      this.#reads += 1;
      this.#readEntries(group, from, confirmedIndex, Math.min(bytesMax, READ_BYTES_MAX), (entries) => {
        this.#reads -= 1;
        // A read finds nothing if the WAL has moved or dropped the entries meanwhile.
        if (entries.length === 0) done(BEHIND);
        else reply(entries);
        this.resume();
      });
    });
  }

  /** Opens a snapshot that includes all entries that are committed now. */
  openRows(group: GroupId, done: Done): void {
    this.#whenCurrent(group, done, (replica) => this.snapshots.open(replica, done));
  }

  /** Call this after entries have been applied. */
  resume(): void {
    if (this.#waiting.size === 0) return;
    for (const request of this.#waiting) {
      if (this.#reads >= READS_MAX) return;
      if (!this.#hasCaughtUp(request)) continue;
      this.#waiting.delete(request);
      request.run(request.replica, request.confirmedIndex);
    }
  }

  tick(nowMs: number): void {
    this.leases.tick(nowMs);
    this.snapshots.tick(nowMs);
    for (const request of this.#waiting) {
      if (nowMs < request.untilMs) continue;
      this.#waiting.delete(request);
      request.done(BEHIND);
    }
  }

  #whenCurrent(group: GroupId, done: Done, run: WaitingRequest["run"]): void {
    const { replicas, map, env } = this.#deps;
    const replica = replicas.get(group);
    if (replica?.serves !== true || shardInfoOf(map.current, group) === undefined) return done(NO_REPLICA);
    this.#node.queryProgress(group, (progress) => {
      if (progress === undefined) return done(UNCONFIRMED);
      if (this.#waiting.size >= WAITING_MAX) return done(BEHIND);
      const untilMs = env.monotonicMs() + WAIT_MS_MAX;
      this.#waiting.add({ replica, confirmedIndex: index(progress.applied), untilMs, run, done });
      this.resume();
    });
  }

  /**
   * While a snapshot is being installed, the WAL may still have entries that were never committed. If it has the last
   * applied entry, all earlier ones are committed (Raft's log matching property).
   */
  #hasCaughtUp({ replica, confirmedIndex }: WaitingRequest): boolean {
    const { applied } = replica.stateMachine;
    if (!replica.serves || applied.index < confirmedIndex) return false;
    return this.#deps.log.term(replica.group, applied.index) === applied.term;
  }

  /** One read of the WAL returns few entries if those of other groups lie between them. */
  #readEntries(group: GroupId, from: Index, last: Index, bytesMax: number, done: (entries: Entry[]) => void): void {
    const entries: Entry[] = [];
    const read = (bytesLeft: number): void =>
      this.#deps.log.read(group, index(from + entries.length), index(last + 1), bytesLeft, (found) => {
        const bytes = encodedBytesOf(found);
        if (bytes > bytesLeft && entries.length > 0) return done(entries);
        for (const entry of found) entries.push(entry);
        if (found.length === 0 || bytes >= bytesLeft || from + entries.length > last) done(entries);
        else read(bytesLeft - bytes);
      });
    read(bytesMax);
  }
}
