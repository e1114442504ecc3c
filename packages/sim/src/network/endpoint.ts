import { assert, type NodeId } from "sherd/core/base";
import type { Connection, ConnectionHandler, Network } from "sherd/core/env";
import type { SimConnection } from "./connection.ts";

/** Opens connections on behalf of a process. */
export interface Dialer {
  dial(from: Endpoint, host: string, port: number, handler: ConnectionHandler): Connection;
}

/** One process's view of the network. It is bound to the node's peer address before the node starts. */
export class Endpoint implements Network {
  readonly node: NodeId;
  readonly address: string;
  readonly connections: Set<SimConnection> = new Set();
  alive = true;
  /** Runs an event in the process, if the process is alive. */
  readonly run: (body: () => void) => void;
  readonly #dialer: Dialer;
  #accept: ((connection: Connection) => ConnectionHandler) | undefined;
  /** The listen backlog: connections that the kernel accepted before the process called `listen`. */
  #early: SimConnection[] = [];

  constructor(dialer: Dialer, node: NodeId, address: string, run: (body: () => void) => void) {
    this.#dialer = dialer;
    this.node = node;
    this.address = address;
    this.run = run;
  }

  listen(accept: (connection: Connection) => ConnectionHandler): void {
    assert(this.#accept === undefined, "a process listens once");
    this.#accept = accept;
    const early = this.#early;
    this.#early = [];
    for (const connection of early) connection.handler = accept(connection);
  }

  dial(host: string, port: number, handler: ConnectionHandler): Connection {
    return this.#dialer.dial(this, host, port, handler);
  }

  // --- For the network

  take(connection: SimConnection): void {
    this.run(() => {
      if (this.#accept === undefined) this.#early.push(connection);
      else connection.handler = this.#accept(connection);
    });
  }
}
