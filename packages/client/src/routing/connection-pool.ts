import type { RespConnection } from "../connection.ts";
import { POOL_CONNECTIONS_MAX } from "../limits.ts";
import { type Address, addressName } from "../slot-map.ts";
import type { LeaderRoutes } from "./leader-routes.ts";

interface Target {
  readonly node: Address;
  readonly forwards: boolean;
}

const nameOf = ({ node, forwards }: Target): string => `${addressName(node)}${forwards ? " forwards" : ""}`;

/** A pool of connections for transactions. Each transaction needs its own, because WATCH is per-connection state. */
export class ConnectionPool {
  readonly #routes: LeaderRoutes;
  readonly #idle = new Map<string, RespConnection[]>();
  readonly #inUse = new Map<RespConnection, string>();
  #waiters: (() => void)[] = [];

  constructor(routes: LeaderRoutes) {
    this.#routes = routes;
  }

  /** Acquires a connection that reaches `leader`, directly or by forwarding. The connection may turn out to be dead. */
  async acquire(leader: Address): Promise<RespConnection> {
    while (this.#inUse.size >= POOL_CONNECTIONS_MAX) await new Promise<void>((resolve) => this.#waiters.push(resolve));
    const target = this.#routes.targetFor(leader);
    const name = nameOf(target);
    const idle = this.#idle.get(name) ?? [];
    let connection = idle.pop();
    while (connection !== undefined && !connection.usable) connection = idle.pop();
    connection ??= this.#routes.open(target.node, target.forwards, {
      onClosed: (reason) => {
        if (reason.code === "SHERD_CLIENT_CONNECT") this.#routes.markFailed(target.node);
        if (this.#idle.get(name)?.some(({ usable }) => usable) === false) this.#idle.delete(name);
      },
    });
    this.#inUse.set(connection, name);
    return connection;
  }

  /** Releases a connection. It is reused only if it is `clean`: no keys are watched and no transaction is in flight. */
  release(connection: RespConnection, clean: boolean): void {
    const name = this.#inUse.get(connection) as string;
    this.#inUse.delete(connection);
    if (clean && connection.usable) {
      const idle = this.#idle.get(name);
      if (idle === undefined) this.#idle.set(name, [connection]);
      else idle.push(connection);
    } else connection.destroy();
    this.#waiters.shift()?.();
  }
}
