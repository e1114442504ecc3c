import { type Index, mark, type ReplicaId, ShortInput } from "../base/index.ts";
import type { AppliedState } from "../machine/index.ts";
import { type Space } from "../store/index.ts";
import type { OpenSnapshot, SnapshotPosition } from "./open-snapshot.ts";
import { SnapshotBackOff } from "./snapshot-back-off.ts";
import { SnapshotPins } from "./snapshot-pins.ts";
import { SnapshotReceiver } from "./snapshot-receiver.ts";
import { SnapshotSender } from "./snapshot-sender.ts";
import { decodeTransfer, encodeTransfer, type TransferMessage } from "./transfer-codec.ts";
import type { NodeServices, ReplicaView } from "./types.ts";

/** Flushes whose positions are remembered until a snapshot that was taken behind one of them is opened. */
const FREEZES_KEPT = 8;

interface InstallingReplica extends ReplicaView {
  replaceSpace(space: Space): void;
}

/** Snapshots of one replica, going out and coming in: at most one each way, and one each way per node. */
export class SnapshotTransfers {
  /** Since the start of the process; `failed` and `sent` are those that went out. */
  readonly counts: { sent: number; failed: number; installed: number } = { sent: 0, failed: 0, installed: 0 };
  readonly #node: NodeServices;
  readonly #replica: InstallingReplica;
  readonly #pins: SnapshotPins;
  readonly #backOff: SnapshotBackOff = new SnapshotBackOff();
  #sender: SnapshotSender | undefined;
  /** Of a transfer that broke off. */
  #held: OpenSnapshot | undefined;
  #receiver: SnapshotReceiver | undefined;
  #freezes: SnapshotPosition[] = [];

  constructor(node: NodeServices, replica: InstallingReplica) {
    this.#node = node;
    this.#replica = replica;
    this.#pins = new SnapshotPins(node, replica);
  }

  /** A flush took the state at this position; a snapshot of the engine may stand exactly here. */
  frozen(applied: AppliedState): void {
    this.#freezes.push({ index: applied.index, term: applied.term, confState: applied.confState });
    if (this.#freezes.length > FREEZES_KEPT) this.#freezes.shift();
  }

  // --- going out

  /** The core asks for it again, about each heartbeat, for as long as the peer needs one. */
  send(peer: ReplicaId): void {
    if (this.#sender !== undefined || this.#backOff.waits(peer)) return;
    // The core may speak once more before it is closed, but nobody would tick the sender, or let go of its pins.
    if (!this.#replica.serves) return;
    if (!this.#node.transferTurns.claim("send", this)) return;
    const positionAt = (applied: Index): SnapshotPosition | undefined =>
      this.#freezes.findLast((freeze) => freeze.index === applied);
    this.#sender = new SnapshotSender(this.#node, this.#replica, peer, this.#pins, positionAt, this.#takeHeld(peer));
  }

  /** What broke off on its way to the peer, if the log still has all that follows it. */
  #takeHeld(peer: ReplicaId): OpenSnapshot | undefined {
    const held = this.#held;
    if (held?.peer !== peer) return undefined;
    if (this.#node.log.first(this.#replica.group) > held.position.index + 1) {
      this.letGo();
      return undefined;
    }
    this.#held = undefined;
    return held;
  }

  /** The snapshot that is held open for another try is closed. */
  letGo(): void {
    this.#held?.close();
    this.#held = undefined;
  }

  /** MsgSnapshot of the core. The core is told if there is no transfer that it belongs to. */
  sendInstall(peer: ReplicaId, message: Uint8Array): void {
    if (this.#sender?.peer === peer) return this.#sender.install(message);
    mark("snapshot: install without its transfer");
    this.#node.raft.reportSnapshot(this.#replica.group, peer, false);
  }

  /** What was on its way to the peer is lost: once it can be reached again, the rest follows. */
  unreachable(peer: ReplicaId): void {
    if (this.#sender?.peer === peer) this.#sender.giveUp();
    this.#endSendingMaybe();
  }

  /** It does not lead any more: others bring the peers forward. */
  stopSending(): void {
    this.#sender?.giveUp();
    this.#endSendingMaybe();
    // It may lead again soon. One that is damaged or gone does not.
    if (!this.#replica.serves) this.letGo();
    this.#pins.clear();
    this.#backOff.clear();
  }

  #endSendingMaybe(): void {
    const sender = this.#sender;
    if (sender?.closed !== true) return;
    this.#sender = undefined;
    this.#node.transferTurns.release("send", this);
    if (sender.installed) {
      this.counts.sent += 1;
      this.#backOff.succeeded(sender.peer);
    } else {
      this.counts.failed += 1;
      this.#backOff.failed(sender.peer);
      this.#hold(sender);
    }
  }

  #hold({ snapshot }: SnapshotSender): void {
    if (snapshot === undefined) return;
    this.letGo();
    this.#held = snapshot;
    this.#node.transferTurns.holdsSnapshot(this);
  }

  // --- coming in

  receive(from: ReplicaId, bytes: Uint8Array): void {
    const message = this.#decode(bytes);
    if (message === undefined) return;
    if (message.type === "ask") return this.#ask(from, message.id, message.snapshot ?? message.id);
    if (this.#sender?.peer === from) {
      this.#sender.receive(message);
      this.#endSendingMaybe();
    }
    const receiver = this.#receiver;
    if (receiver !== undefined && receiver.from === from && receiver.id === message.id && !receiver.receive(message)) {
      this.stopReceiving();
    }
  }

  #ask(from: ReplicaId, id: number, snapshot: number): void {
    const node = this.#node;
    if (this.#receiver?.from === from && this.#receiver.id === id) return;
    // Another question says that the sender of an earlier snapshot, or its leadership, is gone.
    if (this.#receiver?.decided === false) this.stopReceiving();
    const refuses = this.#receiver !== undefined || this.#replica.stopped !== undefined;
    if (refuses || !node.transferTurns.claim("receive", this)) {
      mark("snapshot: asked while busy");
      node.sendTransfer(this.#replica.group, from, encodeTransfer({ type: "refused", id }));
      return;
    }
    this.#receiver = new SnapshotReceiver(node, this.#replica, from, id, snapshot, () => this.stopReceiving());
  }

  /** Rows are on their way, to or from here. */
  get running(): boolean {
    return this.#sender !== undefined || this.#receiver !== undefined;
  }

  get installing(): boolean {
    return this.#receiver?.installing === true;
  }

  /** Ready carries a snapshot: `done` when its rows are durable and serve here. */
  install(index: Index, done: () => void): void {
    const receiver = this.#receiver;
    if (receiver === undefined) {
      this.#node.env.fatal(new Error(`group ${this.#replica.group}: a snapshot at ${index} nobody staged`));
    }
    receiver.install(index, (stage) => {
      this.#replica.replaceSpace(stage.space);
      this.#node.env.log("info", "snapshot installed", { group: this.#replica.group, index });
      this.#receiver = undefined;
      this.counts.installed += 1;
      this.#node.transferTurns.release("receive", this);
      done();
      receiver.send({ type: "installed", id: receiver.id });
    });
  }

  stopReceiving(): void {
    if (this.#receiver === undefined) return;
    this.#receiver.end();
    this.#receiver = undefined;
    this.#node.transferTurns.release("receive", this);
  }

  tick(): void {
    this.#sender?.tick();
    this.#endSendingMaybe();
    if (this.#held !== undefined && this.#node.env.monotonicMs() >= this.#held.untilMs) this.letGo();
    this.#pins.tick();
    this.#backOff.tick();
    if (this.#receiver !== undefined && !this.#receiver.tick()) this.stopReceiving();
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
