import { coverageProbe, handlingWorkOf, type NodeId, REQUEST_MS_MAX } from "../../base/index.ts";
import type { Env, PeerLinks } from "../../env/index.ts";
import { encodeMessagePart, type MessagePart, MessageTag } from "../messages/index.ts";

/** The parts that one iteration sends to a node. Copying them takes a few milliseconds. */
const PARTS_PER_ITERATION_MAX = 4;

export interface LargeMessagesDependencies {
  readonly env: Pick<Env, "monotonicMs" | "requestIteration">;
  readonly links: PeerLinks;
  readonly numbers: { next(): number };
  readonly busyNodes: { readonly meter: { add(bytes: number): void } };
  readonly largeRequests: { readonly partBytes: number };
}

/** A message of which the first `offset` bytes have been sent or received. */
interface Transfer {
  readonly id: number;
  readonly bytes: Uint8Array;
  offset: number;
}

/**
 * Sends messages of up to ASSEMBLED_BYTES_MAX in parts, and assembles those that arrive. A part is sent only when the
 * link's queue is short, so Raft's heartbeats and all other messages overtake a large one.
 *
 * The large messages to one node keep their order. Like any message they may be lost, and the sender must then send
 * them again. The caller limits how many it has in flight.
 */
export class LargeMessages {
  readonly #deps: LargeMessagesDependencies;
  readonly #outgoing: Map<NodeId, Transfer[]> = new Map();
  /** A sender completes one message before it begins the next. */
  readonly #incoming: Map<NodeId, Transfer & { heardMs: number }> = new Map();

  constructor(deps: LargeMessagesDependencies) {
    this.#deps = deps;
  }

  /** The caller must never modify the message. */
  send(to: NodeId, message: Uint8Array): void {
    const queue = this.#outgoing.get(to) ?? [];
    queue.push({ id: this.#deps.numbers.next(), bytes: message, offset: 0 });
    this.#outgoing.set(to, queue);
    this.#deps.env.requestIteration();
  }

  /** Sends the parts that the links have room for. The node calls this at the end of each iteration. */
  pump(): void {
    if (this.#outgoing.size === 0) return;
    for (const [to, queue] of this.#outgoing) {
      if (this.#deps.links.isUp(to)) this.#pump(to, queue);
      else queue.length = 0;
      if (queue.length === 0) this.#outgoing.delete(to);
    }
  }

  #pump(to: NodeId, queue: Transfer[]): void {
    const { env, links, largeRequests } = this.#deps;
    for (let left = PARTS_PER_ITERATION_MAX; left > 0; left -= 1) {
      const transfer = queue[0];
      // No iteration is requested here, because the link requests one when its queue has drained.
      if (transfer === undefined || links.queuedBytes(to, MessageTag.part) >= largeRequests.partBytes) return;
      const { id, bytes, offset } = transfer;
      const part = bytes.subarray(offset, offset + largeRequests.partBytes);
      transfer.offset += part.length;
      if (transfer.offset === bytes.length) queue.shift();
      links.send(to, encodeMessagePart({ id, totalBytes: bytes.length, offset, bytes: part }), undefined, true);
      links.writeQueued();
    }
    env.requestIteration();
  }

  /** Returns the message if this part completes it. The message's memory is never reused. */
  receive(from: NodeId, { id, totalBytes, offset, bytes }: MessagePart): Uint8Array | undefined {
    if (offset === 0) this.#incoming.set(from, { id, bytes: new Uint8Array(totalBytes), offset, heardMs: 0 });
    const transfer = this.#incoming.get(from);
    if (transfer?.id !== id || transfer.offset !== offset || transfer.bytes.length !== totalBytes) {
      coverageProbe("messages: part of a large message lost");
      this.#incoming.delete(from);
      return undefined;
    }
    transfer.bytes.set(bytes, offset);
    transfer.offset += bytes.length;
    transfer.heardMs = this.#deps.env.monotonicMs();
    if (transfer.offset < totalBytes) return undefined;
    this.#incoming.delete(from);
    this.#deps.busyNodes.meter.add(handlingWorkOf(totalBytes));
    return transfer.bytes;
  }

  onLinkDown(node: NodeId): void {
    this.#outgoing.delete(node);
    this.#incoming.delete(node);
  }

  /** Frees the messages whose remaining parts were lost. */
  tick(pausedMs = 0): void {
    if (this.#incoming.size === 0) return;
    const nowMs = this.#deps.env.monotonicMs() - pausedMs;
    for (const [from, { heardMs }] of this.#incoming) if (nowMs - heardMs > REQUEST_MS_MAX) this.#incoming.delete(from);
  }
}
