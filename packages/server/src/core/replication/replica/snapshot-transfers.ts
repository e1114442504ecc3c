import { assert, coverageProbe, type Index, type ReplicaId, ShortInput, SNAPSHOT_KEPT_MS } from "../../base/index.ts";
import type { AppliedState } from "../../execution/state-machine/index.ts";
import { type Keyspace } from "../../storage/store/index.ts";
import { IncomingCopy } from "./incoming-copy.ts";
import type { OpenSnapshot, SnapshotPosition } from "./open-snapshot.ts";
import { OutgoingCopies } from "./outgoing-copies.ts";
import { SnapshotBackOff } from "./snapshot-back-off.ts";
import type { CopyFailure, SnapshotProgress } from "./snapshot-progress.ts";
import { SnapshotReceiver } from "./snapshot-receiver.ts";
import { SnapshotSender } from "./snapshot-sender.ts";
import { decodeTransfer, encodeTransfer, type TransferMessage } from "./transfer-codec.ts";
import type { NodeServices, ReplicaView } from "./types.ts";
import { WalPins } from "./wal-pins.ts";

/** The positions of this many flushes are remembered, because an engine snapshot opens some time after its flush. */
const FLUSH_POSITIONS_KEPT = 8;

interface InstallingReplica extends ReplicaView {
  replaceKeyspace(keyspace: Keyspace): void;
}

/**
 * The snapshot transfers of one replica. It sends at most one and receives at most one at a time, and so do all
 * shards of a node together.
 */
export class SnapshotTransfers {
  /** Counters since the start of the process. `sent` and `failed` count outgoing transfers. */
  readonly counts: { sent: number; failed: number; installed: number } = { sent: 0, failed: 0, installed: 0 };
  readonly pins: WalPins;
  /** The peers that get no snapshot for now, because the WAL has no room for the writes during a copy. */
  readonly postponed: Set<ReplicaId> = new Set();
  readonly outgoing: OutgoingCopies;
  readonly incoming: IncomingCopy;
  readonly #node: NodeServices;
  readonly #replica: InstallingReplica;
  readonly #backOff: SnapshotBackOff = new SnapshotBackOff();
  #sender: SnapshotSender | undefined;
  /** The snapshot of an interrupted transfer, kept open for another attempt. */
  #keptSnapshot: OpenSnapshot | undefined;
  #receiver: SnapshotReceiver | undefined;
  #flushPositions: SnapshotPosition[] = [];

  constructor(node: NodeServices, replica: InstallingReplica) {
    this.#node = node;
    this.#replica = replica;
    this.pins = new WalPins(node, replica, () => [this.#sender?.snapshot, this.#keptSnapshot]);
    this.outgoing = new OutgoingCopies(node, replica, this);
    this.incoming = new IncomingCopy(node, replica);
  }

  /** A flush has frozen the memtable at this applied position, so an engine snapshot may be opened exactly there. */
  onFrozen(applied: AppliedState): void {
    this.#flushPositions.push({ index: applied.index, term: applied.term, confState: applied.confState });
    if (this.#flushPositions.length > FLUSH_POSITIONS_KEPT) this.#flushPositions.shift();
  }

  flushPositionAt(applied: Index): SnapshotPosition | undefined {
    return this.#flushPositions.findLast((position) => position.index === applied);
  }

  // --- Sending

  /** The Raft core calls this at about every heartbeat for as long as the peer needs a snapshot. */
  send(peer: ReplicaId): void {
    if (this.#replica.leads) this.outgoing.needed(peer);
    if (this.#sender !== undefined || this.#backOff.waits(peer) || this.postponed.has(peer)) return;
    // The Raft core may call once more before its group is closed. A sender started then would never be ticked or
    // release its pins.
    if (!this.#replica.serves) return;
    if (!this.#node.transferLocks.claim("send", this)) return;
    const positionAt = (applied: Index): SnapshotPosition | undefined => this.flushPositionAt(applied);
    this.#sender = new SnapshotSender(
      this.#node,
      this.#replica,
      peer,
      { pins: this.pins, copies: this.outgoing },
      positionAt,
      this.#takeKeptSnapshot(peer),
    );
  }

  /** The progress of the snapshot that is open for the peer, also while its transfer is interrupted. */
  progressOf(peer: ReplicaId): SnapshotProgress | undefined {
    const snapshot = [this.#sender?.snapshot, this.#keptSnapshot].find((open) => open?.peer === peer);
    return snapshot?.progressAt(this.#node.env.monotonicMs());
  }

  /** Ends the copy to the peer and closes its snapshot, so the next copy starts from the beginning. */
  abandon(peer: ReplicaId, cause: CopyFailure): void {
    this.outgoing.interrupted(peer, cause);
    if (this.#sender?.peer === peer) this.#sender.giveUp(cause);
    this.#removeClosedSender();
    if (this.#keptSnapshot?.peer === peer) this.closeKeptSnapshot();
    this.pins.drop(peer);
  }

  /**
   * Returns the snapshot of an interrupted transfer to the peer, if the WAL still has all entries after it. A peer that
   * has been removed and added again refuses a snapshot from the time in between.
   */
  #takeKeptSnapshot(peer: ReplicaId): OpenSnapshot | undefined {
    const kept = this.#keptSnapshot;
    if (kept?.peer !== peer) return undefined;
    const { voters, learners, votersOutgoing } = kept.position.confState;
    const wasMember = [...voters, ...learners, ...votersOutgoing].includes(peer);
    if (!wasMember || this.#node.log.first(this.#replica.group) > kept.position.index + 1) {
      this.closeKeptSnapshot();
      return undefined;
    }
    this.#keptSnapshot = undefined;
    return kept;
  }

  /** Closes the snapshot that is kept open for another attempt. */
  closeKeptSnapshot(): void {
    this.#keptSnapshot?.close();
    this.#keptSnapshot = undefined;
  }

  /** Sends the Raft core's MsgSnapshot. If it belongs to no transfer, the Raft core is told that it has failed. */
  sendInstall(peer: ReplicaId, message: Uint8Array): void {
    if (this.#sender?.peer === peer) return this.#sender.install(message);
    coverageProbe("snapshot: install without its transfer");
    this.#node.raft.reportSnapshot(this.#replica.group, peer, false);
  }

  /** The messages in flight to the peer are lost. The transfer resumes when the peer is reachable again. */
  unreachable(peer: ReplicaId): void {
    if (this.#sender?.peer === peer) this.#sender.giveUp("receiver-unreachable");
    this.#removeClosedSender();
  }

  /** The replica no longer leads, so the next leader takes care of the peers. */
  stopSending(): void {
    this.#sender?.giveUp("leader-changed");
    this.#removeClosedSender();
    // A healthy replica may lead again soon and keeps the snapshot open. A corrupt or stopped one will not.
    if (!this.#replica.serves) this.closeKeptSnapshot();
    this.pins.clear();
    this.#backOff.clear();
    this.outgoing.clear();
  }

  #removeClosedSender(): void {
    const sender = this.#sender;
    if (sender?.closed !== true) return;
    this.#sender = undefined;
    this.#node.transferLocks.release("send", this);
    if (sender.installed) {
      this.counts.sent += 1;
      this.#backOff.succeeded(sender.peer);
    } else {
      this.counts.failed += 1;
      this.#backOff.failed(sender.peer);
      this.#keepSnapshot(sender);
    }
  }

  #keepSnapshot({ snapshot }: SnapshotSender): void {
    if (snapshot === undefined) return;
    this.closeKeptSnapshot();
    this.#keptSnapshot = snapshot;
    this.#node.transferLocks.holdsSnapshot(this);
  }

  // --- Receiving

  receive(from: ReplicaId, bytes: Uint8Array): void {
    const message = this.#decode(bytes);
    if (message === undefined) return;
    if (message.type === "ask") return this.#onAsk(from, message.id, message.snapshot ?? message.id);
    if (this.#sender?.peer === from) {
      this.#sender.receive(message);
      this.#removeClosedSender();
    }
    const receiver = this.#receiver;
    if (receiver?.from !== from || receiver.id !== message.id) return;
    if (message.type === "chunk" && !receiver.isHandedToRaft) {
      if (!this.incoming.admits(message.sequence)) {
        receiver.end("drop");
        return this.stopReceiving();
      }
      this.incoming.onChunk(from, receiver.snapshot, message.sequence, message.bytes.length);
    }
    if (!receiver.receive(message)) this.stopReceiving();
  }

  #onAsk(from: ReplicaId, id: number, snapshot: number): void {
    const node = this.#node;
    if (this.#receiver?.from === from && this.#receiver.id === id) return;
    // A new request shows that the sender of the earlier snapshot has gone or no longer leads.
    if (this.#receiver?.isHandedToRaft === false) this.stopReceiving();
    const refuses =
      this.#receiver !== undefined ||
      this.#replica.stopped !== undefined ||
      this.incoming.neededFreeBytes !== undefined;
    if (refuses || !node.transferLocks.claim("receive", this)) {
      coverageProbe("snapshot: requested while busy");
      node.sendTransfer(this.#replica.group, from, encodeTransfer({ type: "refused", id }));
      return;
    }
    this.incoming.recall();
    this.#receiver = new SnapshotReceiver(node, this.#replica, from, id, snapshot, () => this.stopReceiving());
  }

  /** A snapshot is being sent or received. */
  get running(): boolean {
    return this.#sender !== undefined || this.#receiver !== undefined;
  }

  get isReceiving(): boolean {
    return this.#receiver !== undefined;
  }

  resumableChunks(direction: "send" | "receive"): number {
    if (direction === "receive") return this.#node.store.keptSnapshot(this.#replica.keyspace)?.chunks ?? 0;
    return this.#replica.leads ? (this.#keptSnapshot?.acknowledgedChunks ?? 0) : 0;
  }

  get installing(): boolean {
    return this.#receiver?.installing === true;
  }

  /** The rows of the snapshot that a Ready carries. */
  get acceptedRows(): Keyspace {
    const keyspace = this.#receiver?.keyspace;
    assert(keyspace !== undefined, "the Raft core accepts a snapshot only after its rows have arrived");
    return keyspace;
  }

  /** Call this when a Ready carries the snapshot. `done` is called when its rows are durable and in use. */
  install(index: Index, done: () => void): void {
    const receiver = this.#receiver;
    if (receiver === undefined) {
      this.#node.env.fatal(
        new Error(`group ${this.#replica.group}: the rows of the snapshot at ${index} were not received`),
      );
    }
    receiver.install(index, (incoming) => {
      this.#replica.replaceKeyspace(incoming.keyspace);
      this.#node.env.log("info", "snapshot installed", { group: this.#replica.group, index });
      this.#receiver = undefined;
      this.counts.installed += 1;
      this.#node.transferLocks.release("receive", this);
      done();
      receiver.send({ type: "installed", id: receiver.id });
    });
  }

  stopReceiving(): void {
    if (this.#receiver === undefined) return;
    this.#receiver.end();
    this.#receiver = undefined;
    this.#node.transferLocks.release("receive", this);
  }

  tick(): void {
    this.#sender?.tick();
    this.#removeClosedSender();
    if (this.#keptSnapshot !== undefined && this.#hasExpired(this.#keptSnapshot)) this.closeKeptSnapshot();
    this.pins.tick();
    this.#backOff.tick();
    this.outgoing.tick();
    this.incoming.tick();
    if (this.#receiver !== undefined && !this.#receiver.tick()) this.stopReceiving();
  }

  /** An open snapshot holds disk space, so it gets its extra time only while a resumption is likely. */
  #hasExpired(kept: OpenSnapshot): boolean {
    const [node, { leads, group }] = [this.#node, this.#replica];
    const nowMs = node.env.monotonicMs();
    const mayStay = leads && node.nodeOf(group, kept.peer) !== undefined && !node.isDiskNearlyFull();
    return nowMs >= kept.untilMs || (!mayStay && kept.progressAt(nowMs).idleMs >= SNAPSHOT_KEPT_MS);
  }

  close(): void {
    this.stopSending();
    if (!this.installing) this.stopReceiving();
  }

  #decode(bytes: Uint8Array): TransferMessage | undefined {
    try {
      return decodeTransfer(bytes);
    } catch (error) {
      if (!(error instanceof ShortInput || error instanceof RangeError)) throw error;
      this.#node.env.log("warn", "a part of a snapshot transfer is malformed", { group: this.#replica.group });
      return undefined;
    }
  }
}
