import type { SecureContextOptions } from "node:tls";
import { RespConnection, type RespValue } from "@sherd/client";
import type { ClusterFileNode } from "../../packages/server/src/planning/index.ts";

/** Overrides how long a connection waits for a reply. */
export interface ReplyTimeout {
  readonly replyTimeoutMs?: number;
}

/**
 * Sends commands to the nodes' forwarding ports in round-robin order, regardless of which node leads. A closed
 * connection is reopened on its next use.
 */
export class Forwarders {
  readonly #nodes: () => readonly ClusterFileNode[];
  readonly #connections = new Map<string, RespConnection>();
  readonly #options: ReplyTimeout & { readonly tls: SecureContextOptions | undefined };
  #next = 0;

  constructor(nodes: () => readonly ClusterFileNode[], tls?: SecureContextOptions, options: ReplyTimeout = {}) {
    this.#nodes = nodes;
    this.#options = { ...options, tls };
  }

  call(args: readonly (string | Uint8Array)[]): Promise<RespValue> {
    const nodes = this.#nodes();
    const node = nodes[this.#next % nodes.length] as ClusterFileNode;
    this.#next += 1;
    let connection = this.#connections.get(node.name);
    if (connection === undefined || connection.closed) {
      connection = new RespConnection({ host: node.host, port: node.respPort, ...this.#options });
      this.#connections.set(node.name, connection);
    }
    return connection.call(args);
  }

  destroy(): void {
    for (const connection of this.#connections.values()) connection.destroy();
  }
}
