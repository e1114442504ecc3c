import { coverageProbe, type Index, type ReplicaId, SNAPSHOT_WINDOW_CHUNKS } from "../../base/index.ts";
import type { IncomingSnapshot, Keyspace } from "../../storage/store/index.ts";
import { storedNameOf } from "./incoming-copy.ts";
import { SNAPSHOT_KEEPALIVE_TICKS, SNAPSHOT_STALL_TICKS, SNAPSHOT_STORE_WAIT_TICKS_MAX } from "./limits.ts";
import { encodeTransfer, type TransferMessage } from "./transfer-codec.ts";
import type { NodeServices, ReplicaView } from "./types.ts";

/**
 * The phases of a transfer, in order:
 * - `receiving`: chunks arrive and are written.
 * - `received`: all chunks are durable.
 * - `stepped`: the Raft core has been given MsgSnapshot.
 * - `installing`: the Raft core has accepted the snapshot, and its rows are replacing the old ones.
 * - `closed`: the transfer has ended without an installation.
 */
type Phase = "receiving" | "received" | "stepped" | "installing" | "closed";

/**
 * Receives one snapshot. Its rows are written to the store beside the rows in use, and replace those only if the Raft
 * core accepts MsgSnapshot.
 */
export class SnapshotReceiver {
  readonly from: ReplicaId;
  readonly id: number;
  readonly snapshot: number;
  readonly #node: NodeServices;
  readonly #replica: ReplicaView;
  /** Makes the owner end this transfer. */
  readonly #abort: () => void;
  /** The chunks that arrived before the store was ready for them. */
  readonly #earlyChunks: Uint8Array[] = [];
  #incoming: IncomingSnapshot | undefined;
  /** The chunks received, including those from an earlier transfer of the same snapshot. */
  #received: number;
  #written: number;
  #totalChunks: number | undefined;
  #phase: Phase = "receiving";
  #idleTicks = 0;
  #storeWaitTicks = 0;

  /** `snapshot` is the sender's id of the snapshot. */
  constructor(
    node: NodeServices,
    replica: ReplicaView,
    from: ReplicaId,
    id: number,
    snapshot: number,
    abort: () => void,
  ) {
    this.#abort = abort;
    this.#node = node;
    this.#replica = replica;
    this.from = from;
    this.id = id;
    this.snapshot = snapshot;
    const name = storedNameOf(from, snapshot);
    const kept = node.store.keptChunks(replica.keyspace, name) ?? 0;
    this.#received = kept;
    this.#written = kept;
    node.store.receiveSnapshot(replica.keyspace, name, (incoming) => {
      if (this.#phase === "closed") return incoming.keep();
      this.#incoming = incoming;
      // The kept chunks have become corrupt meanwhile.
      if (incoming.chunks < kept) return abort();
      for (const chunk of this.#earlyChunks.splice(0)) this.#add(incoming, chunk);
      this.#reportIfComplete();
    });
    this.send({ type: "granted", id, chunks: kept });
  }

  /** Returns false if the transfer has failed, because data is corrupt or the sender violates the protocol. */
  receive(message: TransferMessage): boolean {
    // The Raft core may be about to install the rows, so no later message may discard them.
    if (this.isHandedToRaft) return true;
    this.#idleTicks = 0;
    switch (message.type) {
      case "chunk":
        // A repeated or skipped chunk means that messages were lost. This transfer then fails, and the next one resumes
        // it.
        if (message.sequence !== this.#received || this.#received - this.#written >= SNAPSHOT_WINDOW_CHUNKS)
          return false;
        this.#received += 1;
        if (this.#incoming === undefined) this.#earlyChunks.push(message.bytes);
        else this.#add(this.#incoming, message.bytes);
        return true;
      case "end":
        if (message.chunks !== this.#received) {
          coverageProbe("snapshot: chunk missing");
          return false;
        }
        this.#totalChunks = message.chunks;
        this.#reportIfComplete();
        return true;
      case "install":
        if (this.#phase !== "received" || this.#incoming === undefined) return false;
        this.#phase = "stepped";
        this.#node.raft.stepSnapshot(this.#replica.group, this.#incoming.keyspace.appliedIndex, message.message);
        this.#replica.wake();
        return true;
      case "cancelled":
        return false;
      default:
        return true;
    }
  }

  /**
   * The Raft core has accepted the snapshot. `done` is called when its rows are durable and have replaced the old ones.
   */
  install(index: Index, done: (incoming: IncomingSnapshot) => void): void {
    const incoming = this.#incoming;
    if (this.#phase !== "stepped" || incoming === undefined || index !== incoming.keyspace.appliedIndex) {
      this.#node.env.fatal(new Error(`group ${this.#replica.group}: a snapshot at ${index} without its rows`));
    }
    this.#phase = "installing";
    incoming.commit(() => done(incoming));
  }

  /**
   * The Raft core has MsgSnapshot, and its next Ready may carry the snapshot. The rows must stay until that is known.
   */
  get isHandedToRaft(): boolean {
    return this.#phase === "stepped" || this.#phase === "installing";
  }

  get keyspace(): Keyspace | undefined {
    return this.#incoming?.keyspace;
  }

  get installing(): boolean {
    return this.#phase === "installing";
  }

  /** The receiver waits for its own store: to open the incoming snapshot, to write a chunk, or to install the rows. */
  get #waitsForStore(): boolean {
    if (this.#phase === "installing") return true;
    return this.#phase === "receiving" && (this.#incoming === undefined || this.#written < this.#received);
  }

  /**
   * Returns false if the transfer has timed out. If no Ready follows MsgSnapshot, the Raft core did not need the
   * snapshot.
   */
  tick(): boolean {
    if (this.#waitsForStore) {
      this.#storeWaitTicks += 1;
      const mayWait = this.#storeWaitTicks < SNAPSHOT_STORE_WAIT_TICKS_MAX;
      if (mayWait && this.#storeWaitTicks % SNAPSHOT_KEEPALIVE_TICKS === 0) this.send({ type: "alive", id: this.id });
      return mayWait || this.#phase === "installing";
    }
    this.#idleTicks += 1;
    if (this.#phase !== "stepped") return this.#idleTicks < SNAPSHOT_STALL_TICKS;
    if (this.#idleTicks < 2) return true;
    coverageProbe("snapshot: no longer needed");
    return false;
  }

  /**
   * Ends the transfer. The received chunks are kept for another attempt, unless the Raft core did not need the
   * snapshot.
   */
  end(chunks: "keep" | "drop" = "keep"): void {
    if (this.#phase === "closed" || this.#phase === "installing") return;
    if (this.#phase === "stepped" || chunks === "drop") this.#incoming?.drop();
    else this.#incoming?.keep();
    this.#phase = "closed";
    this.send({ type: "refused", id: this.id });
  }

  send(message: TransferMessage): void {
    this.#node.sendTransfer(this.#replica.group, this.from, encodeTransfer(message));
  }

  #add(incoming: IncomingSnapshot, chunk: Uint8Array): void {
    incoming.add(chunk, (isIntact) => {
      if (this.#phase === "closed") return;
      if (!isIntact) {
        this.#node.env.log("warn", "a snapshot chunk is corrupt", { group: this.#replica.group });
        this.#abort();
        return;
      }
      this.#written += 1;
      this.#storeWaitTicks = 0;
      this.#idleTicks = 0;
      this.send({ type: "ack", id: this.id, chunks: this.#written });
      this.#reportIfComplete();
    });
  }

  #reportIfComplete(): void {
    if (this.#phase !== "receiving" || this.#incoming === undefined || this.#written !== this.#totalChunks) return;
    this.#phase = "received";
    this.send({ type: "received", id: this.id });
  }
}
