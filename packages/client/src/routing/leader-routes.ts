import type { RespConnection, RespConnectionOptions } from "../connection.ts";
import type { ClientError } from "../errors.ts";
import type { Nodes } from "../nodes.ts";
import { type Address, addressName } from "../slot-map.ts";

/**
 * On a cluster port, makes the node forward the connection's commands instead of redirecting them, and accept commands
 * whose keys are in several slots.
 */
export const FORWARD: readonly string[] = ["SHERD.FORWARD"];

/**
 * Chooses the connection on which to reach a shard's leader. The route is direct when possible. While the direct
 * connection is failing, it goes through another node, which forwards the commands. Each route is one connection, so it
 * preserves command order.
 */
export class LeaderRoutes {
  readonly #nodes: Nodes;
  /** Names of the nodes whose last connection failed. */
  readonly #failed = new Set<string>();
  #forwarding: RespConnection | undefined;
  /** The connections that `forwardingRouteTo` has opened, by the name of their node. */
  readonly #forwardingByNode = new Map<string, RespConnection>();
  /** Every connection that `open` has returned and that has not closed yet. */
  readonly #opened = new Set<RespConnection>();
  /** Selects the forwarding node among the candidates. It advances when that node fails. */
  #forwarderIndex = 0;
  #closed = false;

  constructor(nodes: Nodes) {
    this.#nodes = nodes;
  }

  routeTo(leader: Address): RespConnection {
    const direct = this.#nodes.connection(leader);
    if (direct.open) this.#failed.delete(addressName(leader));
    else if (this.#failed.has(addressName(leader))) return this.viaOtherNode(leader) ?? direct;
    return direct;
  }

  /** Like `routeTo`, but the connection always forwards, and so accepts commands whose keys are in several slots. */
  forwardingRouteTo(leader: Address): RespConnection {
    const route = this.routeTo(leader);
    if (this.isForwarding(route)) return route;
    const name = addressName(leader);
    const existing = this.#forwardingByNode.get(name);
    if (existing?.usable) return existing;
    const connection = this.open(leader, true, {
      onClosed: () => {
        if (this.#forwardingByNode.get(name) === connection) this.#forwardingByNode.delete(name);
      },
    });
    this.#forwardingByNode.set(name, connection);
    return connection;
  }

  /** Returns the direct connection to a node, even if it has been failing. */
  directly(node: Address): RespConnection {
    return this.#nodes.connection(node);
  }

  isForwarding(connection: RespConnection): boolean {
    return connection === this.#forwarding;
  }

  /** Records that a connection to the node failed. */
  markFailed(node: Address): void {
    this.#failed.add(addressName(node));
  }

  /** Forgets the failures of addresses that the slot map no longer has. A node may get a new one at every start. */
  forgetFormerNodes(): void {
    const current = new Set(this.#nodes.all.map(addressName));
    for (const name of this.#failed) if (!current.has(name)) this.#failed.delete(name);
  }

  /** Returns a connection to a forwarding node other than `leader`, or undefined if there is no such node. */
  viaOtherNode(leader: Address | undefined): RespConnection | undefined {
    const existing = this.#forwarding;
    if (existing?.usable && (leader === undefined || addressName(existing) !== addressName(leader))) return existing;
    const node = this.#forwarder(leader);
    if (node === undefined || this.#closed) return undefined;
    existing?.close();
    const connection = this.open(node, true, {
      onClosed: (reason) => this.#forwardingClosed(connection, reason),
    });
    this.#forwarding = connection;
    return connection;
  }

  /** Returns the node to which a dedicated connection for `leader` should go, and whether that node must forward. */
  targetFor(leader: Address): { readonly node: Address; readonly forwards: boolean } {
    const name = addressName(leader);
    // A client that only waits makes no other call that would find out that the leader is back.
    if (this.#failed.has(name) && this.#nodes.connection(leader).open) this.#failed.delete(name);
    const forwarder = this.#failed.has(name) ? this.#forwarder(leader) : undefined;
    return { node: forwarder ?? leader, forwards: forwarder !== undefined };
  }

  /** Opens a dedicated connection. It stays open until the caller closes it or `destroy` is called. */
  open(node: Address, forwards: boolean, options: Partial<RespConnectionOptions>): RespConnection {
    const onClosed = (reason: ClientError): void => {
      this.#opened.delete(connection);
      options.onClosed?.(reason);
    };
    const connection = this.#nodes.open(node, { ...options, onClosed });
    this.#opened.add(connection);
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
    return candidates[this.#forwarderIndex % candidates.length];
  }

  destroy(): void {
    this.#closed = true;
    for (const connection of this.#opened) connection.destroy();
  }

  #forwardingClosed(connection: RespConnection, reason: ClientError): void {
    if (this.#forwarding !== connection) return;
    this.#forwarding = undefined;
    if (reason.code !== "SHERD_CLIENT_CLOSED") this.#forwarderIndex += 1;
  }
}
