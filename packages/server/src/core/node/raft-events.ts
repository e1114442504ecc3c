import { EMPTY_BYTES, type GroupId, type Index, type ReplicaId, type Term } from "../base/index.ts";
import type { Env, PeerLinks } from "../env/index.ts";
import type {
  ConfState,
  DropReason,
  Entry,
  LogFinding,
  OutMessage,
  RaftCore,
  RaftEvents,
  Ready,
  Role,
} from "../raft/index.ts";
import { type CurrentMap, nodeOf } from "../replication/cluster/index.ts";
import { encodeRaft } from "../replication/messages/index.ts";
import type { Replica } from "../replication/replica/index.ts";
import type { Log } from "../storage/wal/index.ts";
import type { HistoryGuard } from "./history-guard.ts";
import type { PersistQueue } from "./persist-queue.ts";
import type { RepeatedAppends } from "./repeated-appends.ts";

/**
 * `MessageType::MsgSnapshot` in raft-rs. This message does not contain the snapshot's rows. `replica.transfers` sends
 * the rows first, and then this message, which makes the follower install them.
 */
const MSG_SNAPSHOT = 7;

export interface RaftEventsDependencies {
  readonly env: Pick<Env, "requestIteration">;
  readonly raft: RaftCore;
  readonly log: Log;
  readonly links: PeerLinks;
  readonly map: CurrentMap;
  readonly repeatedAppends: RepeatedAppends;
  readonly history: HistoryGuard;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  /** Has the same keys as `replicas`. */
  readonly persistQueues: ReadonlyMap<GroupId, PersistQueue>;
}

/**
 * Passes each result of the Raft core to the replica, the WAL or the peer that it concerns. The interface `RaftEvents`
 * documents the methods.
 */
export class RaftEventRouter implements RaftEvents {
  readonly #deps: RaftEventsDependencies;

  constructor(deps: RaftEventsDependencies) {
    this.#deps = deps;
  }

  onProposed(group: GroupId, proposalId: number, term: Term, index: Index): void {
    this.#deps.replicas.get(group)?.onProposed(proposalId, term, index);
  }

  onDropped(group: GroupId, proposalId: number, reason: DropReason): void {
    this.#deps.replicas.get(group)?.onDropped(proposalId, reason);
  }

  onMessage(group: GroupId, message: OutMessage): void {
    const { links, map, replicas, history } = this.#deps;
    const replica = replicas.get(group);
    if (replica === undefined) return;
    if (message.type === MSG_SNAPSHOT) {
      replica.transfers.sendInstall(message.to, message.bytes);
      return;
    }
    const node = nodeOf(map.current, group, message.to);
    if (node === undefined || this.#deps.repeatedAppends.isStillQueued(node, group, replica.term, message)) return;
    const { parts } = message;
    // The message's bytes are never modified, so the link need not copy them.
    const isImmutable = true;
    // A message with large entries comes in parts, so that the entries need not be copied into one buffer first.
    const head = history.attachToAppend(
      replica,
      message,
      encodeRaft(group, parts === undefined ? message.bytes : EMPTY_BYTES),
    );
    if (parts === undefined) links.send(node, head, undefined, isImmutable);
    else links.sendParts(node, [head, ...parts]);
    this.#deps.repeatedAppends.onSent(node, group, replica.term, message);
  }

  onReady(ready: Ready): void {
    const replica = this.#deps.replicas.get(ready.group);
    if (replica === undefined || replica.stopped !== undefined) return;
    replica.onReady(ready);
    this.#deps.persistQueues.get(ready.group)?.push(ready);
  }

  onCommitted(group: GroupId, entries: readonly Entry[]): void {
    this.#deps.replicas.get(group)?.onCommitted(entries);
  }

  onReadReady(group: GroupId, context: number, index: Index): void {
    const replica = this.#deps.replicas.get(group);
    replica?.backgroundRounds.onConfirmed(context, index);
    replica?.requests.onReadReady(context, index);
  }

  onReadDropped(group: GroupId, context: number): void {
    this.#deps.replicas.get(group)?.requests.onReadDropped(context);
  }

  onRole(group: GroupId, role: Role, leader: ReplicaId, term: Term): void {
    const replica = this.#deps.replicas.get(group);
    // An earlier event of the same call into the Raft core may have stopped the replica.
    if (replica?.stopped === undefined) replica?.onRole(role, leader, term);
  }

  onEntriesNeeded(group: GroupId, peer: ReplicaId, from: Index, to: Index, bytesMax: number): void {
    const { env, log, raft } = this.#deps;
    log.read(group, from, to, bytesMax, (entries) => {
      raft.provideEntries(group, peer, entries);
      env.requestIteration();
    });
  }

  onSnapshotNeeded(group: GroupId, peer: ReplicaId, atLeast: Index): void {
    this.#deps.replicas.get(group)?.onSnapshotNeeded(peer, atLeast);
  }

  onLogFinding(group: GroupId, finding: LogFinding): void {
    const replica = this.#deps.replicas.get(group);
    if (replica !== undefined && replica.stopped === undefined) this.#deps.history.onFinding(replica, finding);
  }

  onConfState(group: GroupId, confState: ConfState): void {
    this.#deps.replicas.get(group)?.onConfState(confState);
  }
}
