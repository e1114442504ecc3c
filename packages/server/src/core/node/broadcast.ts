import { MIB, type NodeId, PEER_FRAME_BYTES_TARGET } from "../base/index.ts";
import type { Env, PeerLinks } from "../env/index.ts";
import type { CurrentMap } from "../replication/cluster/index.ts";
import { type Published } from "../replication/messages/index.ts";

/**
 * Pub/sub messages to a peer are dropped while more than this many bytes are queued for it. The limit bounds the delay
 * of Raft messages on the same link. Messages are numbered, so the receiver detects a dropped one.
 */
export const PUBLISHED_QUEUE_BYTES_MAX: number = 8 * MIB;

interface BroadcastDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "requestIteration">;
  readonly links: Pick<PeerLinks, "send" | "writeQueued">;
  readonly map: CurrentMap;
}

/**
 * Sends pub/sub messages to all other nodes that are reachable, in order and at most once. Messages are neither stored
 * nor retried, and are dropped if a link is full, because Raft uses the same links.
 *
 * As in Redis Cluster, every node gets every message, whether or not it has subscribers. A filter would be out of date
 * for as long as a subscription takes to propagate, so a client could miss messages after its SUBSCRIBE was confirmed.
 */
export class Broadcast {
  readonly #deps: BroadcastDependencies;
  readonly #listeners: ((published: Published) => number)[] = [];
  /** The bytes that were published since this class last wrote the links' queues to the sockets. */
  #unwrittenBytes = 0;

  constructor(deps: BroadcastDependencies) {
    this.#deps = deps;
  }

  onPublished(listener: (published: Published) => number): void {
    this.#listeners.push(listener);
  }

  /** Sends an encoded message, which the caller must never modify. */
  send(message: Uint8Array): void {
    const { self, env, links, map } = this.#deps;
    const { nodes } = map.current;
    if (nodes.size === (nodes.has(self) ? 1 : 0)) return;
    for (const node of nodes.keys()) if (node !== self) links.send(node, message, PUBLISHED_QUEUE_BYTES_MAX, true);
    this.#unwrittenBytes += message.length;
    if (this.#unwrittenBytes >= PEER_FRAME_BYTES_TARGET) {
      // Write now instead of at the end of the iteration. Otherwise a burst of messages would fill the queue of a link
      // that could keep up with them.
      links.writeQueued();
      this.#unwrittenBytes = 0;
    }
    env.requestIteration();
  }

  /** Delivers a message to the local listeners, and counts the deliveries. Its bytes are valid only during the call. */
  receive(published: Published): number {
    let deliveries = 0;
    for (const listener of this.#listeners) deliveries += listener(published);
    return deliveries;
  }
}
