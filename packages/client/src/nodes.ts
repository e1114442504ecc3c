import { type CommandResult, RespConnection, type RespConnectionOptions } from "./connection.ts";
import { ClientError, detailOf } from "./errors.ts";
import { ClusterIdentity } from "./identity.ts";
import { REFRESH_INTERVAL_MS_MIN, REFRESH_TIMEOUT_MS } from "./limits.ts";
import { RespError } from "./protocol/index.ts";
import { type Address, addressName, parseClusterSlots, type SlotRange } from "./slot-map.ts";

/** The options that all connections share. See `RespConnectionOptions`. */
export type SharedConnectionOptions = Omit<RespConnectionOptions, "host" | "port" | "onClosed" | "onPush">;

export interface NodesEvents {
  /** Called after a complete slot map was fetched. */
  readonly onMap: (ranges: readonly SlotRange[]) => void;
  /** Called when a connection closes, unless `destroy` closed it. */
  readonly onDisconnected: (address: Address, reason: ClientError) => void;
}

const CLUSTER_SLOTS = ["CLUSTER", "SLOTS"];

/** Tracks the nodes of a cluster: the slot map, and one lazily opened connection per node. */
export class Nodes {
  readonly identity: ClusterIdentity;
  readonly #seeds: readonly Address[];
  readonly #options: SharedConnectionOptions;
  readonly #events: NodesEvents;
  readonly #connections = new Map<string, RespConnection>();
  readonly #timers = new Set<NodeJS.Timeout>();
  #all: readonly Address[];
  #ranges: readonly SlotRange[] = [];
  #refreshing: Promise<void> | undefined;
  #refreshedAtMs = Number.NEGATIVE_INFINITY;
  #closed = false;

  constructor(
    seeds: readonly Address[],
    options: SharedConnectionOptions,
    events: NodesEvents,
    identity?: ClusterIdentity,
  ) {
    this.identity = identity ?? new ClusterIdentity(seeds, options);
    this.#seeds = seeds;
    this.#options = options;
    this.#events = events;
    this.#all = seeds;
  }

  /** The seed addresses and every node of the latest slot map. */
  get all(): readonly Address[] {
    return this.#all;
  }

  /** The ranges of the latest slot map. The array is empty until a map has been fetched. */
  get ranges(): readonly SlotRange[] {
    return this.#ranges;
  }

  /** Returns the connection to a node, and opens one if there is none. */
  connection(address: Address): RespConnection {
    const name = addressName(address);
    const existing = this.#connections.get(name);
    if (existing?.usable) return existing;
    const connection = new RespConnection({
      ...this.#options,
      host: address.host,
      port: address.port,
      checkIdentity: this.identity.memberCheck(address),
      onClosed: (reason) => {
        if (this.#connections.get(name) === connection) this.#connections.delete(name);
        if (!this.#closed) this.#events.onDisconnected(address, reason);
      },
    });
    if (this.#closed) connection.destroy();
    else this.#connections.set(name, connection);
    return connection;
  }

  /**
   * Fetches the slot map from the first node that provides one. Concurrent callers share one fetch, and a map that is
   * less than 50 ms old is not fetched again. Rejects with SHERD_CLIENT_NO_SLOTS if no node provides a map.
   */
  refresh(): Promise<void> {
    if (performance.now() - this.#refreshedAtMs < REFRESH_INTERVAL_MS_MIN) return Promise.resolve();
    this.#refreshing ??= this.#fetchMap().finally(() => {
      this.#refreshing = undefined;
    });
    return this.#refreshing;
  }

  refreshInBackground(): void {
    this.refresh().catch((error: unknown) => {
      // Commands keep using the current map. If that does not work, they fail with their own errors at their deadlines.
      if (!(error instanceof ClientError)) throw error;
    });
  }

  /** Closes all connections immediately. Connections that are requested afterwards are returned closed. */
  destroy(): void {
    this.#closed = true;
    for (const timer of this.#timers) clearTimeout(timer);
    this.#timers.clear();
    for (const connection of this.#connections.values()) connection.destroy();
    this.#connections.clear();
  }

  async #fetchMap(): Promise<void> {
    const reasons: string[] = [];
    let rejection: RespError | undefined;
    for (const address of this.#candidates()) {
      if (this.#closed) break;
      const result = await this.#fetchSlotsFrom(address);
      if (result instanceof ClientError) {
        // The errors of a connection name its address.
        reasons.push(detailOf(result));
        if (result.cause instanceof RespError) rejection ??= result.cause;
      } else if (typeof result === "string") {
        reasons.push(`${addressName(address)}: ${result}`);
        if (result.startsWith("NOAUTH")) rejection ??= new RespError(result);
      } else {
        this.#adopt(result);
        return;
      }
    }
    const advice = rejection && adviceForHandshake(rejection);
    throw new ClientError("SHERD_CLIENT_NO_SLOTS", "not-done", reasons.join("; "), { advice });
  }

  #adopt(ranges: readonly SlotRange[]): void {
    this.#ranges = ranges;
    this.#refreshedAtMs = performance.now();
    const byName = new Map<string, Address>();
    for (const address of this.#seeds) byName.set(addressName(address), address);
    for (const range of ranges) {
      for (const address of [range.leader, ...range.replicas]) byName.set(addressName(address), address);
    }
    this.#all = [...byName.values()];
    this.#events.onMap(ranges);
    for (const [name, connection] of this.#connections) if (!byName.has(name)) connection.close();
  }

  /** Lists the nodes to ask for the slot map. Connected nodes come first, because connecting to a dead node is slow. */
  #candidates(): Address[] {
    const open = [...this.#connections.values()].filter((connection) => !connection.closed);
    const names = new Set(open.map(addressName));
    return [...open, ...this.#all.filter((address) => !names.has(addressName(address)))];
  }

  #fetchSlotsFrom(address: Address): Promise<SlotRange[] | ClientError | string> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => {
        this.#timers.delete(timer);
        resolve(`no reply within ${REFRESH_TIMEOUT_MS} ms`);
      }, REFRESH_TIMEOUT_MS);
      this.#timers.add(timer);
      const done = (result: CommandResult): void => {
        clearTimeout(timer);
        this.#timers.delete(timer);
        if (!(result instanceof ClientError)) this.identity.learn(result);
        resolve(result instanceof ClientError ? result : parseClusterSlots(result, address.host));
      };
      const connection = this.connection(address);
      connection.send(CLUSTER_SLOTS, (result) => {
        if (!(result instanceof RespError && result.message.includes("cluster support disabled"))) return done(result);
        // With `respPortMode: single`, a RESP port lists its slots only after this HELLO. Redis refuses both commands.
        connection.send(["HELLO", `${this.#options.resp ?? 2}`, "WITHPORTS"], () => {});
        connection.send(CLUSTER_SLOTS, done);
      });
    });
  }
}

/** Returns the advice for a node's error reply to the handshake, if the reply shows which option is wrong. */
function adviceForHandshake({ message }: RespError): string | undefined {
  if (/DB index/.test(message)) return "Check the database number, which must be from 0 to 15.";
  if (message.startsWith("NOAUTH")) return "Give a password. In a URL it follows a colon: sherd://:password@host.";
  return /^WRONGPASS|password/.test(message) ? "Check the username and the password." : undefined;
}
