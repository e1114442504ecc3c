import { type NodeId, PEER_FRAME_BYTES_TARGET } from "../base/index.ts";
import type { CurrentMap } from "../cluster/index.ts";
import type { Env, PeerLinks } from "../env/index.ts";
import { encodePublished, type Published } from "../messages/index.ts";

const MIB = 1024 * 1024;

/**
 * Bytes queued for a peer beyond which published messages to it are dropped: what Raft sends must not wait behind more
 * than that, and a channel promises nothing.
 */
export const PUBLISHED_QUEUE_BYTES_MAX: number = 8 * MIB;

interface BroadcastDependencies {
  readonly self: NodeId;
  readonly env: Pick<Env, "requestPass">;
  readonly links: PeerLinks;
  readonly map: CurrentMap;
}

/**
 * Messages of channels on their way to the subscribers of all other nodes: told once, in order, to whoever can be
 * reached now. They are neither repeated nor kept, and what a link has no room for is dropped, because Raft's messages
 * use the same links. As in Redis Cluster every node is told, whether it has subscribers or not: a filter would be
 * behind by the time that it takes to travel, and a client whose SUBSCRIBE was answered would miss messages.
 */
export class Broadcast {
  readonly #deps: BroadcastDependencies;
  readonly #listeners: ((published: Published) => void)[] = [];
  /** Since it last flushed the links. */
  #unflushedBytes = 0;

  constructor(deps: BroadcastDependencies) {
    this.#deps = deps;
  }

  onPublished(listener: (published: Published) => void): void {
    this.#listeners.push(listener);
  }

  publish(published: Published): void {
    const { self, env, links, map } = this.#deps;
    let message: Uint8Array | undefined;
    for (const node of map.current.nodes.keys()) {
      if (node === self) continue;
      message ??= encodePublished(published);
      links.send(node, message, PUBLISHED_QUEUE_BYTES_MAX);
    }
    if (message === undefined) return;
    this.#unflushedBytes += message.length;
    if (this.#unflushedBytes >= PEER_FRAME_BYTES_TARGET) {
      // A link that can take them must not look full only because this pass has many.
      links.flush();
      this.#unflushedBytes = 0;
    }
    env.requestPass();
  }

  /** What another node published. Views of its message: valid during the call only. */
  receive(published: Published): void {
    for (const listener of this.#listeners) listener(published);
  }
}
