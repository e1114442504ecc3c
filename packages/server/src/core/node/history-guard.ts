import {
  bytesEqual,
  coverageProbe,
  EMPTY_BYTES,
  type GroupId,
  index,
  type NodeId,
  SherdError,
  utf8,
  utf8Bytes,
} from "../base/index.ts";
import type { PeerLinks } from "../env/index.ts";
import { forcedTermOf } from "../execution/state-machine/index.ts";
import { type Entry, type LogFinding, type OutMessage, previousTermOf } from "../raft/index.ts";
import {
  type ClusterMap,
  type CurrentMap,
  isShardRemoved,
  membersOf,
  nodeOf,
  OUTDATED,
} from "../replication/cluster/index.ts";
import { encodeHistory, encodeHistoryRequest, type HistoryReport } from "../replication/messages/index.ts";
import type { Replica } from "../replication/replica/index.ts";
import type { Keyspace } from "../storage/store/index.ts";
import type { NodeOptions } from "./options.ts";

/**
 * The name of the file that marks a replica as diverged, and holds the description. It includes the term of the last
 * recovery that made the replica its group's only voter, so that another such recovery voids the marker.
 */
const divergedMarkerOf = (keyspace: Keyspace): string =>
  `diverged-${keyspace.group}-${keyspace.replica}-${forcedTermOf(keyspace)}`;

type Options = Pick<NodeOptions, "self" | "env" | "disk" | "log">;

interface Dependencies {
  readonly map: CurrentMap;
  readonly links: Pick<PeerLinks, "send">;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
}

/** An append has this many terms before those that it touches, because a term without writes has no checksums. */
const EARLIER_TERMS = 8;
/** A removed replica repeats its request for the group's history at this interval. */
const REQUEST_INTERVAL_MS = 250;

/** Whether a removed replica has rows to lose, and a group with which it can compare its history. */
const needsComparison = (map: ClusterMap, { group, corruption }: Keyspace): boolean =>
  corruption === undefined && !isShardRemoved(map, group);

/** Whether a removed replica may be deleted without being opened. Otherwise `requestDeletion` decides later. */
export function mayDeleteAtStart(options: Options & Pick<NodeOptions, "map">, keyspace: Keyspace): boolean {
  const { map, disk, log } = options;
  // A diverged replica may have the only copy of some writes. Only a recovery, which the operator confirms, deletes it.
  if (map.recovery?.isRunning === true) return true;
  if (disk.readFile(divergedMarkerOf(keyspace)) !== undefined) return false;
  // Rows without a log are left over from a deletion that a crash has interrupted.
  return !log.recovered.has(keyspace.group) || !needsComparison(map, keyspace);
}

/**
 * Acts on evidence that this node or another one was restored from an old copy of its directory (docs/inside/nodes.md).
 * Each finding is recorded on disk, because the evidence may be gone after a restart.
 *
 * The evidence comes from the Raft core, or from another replica's `LogHistory`. That history is attached to every
 * message that could make a replica join another log or give up its rows, so the replica stops before it obeys.
 */
export class HistoryGuard {
  readonly #options: Options;
  readonly #deps: Dependencies;
  readonly #diverged: Replica[] = [];
  /** When each removed replica last asked for its group's history. */
  readonly #requestedMs: WeakMap<Replica, number> = new WeakMap();
  /** The removed replicas whose committed entries a member of the group has too. */
  readonly #redundant: WeakSet<Replica> = new WeakSet();

  constructor(options: Options, deps: Dependencies) {
    this.#options = options;
    this.#deps = deps;
  }

  get diverged(): readonly Replica[] {
    return this.#diverged;
  }

  /** Returns the message with the history of the local replica, without its first `skippedTerms`. */
  attach(group: GroupId, message: Uint8Array, skippedTerms = 0): Uint8Array {
    const replica = this.#deps.replicas.get(group);
    if (replica === undefined) return message;
    const { committed, terms } = replica.history;
    return encodeHistory(
      { group, replica: replica.id, term: replica.term, committed, terms: terms.slice(skippedTerms) },
      message,
    );
  }

  /** A follower joins a leader's log by an append that follows an earlier term, so no other append needs a history. */
  attachToAppend(replica: Replica, message: OutMessage, encoded: Uint8Array): Uint8Array {
    const previous = previousTermOf(message);
    if (previous === undefined || previous >= replica.term) return encoded;
    const position = replica.history.terms.findLastIndex(({ term }) => term <= previous);
    return this.attach(replica.group, encoded, Math.max(0, position - EARLIER_TERMS));
  }

  /** A deposed leader is ignored, so that the side of a split that has gone on keeps serving. */
  onAttached(report: HistoryReport): void {
    const replica = this.#deps.replicas.get(report.group);
    if (replica !== undefined && report.term >= replica.term) this.#compare(replica, report);
  }

  /**
   * Returns whether a removed replica may be deleted now. If it was removed while it was away, no leader has checked
   * its log, so the group's members are asked for their histories. The caller must then call again later.
   */
  requestDeletion(replica: Replica): boolean {
    const { self, env } = this.#options;
    const { map, links } = this.#deps;
    if (replica.stopped !== undefined) return !replica.hasDiverged;
    if (this.#redundant.has(replica) || !needsComparison(map.current, replica.keyspace)) return true;
    const { voters, votersOutgoing, learners } = replica.stateMachine.applied.confState;
    if (![...voters, ...votersOutgoing, ...learners].includes(replica.id)) return true;
    const nowMs = env.monotonicMs();
    if (nowMs - (this.#requestedMs.get(replica) ?? Number.NEGATIVE_INFINITY) < REQUEST_INTERVAL_MS) return false;
    this.#requestedMs.set(replica, nowMs);
    for (const { node } of membersOf(map.current, replica.group))
      if (node !== self.id) links.send(node, encodeHistoryRequest(replica.group));
    env.requestIteration();
    return false;
  }

  onRequest(from: NodeId, group: GroupId): void {
    const replica = this.#deps.replicas.get(group);
    if (replica === undefined || replica.stopped !== undefined || replica.corruption !== undefined) return;
    if (!this.#requestedMs.has(replica)) this.#deps.links.send(from, this.attach(group, EMPTY_BYTES));
  }

  onReply(report: HistoryReport): void {
    const replica = this.#deps.replicas.get(report.group);
    if (replica === undefined || !this.#requestedMs.has(replica)) return;
    coverageProbe("history: removed replica compared");
    this.#compare(replica, report);
    if (report.committed >= replica.history.committed) this.#redundant.add(replica);
  }

  #compare(replica: Replica, report: HistoryReport): void {
    const { stopped, history } = replica;
    if (stopped !== undefined || !history.contradicts(report)) return;
    coverageProbe("history: split found");
    this.onFinding(replica, {
      kind: "diverged",
      leader: report.replica,
      term: report.term,
      index: history.committed,
      entries: [],
    });
  }

  onFinding(replica: Replica, finding: LogFinding): void {
    const { self, env, disk } = this.#options;
    const { group } = replica;
    if (finding.kind === "compare" && !finding.entries.some((entry) => this.#differsFromLog(group, entry))) return;
    const node = nodeOf(this.#deps.map.current, group, finding.leader);
    const name = (node && this.#deps.map.current.nodes.get(node)?.name) ?? `replica ${finding.leader}`;
    const entries = `the entries of group ${group} up to index ${finding.index}`;
    if (finding.kind === "forgotten") {
      const detail = `${self.name} has acknowledged ${entries} to ${name} in term ${finding.term}, but its log no longer has them.`;
      disk.writeFile(OUTDATED, utf8Bytes(detail));
      env.fatal(new SherdError("SHERD_DATA_OLDER_COPY", detail));
    }
    const detail = `${self.name} has committed ${entries}, but the log of ${name} in term ${finding.term} contradicts its own.`;
    disk.writeFile(divergedMarkerOf(replica.keyspace), utf8Bytes(detail));
    this.#stop(replica, detail);
  }

  /** Stops a replica that was found to have diverged before this start. */
  onOpened(replica: Replica): void {
    const detail = this.#options.disk.readFile(divergedMarkerOf(replica.keyspace));
    if (detail !== undefined) this.#stop(replica, utf8(detail));
  }

  /** A diverged replica's entries block the WAL's truncation if they are too large to rewrite. That must not fill the disk. */
  tick(): void {
    const { env, log } = this.#options;
    for (const { group, stopped } of this.#diverged) {
      if (!log.exceedsRetention(group)) continue;
      const detail = `${stopped?.detail} The node exits, because the log that keeps them has reached its size limit.`;
      env.fatal(new SherdError("SHERD_REPLICA_DIVERGED", detail));
    }
  }

  #stop(replica: Replica, detail: string): void {
    this.#diverged.push(replica);
    replica.stop(new SherdError("SHERD_REPLICA_DIVERGED", detail));
  }

  /** The read blocks, so that the replica stops before it acknowledges anything. A healthy group hardly ever needs it. */
  #differsFromLog(group: GroupId, entry: Entry): boolean {
    const { log } = this.#options;
    if (entry.index < log.first(group) || log.term(group, entry.index) !== entry.term) return false;
    return log.readNow(group, entry.index, index(entry.index + 1)).some(({ data }) => !bytesEqual(data, entry.data));
  }
}
