import { KIB, MIB, type NodeId, ROW_VALUE_BYTES_MAX } from "../../base/index.ts";
import type { PeerLinks } from "../../env/index.ts";
import { replyBytes } from "../../execution/commands/index.ts";
import { encodeForwardReply, encodeReplyDropped, type ForwardReply, MessageTag } from "../messages/index.ts";

/**
 * Replies to a peer wait while more than this is queued on its link, because Raft messages share the link. A reply with
 * the largest row fits.
 */
export const REPLIES_QUEUE_BYTES_MAX: number = ROW_VALUE_BYTES_MAX + 64 * KIB;

/**
 * In this file, a reply is large if it has at least this size. Large replies are sent in order, and small ones may
 * overtake them.
 */
export const REPLY_LARGE_BYTES_MIN: number = 64 * KIB;
/** Small replies are sent while at most this much is queued, which leaves room for them after a large one. */
export const REPLIES_SMALL_QUEUE_BYTES_MAX: number = REPLIES_QUEUE_BYTES_MAX + 4 * MIB;
/** When small replies of this total size have overtaken a large one, the large one is sent next. */
export const REPLIES_OVERTAKING_BYTES_MAX: number = 16 * MIB;
/** The limit for the waiting replies to all peers together. Replies beyond it have to be requested again. */
export const REPLIES_HELD_BYTES_MAX: number = 128 * MIB;

interface Held {
  readonly reply: ForwardReply;
  /** The approximate size in memory and on the link. */
  readonly bytes: number;
  /** Only the id is left of the reply. */
  readonly isDropped?: true;
}

/** The replies that wait for one node, oldest first. */
interface Waiting {
  readonly small: Held[];
  readonly large: Held[];
  /** The bytes of small replies that have overtaken the first large one. */
  overtakenBytes: number;
}

/**
 * Flow control for the replies to forwarded commands. Replies can be megabytes long and share their links with Raft
 * messages, so they wait here while a link has a few megabytes queued. Small replies overtake large ones, because one
 * client with large reads would otherwise delay all clients of the same node. The overtaking is limited, so that large
 * replies do not starve. Waiting replies refer to their values, which are copied only when they are sent.
 *
 * If too many bytes are waiting, a further reply is discarded:
 * - For a read, the other node is told so, and sends the read again when its client can take the reply.
 * - For a write, the other node is told that the reply was dropped. It sends the write again, and gets its session's
 *   stored reply.
 */
export class ReplyFlowControl {
  /** Counters since the start of the process. */
  dropped = 0;
  postponed = 0;
  readonly #links: Pick<PeerLinks, "send" | "queuedBytes" | "writeQueued">;
  readonly #waiting: Map<NodeId, Waiting> = new Map();
  #heldBytes = 0;

  constructor(links: Pick<PeerLinks, "send" | "queuedBytes" | "writeQueued">) {
    this.#links = links;
  }

  get heldBytes(): number {
    return this.#heldBytes;
  }

  /** `repeatable` says that the command may be run again. */
  send(to: NodeId, reply: ForwardReply, repeatable: boolean): void {
    const bytes = reply.reply === undefined ? 0 : replyBytes(reply.reply);
    const held: Held = { reply, bytes };
    const waiting = this.#waiting.get(to);
    if ((waiting === undefined || mayOvertake(waiting, bytes)) && this.#hasRoom(to, bytes)) {
      if (waiting !== undefined) waiting.overtakenBytes += bytes;
      this.#links.send(to, encodeForwardReply(reply), undefined, true);
    } else {
      this.#hold(to, held, repeatable);
    }
  }

  /**
   * Sends the replies that the links have room for now. It is called at the end of each iteration, after the node has
   * written to the links.
   */
  pump(): void {
    if (this.#waiting.size === 0) return;
    for (const [to, waiting] of this.#waiting) {
      this.#pump(to, waiting);
      if (waiting.small.length + waiting.large.length === 0) this.#waiting.delete(to);
    }
    this.#links.writeQueued();
  }

  /** Drops the waiting replies. The other node sends its requests again. */
  onLinkDown(node: NodeId): void {
    const waiting = this.#waiting.get(node);
    if (waiting === undefined) return;
    for (const { bytes } of waiting.small) this.#heldBytes -= bytes;
    for (const { bytes } of waiting.large) this.#heldBytes -= bytes;
    this.#waiting.delete(node);
  }

  #hasRoom(to: NodeId, bytes: number): boolean {
    const links = this.#links;
    // Replies use two lanes. Other lanes may have a backlog for as long as a load lasts, so they must not count.
    const queued = Math.max(
      links.queuedBytes(to, MessageTag.forwardReply),
      links.queuedBytes(to, MessageTag.replyPiece),
    );
    if (bytes < REPLY_LARGE_BYTES_MIN) return queued + bytes <= REPLIES_SMALL_QUEUE_BYTES_MAX;
    return queued === 0 || queued + bytes <= REPLIES_QUEUE_BYTES_MAX;
  }

  #hold(to: NodeId, held: Held, repeatable: boolean): void {
    let waiting = this.#waiting.get(to);
    if (waiting === undefined) {
      waiting = { small: [], large: [], overtakenBytes: 0 };
      this.#waiting.set(to, waiting);
    }
    const { bytes } = held;
    const queue = bytes < REPLY_LARGE_BYTES_MIN ? waiting.small : waiting.large;
    if (this.#heldBytes + bytes <= REPLIES_HELD_BYTES_MAX) {
      this.#heldBytes += bytes;
      queue.push(held);
    } else if (repeatable) {
      // This notice queues behind the waiting replies. If it were sent at once, the read would come back at once.
      this.postponed += 1;
      waiting.large.push({ reply: { id: held.reply.id, reply: undefined, declinedReplyBytes: bytes }, bytes: 0 });
    } else {
      this.dropped += 1;
      waiting.large.push({ reply: { id: held.reply.id, reply: undefined }, bytes: 0, isDropped: true });
    }
  }

  #pump(to: NodeId, waiting: Waiting): void {
    const { small, large } = waiting;
    let [smallSent, largeSent] = [0, 0];
    for (;;) {
      const [nextSmall, nextLarge] = [small[smallSent], large[largeSent]];
      const isLargeNext =
        nextSmall === undefined || (nextLarge !== undefined && waiting.overtakenBytes >= REPLIES_OVERTAKING_BYTES_MAX);
      const next = isLargeNext ? nextLarge : nextSmall;
      if (next === undefined || !this.#hasRoom(to, next.bytes)) break;
      const message = next.isDropped === true ? encodeReplyDropped(next.reply.id) : encodeForwardReply(next.reply);
      this.#links.send(to, message, undefined, true);
      this.#heldBytes -= next.bytes;
      if (isLargeNext) largeSent += 1;
      else smallSent += 1;
      waiting.overtakenBytes = isLargeNext ? 0 : waiting.overtakenBytes + next.bytes;
    }
    small.splice(0, smallSent);
    large.splice(0, largeSent);
  }
}

/** Whether a reply of this size may be sent before all that are waiting. */
function mayOvertake({ small, large, overtakenBytes }: Waiting, bytes: number): boolean {
  if (small.length > 0 || bytes >= REPLY_LARGE_BYTES_MIN) return false;
  return large.length === 0 || overtakenBytes < REPLIES_OVERTAKING_BYTES_MAX;
}
