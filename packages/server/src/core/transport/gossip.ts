import type { RateLimitedLog } from "../base/index.ts";
import type { NodeInfo } from "../replication/cluster/index.ts";
import type { Hello } from "./codec.ts";
import type { LinkTable } from "./link-table.ts";
import type { Learned, PeerRegistry } from "./peer-registry.ts";
import type { PeersHandler } from "./types.ts";

/** Records what peers say about other nodes and themselves, and reconnects to the nodes that have restarted. */
export class Gossip {
  readonly #registry: PeerRegistry;
  readonly #links: LinkTable;
  readonly #handler: PeersHandler;
  readonly #warnings: RateLimitedLog;

  constructor(registry: PeerRegistry, links: LinkTable, handler: PeersHandler, warnings: RateLimitedLog) {
    this.#registry = registry;
    this.#links = links;
    this.#handler = handler;
    this.#warnings = warnings;
  }

  onHandshake({ sender, levels }: Hello, nowMs: number): void {
    this.#onLearned(this.#registry.recordHandshake(sender, levels?.starts), sender, nowMs);
  }

  onOtherNode(node: NodeInfo, nowMs: number): void {
    if (!this.#links.wouldReplacePeer(node)) this.#onLearned(this.#registry.learn(node), node, nowMs);
  }

  #onLearned(learned: Learned, node: NodeInfo, nowMs: number): void {
    if (learned === "conflict") {
      const fields = { node: node.id, known: this.#registry.get(node.id)?.directory, heard: node.directory };
      const what = "peers report different data directories for the same node";
      this.#warnings.log(nowMs, "error", `conflict ${node.id}`, what, fields);
    } else if (learned === "updated") {
      this.#links.reconnect(node.id);
      this.#handler.onAddresses?.(this.#registry.get(node.id) as NodeInfo);
    }
  }
}
