import { RespConnection, type RespConnectionOptions } from "../connection.ts";
import type { ClientError } from "../errors.ts";
import type { EachConnection, Nodes } from "../nodes.ts";
import { type Address, addressName } from "../slot-map.ts";

const FORWARD = ["SHERD.FORWARD"];

/**
 * Chooses the connection on which to reach a shard's leader. The route is direct when possible. While the direct
 * connection is failing, it goes through another node, which forwards the commands. Each route is one connection, so it
 * preserves command order.
 */
export class Ways {
  readonly #nodes: Nodes;
  readonly #options: EachConnection;
  /** Names of the nodes whose last connection failed. */
  readonly #failed = new Set<string>();
  #detour: RespConnection | undefined;
  /** Selects the forwarding node among the candidates. It advances when that node fails. */
  #detourAt = 0;
  #closed = false;

  constructor(nodes: Nodes, options: EachConnection) {
    this.#nodes = nodes;
    this.#options = options;
  }

  to(leader: Address): RespConnection {
    const direct = this.#nodes.connection(leader);
    if (direct.open) this.#failed.delete(addressName(leader));
    else if (this.#failed.has(addressName(leader))) return this.around(leader) ?? direct;
    return direct;
  }

  /** Returns the direct connection to a node, even if it has been failing. */
  directly(node: Address): RespConnection {
    return this.#nodes.connection(node);
  }

  isDetour(connection: RespConnection): boolean {
    return connection === this.#detour;
  }

  /** Records that a connection to the node failed. */
  ended(node: Address): void {
    this.#failed.add(addressName(node));
  }

  /** Returns a connection to a forwarding node other than `leader`, or undefined if there is no such node. */
  around(leader: Address | undefined): RespConnection | undefined {
    const existing = this.#detour;
    if (existing?.usable && (leader === undefined || addressName(existing) !== addressName(leader))) return existing;
    const node = this.#forwarder(leader);
    if (node === undefined || this.#closed) return undefined;
    existing?.close();
    const connection = this.open(node, true, {
      onClosed: (reason) => this.#detourEnded(connection, reason),
    });
    this.#detour = connection;
    return connection;
  }

  /** Returns the node to which a dedicated connection for `leader` should go, and whether that node must forward. */
  place(leader: Address): { readonly node: Address; readonly forwards: boolean } {
    const forwarder = this.#failed.has(addressName(leader)) ? this.#forwarder(leader) : undefined;
    return { node: forwarder ?? leader, forwards: forwarder !== undefined };
  }

  /** Opens a dedicated connection. The caller must close it. */
  open(node: Address, forwards: boolean, options: Partial<RespConnectionOptions>): RespConnection {
    const { host, port } = node;
    const connection = new RespConnection({ ...this.#options, ...options, host, port });
    // The reply is ignored. A port that always forwards, or a server that cannot forward, may reject SHERD.FORWARD;
    // later commands then get that port's usual replies, possibly MOVED.
    if (forwards) connection.send(FORWARD, () => {});
    // Destroy the connection asynchronously, because the caller's `onClosed` may need the returned value.
    if (this.#closed) queueMicrotask(() => connection.destroy());
    return connection;
  }

  #forwarder(leader: Address | undefined): Address | undefined {
    const avoided = leader && addressName(leader);
    const others = this.#nodes.all.filter((node) => addressName(node) !== avoided);
    const alive = others.filter((node) => !this.#failed.has(addressName(node)));
    // If all nodes have failed, try them all again: any of them may have recovered.
    const candidates = alive.length > 0 ? alive : others;
    return candidates[this.#detourAt % candidates.length];
  }

  destroy(): void {
    this.#closed = true;
    this.#detour?.destroy();
  }

  #detourEnded(connection: RespConnection, reason: ClientError): void {
    if (this.#detour !== connection) return;
    this.#detour = undefined;
    if (reason.code !== "SHERD_CLIENT_CLOSED") this.#detourAt += 1;
  }
}
