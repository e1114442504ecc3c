import type { RespConnection } from "./connection.ts";
import { ClientError } from "./errors.ts";
import { WAIT_CONNECTION_IDLE_MS, WAIT_PING_INTERVAL_MS } from "./limits.ts";
import type { Router } from "./routing/index.ts";
import { type Address, addressName } from "./slot-map.ts";

/**
 * Tracks the nodes at which blocking commands wait. A waiting connection is silent, like one to a node that hangs or is
 * cut off, so each of these nodes is pinged on the connection that ordinary calls use.
 */
export class WaitedNodes {
  readonly #router: Router;
  /** The waiting connections, each with the slot of its command. */
  readonly #waits = new Map<RespConnection, number>();
  /** The names of the nodes that have not answered their latest ping. */
  readonly #pinged = new Set<string>();
  /** The shared connections to servers that lack SHERD.AWAIT, such as Redis. After a reconnection, it is tried again. */
  readonly #withoutAwait = new WeakSet<RespConnection>();
  /** The connections whose commands have ended, each with the timer that closes it. */
  readonly #idle = new Map<RespConnection, NodeJS.Timeout>();
  #timer: NodeJS.Timeout | undefined;

  constructor(router: Router) {
    this.#router = router;
  }

  lacksAwait(node: Address): boolean {
    return this.#withoutAwait.has(this.#router.routes.directly(node));
  }

  markLacksAwait(node: Address): void {
    this.#withoutAwait.add(this.#router.routes.directly(node));
  }

  /** Keeps a connection briefly for `takeIdle`. It must have no command in flight. */
  keepIdle(connection: RespConnection): void {
    const close = (): void => {
      this.#idle.delete(connection);
      connection.destroy();
    };
    this.#idle.set(connection, setTimeout(close, WAIT_CONNECTION_IDLE_MS).unref());
  }

  takeIdle(node: Address): RespConnection | undefined {
    for (const [connection, timer] of this.#idle) {
      if (!connection.usable || addressName(connection) !== addressName(node)) continue;
      clearTimeout(timer);
      this.#idle.delete(connection);
      return connection;
    }
    return undefined;
  }

  /** Destroys the connection if its node stops answering, until the returned function is called. */
  watch(connection: RespConnection, slot: number): () => void {
    this.#waits.set(connection, slot);
    this.#timer ??= setInterval(() => this.#check(), WAIT_PING_INTERVAL_MS).unref();
    return () => void this.#waits.delete(connection);
  }

  #check(): void {
    if (this.#waits.size === 0) {
      clearInterval(this.#timer);
      this.#timer = undefined;
    }
    const router = this.#router;
    const late = new Set(this.#pinged);
    for (const [connection, slot] of this.#waits) {
      const name = addressName(connection);
      if (!this.#pinged.has(name)) this.#ping(connection, name);
      if (!late.has(name)) continue;
      // A slow node keeps its waits for as long as a new wait would go to it too.
      if (addressName(router.routes.targetFor(router.leaderOf(slot)).node) === name) router.refresh();
      else connection.destroy();
    }
  }

  #ping(node: Address, name: string): void {
    this.#pinged.add(name);
    this.#router.routes.directly(node).send(["PING"], (result) => {
      this.#pinged.delete(name);
      if (!(result instanceof ClientError) || result.code === "SHERD_CLIENT_BUSY") return;
      for (const connection of this.#waits.keys()) if (addressName(connection) === name) connection.destroy();
    });
  }
}
