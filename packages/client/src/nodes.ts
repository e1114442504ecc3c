import { type Denied, denialOf, rejectedLoginOf } from "./call-errors.ts";
import { type CommandResult, RespConnection, type RespConnectionOptions } from "./connection.ts";
import { ClientError, detailOf } from "./errors.ts";
import { ClusterIdentity } from "./identity.ts";
import {
  CLIENT_CONNECT_TIMEOUT_MS,
  FAILURE_MEMORY_MS,
  REFRESH_INTERVAL_MS_MIN,
  REFRESH_TIMEOUT_MS,
  SLOW_OPEN_MS,
} from "./limits.ts";
import { RespError } from "./protocol/index.ts";
import { type Address, addressName, parseClusterSlots, type SlotRange } from "./slot-map.ts";
import { waitAtMost } from "./timer.ts";

/** The options that all connections share. See `RespConnectionOptions`. */
export type SharedConnectionOptions = Omit<RespConnectionOptions, "host" | "port" | "onClosed" | "onPush">;

export interface NodesEvents {
  /** Called after a complete slot map was fetched. */
  readonly onMap: (ranges: readonly SlotRange[]) => void;
  /** Called when a connection closes, unless `destroy` closed it. */
  readonly onDisconnected: (address: Address, reason: ClientError) => void;
}

interface MapRequest {
  readonly connection: RespConnection;
  readonly startedMs: number;
  /** The slot map, or the reason why the node has provided none. */
  result?: SlotRange[] | ClientError | string;
}

const CLUSTER_SLOTS = ["CLUSTER", "SLOTS"];

/** Tracks the nodes of a cluster: the slot map, and one lazily opened connection per node. */
export class Nodes {
  readonly identity: ClusterIdentity;
  readonly #seeds: readonly Address[];
  readonly #options: SharedConnectionOptions;
  readonly #events: NodesEvents;
  readonly #connections = new Map<string, RespConnection>();
  /** The nodes whose latest connection has failed or was slow to open, by name. */
  readonly #impaired = new Map<string, { readonly failedAtMs: number } | "slow">();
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
    const connection = this.open(address, {
      onClosed: (reason) => {
        if (this.#connections.get(name) === connection) this.#connections.delete(name);
        if (!this.#closed) this.#events.onDisconnected(address, reason);
      },
    });
    if (this.#closed) connection.destroy();
    else this.#connections.set(name, connection);
    return connection;
  }

  /** Opens a connection that the caller must close. */
  open(address: Address, options: Partial<RespConnectionOptions>): RespConnection {
    const name = addressName(address);
    const startedMs = performance.now();
    const connection = new RespConnection({
      ...this.#options,
      ...this.#timeoutsFor(name),
      ...options,
      host: address.host,
      port: address.port,
      checkIdentity: this.identity.memberCheck(address),
      onClosed: (reason) => {
        if (reason.code !== "SHERD_CLIENT_CLOSED") this.#impaired.set(name, { failedAtMs: performance.now() });
        options.onClosed?.(reason);
      },
    });
    const onOpen = (): void => {
      if (performance.now() - startedMs < SLOW_OPEN_MS) this.#impaired.delete(name);
      else this.#impaired.set(name, "slow");
    };
    // A failure reaches `onClosed`.
    connection.whenOpen().then(onOpen, () => {});
    return connection;
  }

  #mayBeFast(name: string): boolean {
    const state = this.#impaired.get(name);
    return state === undefined || (state !== "slow" && performance.now() - state.failedAtMs > FAILURE_MEMORY_MS);
  }

  /** Withholds the grace period if giving up early can help, because another node may be faster. */
  #timeoutsFor(name: string): Pick<RespConnectionOptions, "graceMs" | "dialTimeoutMs"> {
    if (this.#options.graceMs === undefined || this.#ranges.length === 0) return {};
    const hasAlternative = this.#all.map(addressName).some((other) => other !== name && this.#mayBeFast(other));
    if (hasAlternative && this.#impaired.get(name) !== "slow") return { graceMs: 0 };
    // TCP repeats a lost SYN ever more rarely, so a new attempt notices a repaired network sooner.
    return { dialTimeoutMs: this.#options.dialTimeoutMs ?? CLIENT_CONNECT_TIMEOUT_MS };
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
    for (const connection of this.#connections.values()) connection.destroy();
    this.#connections.clear();
  }

  /**
   * Sends hedged requests: a node that is late stays in the race while the next one is asked. Only the first fetch waits
   * for the grace period, because a later one would hold up its successors during a failover. A map that arrives after
   * its fetch has given up is still adopted, unless another has arrived meanwhile.
   */
  async #fetchMap(): Promise<void> {
    const previous = this.#ranges;
    const graceMs = previous.length === 0 ? (this.#options.graceMs ?? 0) : 0;
    const graceUntilMs = performance.now() + graceMs;
    const requests: MapRequest[] = [];
    const replies: Promise<void>[] = [];
    let onAdopted: () => void;
    const adopted = new Promise<void>((resolve) => {
      onAdopted = resolve;
    });
    const ask = async (request: MapRequest): Promise<void> => {
      const reply = await this.#fetchSlotsFrom(request.connection);
      if (this.#ranges !== previous) return onAdopted();
      if (!(reply instanceof ClientError)) this.identity.learn(reply);
      request.result = reply instanceof ClientError ? reply : parseClusterSlots(reply, request.connection.host);
      if (!Array.isArray(request.result)) return;
      this.#adopt(request.result);
      onAdopted();
    };
    for (const address of this.#candidates()) {
      if (this.#closed || this.#ranges !== previous) break;
      const request = { connection: this.connection(address), startedMs: performance.now() };
      requests.push(request);
      replies.push(ask(request));
      await waitAtMost(REFRESH_TIMEOUT_MS, Promise.race([adopted, replies.at(-1)]));
    }
    // A slow node would reject the same credentials.
    if (graceMs > 0 && adviceFor(requests) === undefined)
      await waitAtMost(graceUntilMs - performance.now(), Promise.race([adopted, Promise.all(replies)]));
    if (this.#ranges === previous) {
      const context = { advice: adviceFor(requests), cause: requests.map(denialIn).find(Boolean) };
      throw new ClientError("SHERD_CLIENT_NO_SLOTS", "not-done", requests.map(reasonOf).join("; "), context);
    }
    // Calls must not wait out the grace period of a silent node, now that another one has replied.
    if (graceMs > 0) for (const { connection, result } of requests) if (result === undefined) connection.destroy();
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
    for (const name of this.#impaired.keys()) if (!byName.has(name)) this.#impaired.delete(name);
    this.#events.onMap(ranges);
    for (const [name, connection] of this.#connections) if (!byName.has(name)) connection.close();
  }

  /** Lists the nodes to ask for the slot map. Connected nodes come first, because connecting to a dead node is slow. */
  #candidates(): Address[] {
    const open = [...this.#connections.values()].filter((connection) => !connection.closed);
    const names = new Set(open.map(addressName));
    return [...open, ...this.#all.filter((address) => !names.has(addressName(address)))];
  }

  #fetchSlotsFrom(connection: RespConnection): Promise<CommandResult> {
    return new Promise((done) => {
      connection.send(CLUSTER_SLOTS, (result) => {
        if (!(result instanceof RespError && result.message.includes("cluster support disabled"))) return done(result);
        // With `respPortMode: single`, a RESP port lists its slots only after this HELLO. Redis refuses both commands.
        connection.send(["HELLO", `${this.#options.resp ?? 2}`, "WITHPORTS"], () => {});
        connection.send(CLUSTER_SLOTS, done);
      });
    });
  }
}

function reasonOf({ connection, startedMs, result }: MapRequest): string {
  // The errors of a connection name its address.
  if (result instanceof ClientError) return detailOf(result);
  const reason =
    typeof result === "string" ? result : `no reply within ${Math.round(performance.now() - startedMs)} ms`;
  return `${addressName(connection)}: ${reason}`;
}

function denialIn({ result }: MapRequest): Denied | undefined {
  if (typeof result === "string") return denialOf(new RespError(result));
  const reply = result instanceof ClientError ? rejectedLoginOf(result) : undefined;
  return reply && denialOf(reply);
}

function adviceFor(requests: readonly MapRequest[]): string | undefined {
  for (const { result } of requests) {
    if (result instanceof ClientError && result.cause instanceof RespError) return adviceForHandshake(result.cause);
    if (typeof result === "string" && result.startsWith("NOAUTH")) return adviceForHandshake(new RespError(result));
  }
  return undefined;
}

/** Returns the advice for a node's error reply to the handshake, if the reply shows which option is wrong. */
function adviceForHandshake({ message }: RespError): string | undefined {
  if (/DB index/.test(message)) return "Check the database number, which must be from 0 to 15.";
  if (message.startsWith("NOAUTH")) return "Give a password. In a URL it follows a colon: sherd://:password@host.";
  return /^WRONGPASS|password/.test(message) ? "Check the username and the password." : undefined;
}
