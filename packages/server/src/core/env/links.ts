import type { NodeId } from "../base/index.ts";

/**
 * Best-effort messaging between nodes, addressed by node id. Messages may be lost and, across a reconnection, arrive
 * late or out of order, but they are never truncated or altered. `transport/` implements this on byte streams. The
 * simulator may replace it to reorder and drop messages. A full link keeps the order only within a lane (`laneOf`).
 */
export interface PeerLinks {
  /**
   * Queues a copy of the message, so the caller may reuse the buffer at once. Drops the message if the link is down or
   * its queue is full. `to` must not be this node.
   * - `queuedBytesMax` is a lower queue limit, for messages that may be lost but must not delay others. It counts what
   *   the message cannot overtake, and applies only if there is any.
   * - With `isImmutable`, the caller promises never to modify the bytes, so they need not be copied.
   */
  send(to: NodeId, message: Uint8Array, queuedBytesMax?: number, isImmutable?: boolean): void;
  /** Like `send`, for a large message in parts that the caller never modifies. */
  sendParts(to: NodeId, parts: readonly Uint8Array[]): void;
  /**
   * Tells all peers that this node is alive while a long command keeps it from sending heartbeats. The small message
   * goes out at once, ahead of all queued messages. This may be called in the middle of a command.
   *
   * With `isBlocked`, the receivers tolerate silence for longer, until the next call without it. A message with
   * `isBlocked` may be lost. The last one without it arrives unless the link goes down.
   */
  sendBusy(message: Uint8Array, isBlocked: boolean): void;
  /**
   * The bytes for the node that the network has not yet accepted, including those queued since `writeQueued`. With
   * `lane`, it counts only what a message of that lane cannot overtake.
   */
  queuedBytes(to: NodeId, lane?: number): number;
  /** Returns a mark for `hasSent`, which stands for all messages that have been queued for the node so far. */
  sendMark(to: NodeId): number;
  /** True if those messages no longer wait for room on the link, because they are on their way or were dropped. */
  hasSent(to: NodeId, mark: number): boolean;
  /** The total number of messages for the node that were dropped because the queue was full. It is only reported. */
  droppedMessages(to: NodeId): number;
  /** Writes the queued messages to the network. Called at the end of an event-loop iteration. */
  writeQueued(): void;
  /** True if the link is usable in both directions. */
  isUp(node: NodeId): boolean;
  /** Returns undefined for a node to which this one keeps no link. */
  healthOf(node: NodeId): LinkHealth | undefined;
  /** True if the node runs, but is not connected because its release is too old to be a peer. */
  isTooOld(node: NodeId): boolean;
  /** True if a connected peer has links to more members than this node, or to better connected ones. Relays count. */
  hasBetterConnectedPeer(): boolean;
  /** Returns the connected peers that have links to more members than this node. */
  peersWithMoreLinks(): readonly NodeId[];
}

export interface LinkHealth {
  readonly state: "direct" | "relayed" | "down";
  /** The node through which a relayed link runs. */
  readonly relay: NodeId | undefined;
  /** The shortest of the last few round trips, which excludes most waits in queues. A new link has none yet. */
  readonly roundTripMs: number | undefined;
  /** How often the link has failed and returned while both processes kept running. */
  readonly breaks: number;
  /** True if the link has broken repeatedly in the last minutes. */
  readonly isUnstable: boolean;
}

/** These methods are never called from within `send`, `writeQueued` or `isUp`, and may call all three. */
export interface PeerLinksHandler {
  /**
   * Delivers a message. The view is valid only during the call, unless it is longer than UNSHARED_MESSAGE_BYTES_MIN.
   * The sender's identity (cluster, directory, boot counter) has been validated and is durable on this node. Messages
   * may arrive shortly before `onUp`, even after an `onDown`, because the two directions open separately.
   */
  onMessage(from: NodeId, message: Uint8Array): void;
  /** This many bytes of a message have arrived, which is not complete yet. */
  onFragment(from: NodeId, bytes: number): void;
  /** The link is usable in both directions. A peer that restarted is reported down before it is reported up again. */
  onUp(node: NodeId): void;
  /**
   * The link is down, and messages in flight may be lost. The first call has `refused` false. If the peer's address
   * then refuses a new connection, a second call follows with `refused` true: the peer's process has exited, and only
   * then may followers campaign immediately. A firewall can cause the same signal, so rely on it for speed but never
   * for safety.
   */
  onDown(node: NodeId, refused: boolean): void;
}
