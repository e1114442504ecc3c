import type { RespConnection } from "../connection.ts";
import { CONNECTIONS_LENT_MAX } from "../limits.ts";
import { type Address, addressName } from "../slot-map.ts";
import type { Ways } from "./ways.ts";

interface Place {
  readonly node: Address;
  readonly forwards: boolean;
}

const nameOf = ({ node, forwards }: Place): string => `${addressName(node)}${forwards ? " forwards" : ""}`;

/** A pool of connections for transactions. Each transaction needs its own, because WATCH is per-connection state. */
export class Loans {
  readonly #ways: Ways;
  readonly #idle = new Map<string, RespConnection[]>();
  readonly #lent = new Map<RespConnection, string>();
  #waiting: (() => void)[] = [];
  #closed = false;

  constructor(ways: Ways) {
    this.#ways = ways;
  }

  /** Acquires a connection that reaches `leader`, directly or by forwarding. The connection may turn out to be dead. */
  async borrow(leader: Address): Promise<RespConnection> {
    while (this.#lent.size >= CONNECTIONS_LENT_MAX) await new Promise<void>((resolve) => this.#waiting.push(resolve));
    const place = this.#ways.place(leader);
    const name = nameOf(place);
    const idle = this.#idle.get(name) ?? [];
    let connection = idle.pop();
    while (connection !== undefined && !connection.usable) connection = idle.pop();
    connection ??= this.#ways.open(place.node, place.forwards, {
      onClosed: (reason) => {
        if (reason.code === "SHERD_CLIENT_CONNECT") this.#ways.ended(place.node);
      },
    });
    this.#lent.set(connection, name);
    if (this.#closed) connection.destroy();
    return connection;
  }

  /** Releases a connection. It is reused only if it is `clean`: no keys are watched and no transaction is in flight. */
  giveBack(connection: RespConnection, clean: boolean): void {
    const name = this.#lent.get(connection) as string;
    this.#lent.delete(connection);
    if (clean && connection.usable && !this.#closed) {
      const idle = this.#idle.get(name);
      if (idle === undefined) this.#idle.set(name, [connection]);
      else idle.push(connection);
    } else connection.destroy();
    this.#waiting.shift()?.();
  }

  destroy(): void {
    this.#closed = true;
    for (const connection of this.#lent.keys()) connection.destroy();
    for (const connection of [...this.#idle.values()].flat()) connection.destroy();
    this.#idle.clear();
  }
}
