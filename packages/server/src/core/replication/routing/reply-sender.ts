import { EMPTY_BYTES, type NodeId } from "../../base/index.ts";
import type { ReplyMemory } from "../../execution/admission/index.ts";
import type { Reply } from "../../execution/commands/index.ts";
import { piecesOf } from "../../execution/state-machine/index.ts";
import { encodeReplyPiece, MessageTag, PullKind, type ReplyPull } from "../messages/index.ts";
import type { RoutingDependencies } from "./dependencies.ts";
import { REPLY_TRANSFER_SILENCE_MS } from "./limits.ts";

/** The number of pieces of one reply that may be in flight. */
const WINDOW_PIECES = 4;

/** A large reply that has been offered to another node. */
interface HeldReply {
  readonly bytes: number;
  readonly pieces: Iterator<Uint8Array, void>;
  /** The pieces from number `acknowledged` on that have been encoded. They may have to be sent again. */
  readonly window: Uint8Array[];
  acknowledged: number;
  /** The number of the next piece to send. */
  next: number;
  /** The pieces from this number on may not be sent yet. */
  end: number;
  heardMs: number;
}

/**
 * Holds the large replies to forwarded commands until their nodes have fetched them (see `ReplyReceiver`). The protocol
 * is go-back-N. Each node gets one piece per event-loop iteration, and only while its link has little queued, so Raft
 * messages and small replies wait for two pieces at most.
 */
export class ReplySender {
  readonly #dependencies: Pick<RoutingDependencies, "env" | "links">;
  readonly #memory: ReplyMemory;
  /** The replies for each node by the id of their attempt, in the order in which they get their turn. */
  readonly #offered: Map<NodeId, Map<number, HeldReply>> = new Map();
  #bytes = 0;

  constructor(dependencies: Pick<RoutingDependencies, "env" | "links">, memory: ReplyMemory) {
    this.#dependencies = dependencies;
    this.#memory = memory;
  }

  /**
   * Holds a reply of `bytes` bytes, which the caller then offers. A reply that would exceed `ReplyMemory.hardBytesMax`
   * is not held, and the receiver is told that it is lost when it asks for a piece.
   */
  hold(to: NodeId, id: number, reply: Reply, bytes: number): void {
    if (this.#offered.get(to)?.has(id) === true || this.#bytes + bytes > this.#memory.hardBytesMax) return;
    const offered = this.#offered.get(to) ?? new Map<number, HeldReply>();
    this.#offered.set(to, offered);
    const pieces = piecesOf(reply, this.#memory.limits.pieceBytes);
    const heardMs = this.#dependencies.env.monotonicMs();
    offered.set(id, { bytes, pieces, window: [], acknowledged: 0, next: 0, end: 0, heardMs });
    this.#bytes += bytes;
    this.#memory.take("peer", bytes);
  }

  onPull(from: NodeId, { id, kind, next }: ReplyPull): void {
    if (kind === PullKind.end) return this.#drop(from, id);
    const reply = this.#offered.get(from)?.get(id);
    if (reply === undefined) {
      return this.#dependencies.links.sendParts(from, encodeReplyPiece({ id, number: next, bytes: EMPTY_BYTES }));
    }
    reply.heardMs = this.#dependencies.env.monotonicMs();
    // A pull that acknowledges fewer pieces than an earlier one has been delayed, and is ignored.
    if (kind === PullKind.keep || next < reply.acknowledged) return;
    reply.acknowledged += reply.window.splice(0, next - reply.acknowledged).length;
    reply.next = kind === PullKind.again ? reply.acknowledged : Math.max(reply.next, reply.acknowledged);
    reply.end = reply.acknowledged + WINDOW_PIECES;
  }

  /** Sends pieces. It is called at the end of each iteration, after the node has written to the links. */
  pump(): void {
    if (this.#offered.size === 0) return;
    const { env, links } = this.#dependencies;
    for (const [to, offered] of this.#offered) {
      if (links.queuedBytes(to, MessageTag.replyPiece) < this.#memory.limits.pieceBytes && this.#sendPiece(to, offered))
        env.requestIteration();
    }
    links.writeQueued();
  }

  onLinkDown(node: NodeId): void {
    for (const id of this.#offered.get(node)?.keys() ?? []) this.#drop(node, id);
  }

  tick(nowMs: number): void {
    for (const [to, offered] of this.#offered) {
      for (const [id, { heardMs }] of offered) if (nowMs - heardMs >= REPLY_TRANSFER_SILENCE_MS) this.#drop(to, id);
    }
  }

  /** Returns false if no reply for the node has a piece that may be sent. */
  #sendPiece(to: NodeId, offered: Map<number, HeldReply>): boolean {
    for (const [id, reply] of offered) {
      if (reply.next >= reply.end) continue;
      const at = reply.next - reply.acknowledged;
      const bytes = reply.window[at] ?? reply.pieces.next().value;
      if (bytes === undefined) continue;
      reply.window[at] = bytes;
      this.#dependencies.links.sendParts(to, encodeReplyPiece({ id, number: reply.next, bytes }));
      reply.next += 1;
      offered.delete(id);
      offered.set(id, reply);
      return true;
    }
    return false;
  }

  #drop(to: NodeId, id: number): void {
    const offered = this.#offered.get(to);
    const reply = offered?.get(id);
    if (offered === undefined || reply === undefined) return;
    offered.delete(id);
    if (offered.size === 0) this.#offered.delete(to);
    this.#bytes -= reply.bytes;
    this.#memory.release("peer", reply.bytes);
  }
}
