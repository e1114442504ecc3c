import {
  assert,
  coverageProbe,
  type Index,
  type ReplicaId,
  SNAPSHOT_WINDOW_CHUNKS,
  TokenBucket,
  index as toIndex,
} from "../../base/index.ts";
import type { SnapshotReader } from "../../storage/store/index.ts";
import { SNAPSHOT_KEEPALIVE_TICKS, SNAPSHOT_STALL_TICKS, SNAPSHOT_STORE_WAIT_TICKS_MAX } from "./limits.ts";
import { OpenSnapshot, type SnapshotPosition } from "./open-snapshot.ts";
import type { OutgoingCopies } from "./outgoing-copies.ts";
import type { CopyFailure } from "./snapshot-progress.ts";
import { encodeTransfer, type TransferMessage } from "./transfer-codec.ts";
import type { NodeServices, ReplicaView } from "./types.ts";
import type { WalPins } from "./wal-pins.ts";

/** The peer must answer within this many ticks whether it takes a snapshot. The question is one small message. */
export const SNAPSHOT_ASK_TICKS = 20;
/** Unused allowance is saved for at most this long, which bridges a late tick. */
const BURST_MS = 200;

/**
 * The phases of a transfer, in order:
 * - `asking`: the peer has not granted the transfer yet.
 * - `opening`: the store flushes, and opens an engine snapshot.
 * - `reading`: the chunks are read and sent.
 * - `ended`: all chunks have been sent.
 * - `provided`: the peer has all rows, and the Raft core has been given the snapshot's position.
 * - `installed` or `failed`: the transfer is over.
 */
type Phase = "asking" | "opening" | "reading" | "ended" | "provided" | "installed" | "failed";

/**
 * Sends one snapshot to one peer. The peer is asked first, because opening a snapshot costs a flush of the whole node.
 * The rows then go in chunks. The Raft core gets the snapshot, and sends MsgSnapshot, only when the peer has stored all
 * of them: a follower resets its log as soon as it processes that message, so the rows must already be there.
 */
export class SnapshotSender {
  readonly peer: ReplicaId;
  readonly #id: number;
  readonly #node: NodeServices;
  readonly #replica: ReplicaView;
  readonly #pins: WalPins;
  readonly #copies: OutgoingCopies;
  /** It counts bytes and not time, so a new rate limit takes effect at once. */
  readonly #bucket: TokenBucket = new TokenBucket(0);
  /** Returns the position of the flush that had this applied index. */
  readonly #positionAt: (applied: Index) => SnapshotPosition | undefined;
  #phase: Phase = "asking";
  /** After a failure, another transfer may resume this snapshot. */
  snapshot: OpenSnapshot | undefined;
  #sent = 0;
  #acknowledged = 0;
  #isReading = false;
  #idleTicks = 0;
  #storeWaitTicks = 0;
  #throttledTicks = 0;

  constructor(
    node: NodeServices,
    replica: ReplicaView,
    peer: ReplicaId,
    { pins, copies }: { readonly pins: WalPins; readonly copies: OutgoingCopies },
    positionAt: (applied: Index) => SnapshotPosition | undefined,
    interrupted: OpenSnapshot | undefined,
  ) {
    this.#node = node;
    this.#replica = replica;
    this.peer = peer;
    this.#pins = pins;
    this.#copies = copies;
    this.#positionAt = positionAt;
    this.#id = node.nextNumber();
    this.snapshot = interrupted;
    this.#send({ type: "ask", id: this.#id, snapshot: interrupted?.name ?? this.#id });
  }

  get installed(): boolean {
    return this.#phase === "installed";
  }

  get closed(): boolean {
    return this.installed || this.#phase === "failed";
  }

  receive(message: TransferMessage): void {
    if (message.id !== this.#id || this.closed) return;
    this.#idleTicks = 0;
    switch (message.type) {
      case "granted":
        if (this.#phase === "asking") this.#onGranted(message.chunks);
        break;
      case "ack":
        this.#acknowledged = Math.max(this.#acknowledged, Math.min(message.chunks, this.#sent));
        this.snapshot?.acknowledged(this.#acknowledged, this.#node.env.monotonicMs());
        this.#copies.acknowledged(this.peer, this.snapshot?.bytesBefore(this.#acknowledged) ?? 0);
        this.#sendChunks();
        break;
      case "received":
        if (this.#phase === "ended") this.#provideToRaft();
        break;
      case "installed":
        if (this.snapshot !== undefined) this.#copies.installed(this.peer, this.snapshot.position.index);
        this.#pins.installed(this.peer);
        this.#close(true);
        break;
      case "refused":
        this.#copies.interrupted(this.peer, "receiver-refused");
        this.#pins.drop(this.peer);
        this.#close(false);
        break;
      default:
        break;
    }
  }

  /** The Raft core has produced MsgSnapshot for this peer. */
  install(message: Uint8Array): void {
    assert(this.#phase === "provided", "a snapshot is offered only when its rows have arrived");
    this.#send({ type: "install", id: this.#id, message });
  }

  /**
   * Abandons the transfer if the peer is silent for too long. While this side waits for its own store or for the rate
   * limit, it sends keepalives.
   */
  tick(): void {
    this.snapshot?.measure(this.#node.env.monotonicMs());
    this.#sendChunks();
    if (this.#waitsForStore) {
      this.#storeWaitTicks += 1;
      if (this.#storeWaitTicks >= SNAPSHOT_STORE_WAIT_TICKS_MAX || this.snapshot?.isLost === true) {
        this.#closeSnapshot();
        this.giveUp("read-failed");
      } else if (this.#storeWaitTicks % SNAPSHOT_KEEPALIVE_TICKS === 0) this.#send({ type: "alive", id: this.#id });
      return;
    }
    if (this.#phase === "reading" && this.#sent === this.#acknowledged) {
      this.snapshot?.throttled(this.#node.env.monotonicMs());
      this.#throttledTicks += 1;
      if (this.#throttledTicks % SNAPSHOT_KEEPALIVE_TICKS === 0) this.#send({ type: "alive", id: this.#id });
      return;
    }
    this.#idleTicks += 1;
    if (this.#idleTicks < (this.#phase === "asking" ? SNAPSHOT_ASK_TICKS : SNAPSHOT_STALL_TICKS)) return;
    coverageProbe("snapshot: peer is silent");
    this.giveUp("receiver-silent");
  }

  /** The sender waits for its own store: for the flush, or for rows. */
  get #waitsForStore(): boolean {
    return this.#phase === "opening" || (this.#phase === "reading" && this.#isReading);
  }

  #resetTimeouts(): void {
    this.#storeWaitTicks = 0;
    this.#idleTicks = 0;
  }

  /** Abandons the transfer and tells the peer, so that it can take another snapshot. */
  giveUp(cause: CopyFailure): void {
    if (this.closed) return;
    this.#copies.interrupted(this.peer, cause);
    this.#send({ type: "cancelled", id: this.#id });
    this.#pins.drop(this.peer);
    this.#close(false);
  }

  /** `chunks` is the number of this snapshot's chunks that the peer already has. */
  #onGranted(chunks: number): void {
    if (this.snapshot === undefined) return this.#open();
    const { position } = this.snapshot;
    const { group } = this.#replica;
    const chunk = this.snapshot.resumeAfter(chunks);
    this.#copies.granted(this.peer, chunk);
    this.#node.env.log("info", "resuming a snapshot transfer", {
      group,
      peer: this.peer,
      index: position.index,
      chunk,
    });
    coverageProbe("snapshot: transfer resumed");
    this.#pins.hold(this.peer, toIndex(position.index + 1));
    this.#sent = chunk;
    this.#acknowledged = chunk;
    this.#phase = "reading";
    this.#isReading = true;
    this.snapshot.whenIdle(() => {
      if (this.closed) return;
      this.#isReading = false;
      this.#resetTimeouts();
      this.#sendChunks();
    });
  }

  #open(): void {
    this.#phase = "opening";
    this.#copies.granted(this.peer, 0);
    // The entries are pinned before the flush, because the WAL may drop whatever the flush makes durable.
    this.#pins.hold(this.peer, toIndex(this.#replica.durable + 1));
    const onOpen = (reader: SnapshotReader): void => {
      if (this.closed) return reader.close();
      this.#resetTimeouts();
      const position = this.#positionAt(reader.applied);
      if (position === undefined) {
        reader.close();
        return this.giveUp("read-failed");
      }
      this.snapshot = new OpenSnapshot(this.peer, this.#id, position, reader, this.#node.env.monotonicMs());
      const { group } = this.#replica;
      this.#node.env.log("info", "sending a snapshot", { group, peer: this.peer, index: reader.applied });
      this.#pins.hold(this.peer, toIndex(reader.applied + 1));
      this.#phase = "reading";
      this.#sendChunks();
    };
    this.#node.store.openSnapshot(this.#replica.keyspace, onOpen);
  }

  #provideToRaft(): void {
    this.#phase = "provided";
    const { index, term, confState } = (this.snapshot as OpenSnapshot).position;
    this.#node.raft.provideSnapshot(this.#replica.group, this.peer, index, term, confState);
    this.#replica.wake();
  }

  #closeSnapshot(): void {
    this.snapshot?.close();
    this.snapshot = undefined;
  }

  #close(arrived: boolean): void {
    this.#phase = arrived ? "installed" : "failed";
    if (arrived) this.#closeSnapshot();
    // The Raft core must always get this report. Without it, it would wait for this peer for ever.
    if (this.#replica.stopped === undefined) {
      this.#node.raft.reportSnapshot(this.#replica.group, this.peer, arrived);
      this.#replica.wake();
    }
  }

  /** The limit protects clients, so it does not apply while their writes cannot commit without this peer. */
  #rateLimit(): number {
    const { copyBytesPerSecond, raft } = this.#node;
    if (copyBytesPerSecond === 0) return 0;
    const { group, id, stateMachine } = this.#replica;
    const { voters } = stateMachine.applied.confState;
    const working = raft
      .progress(group)
      .filter(({ peer, state }) => peer !== id && voters.includes(peer) && state === "replicate");
    return voters.includes(this.peer) && 1 + working.length <= voters.length / 2 ? 0 : copyBytesPerSecond;
  }

  #isThrottled(): boolean {
    const bytesPerMs = this.#rateLimit() / 1_000;
    this.#bucket.capacity = bytesPerMs * BURST_MS;
    this.#bucket.refill(this.#node.env.monotonicMs(), bytesPerMs);
    // A rate of 0 means no limit, and leaves no debt for a later limit.
    if (bytesPerMs === 0) this.#bucket.add(Number.POSITIVE_INFINITY);
    return this.#bucket.tokens < 0;
  }

  #sendChunks(): void {
    if (this.#phase !== "reading" || this.#isReading) return;
    if (this.#sent - this.#acknowledged >= SNAPSHOT_WINDOW_CHUNKS) return;
    if (this.#isThrottled()) return;
    const snapshot = this.snapshot as OpenSnapshot;
    this.#isReading = true;
    snapshot.next((chunk) => {
      if (this.closed) return;
      this.#isReading = false;
      this.#resetTimeouts();
      if (chunk === undefined) {
        this.#phase = "ended";
        this.#send({ type: "end", id: this.#id, chunks: this.#sent });
        return;
      }
      this.#send({ type: "chunk", id: this.#id, sequence: this.#sent, bytes: chunk });
      this.#bucket.take(snapshot.bytesBefore(this.#sent + 1) - snapshot.bytesBefore(this.#sent));
      this.#sent += 1;
      this.#sendChunks();
    });
  }

  #send(message: TransferMessage): void {
    this.#node.sendTransfer(this.#replica.group, this.peer, encodeTransfer(message));
  }
}
