import {
  type Address,
  addressName,
  ClientError,
  ClusterConnections,
  ClusterIdentity,
  type CommandResult,
  keySlot,
  parseClusterSlots,
  RespConnection,
  type RespConnectionOptions,
  RespError,
  type RespValue,
  SLOT_COUNT,
  type SlotRange,
} from "@sherd/client";
import { SherdError } from "../../../core/base/index.ts";
import type { RespAddress } from "../../../remote/address.ts";
import { connectionOptions, identityError, isMaxClientsReply, openConnection } from "../../../remote/resp.ts";
import { describeBytes, sentence } from "../../../remote/types.ts";
import { COMMANDS_MAX, QUIET_RETRY_MS, REACH_TIMEOUT_MS } from "../limits.ts";
import { editNameOf, failingIfInDoubt } from "./map-edits.ts";
import { type Command, confirmingRefusal, fieldsOf, isClusterDisabled, SHERD_HELLO, textOf } from "./replies.ts";
import { outageOf, Retrier, type RetryOptions } from "./retrier.ts";

/**
 * - `sherd`: SCAN starts at any slot and returns the keys from there on.
 * - `cluster`: a Redis Cluster, in which each master scans its own keys.
 * - `single`: one server with all keys.
 */
type StoreKind = "sherd" | "cluster" | "single";

interface Topology {
  readonly kind: StoreKind;
  /** The Redis version that the server reports, if it reports one. */
  readonly version: string | undefined;
  readonly isValkey: boolean;
  /** The leaders of the slots when the store was opened. Empty for a single server. */
  readonly slots: readonly SlotRange[];
}

/** One command of a batch. */
export interface Call {
  readonly key: Uint8Array;
  readonly command: Command;
  /** The number of attempts so far. */
  sends: number;
  result: CommandResult | undefined;
}

/** A client for one database of a sherd cluster, a Redis or a Redis Cluster. */
export class Store {
  readonly address: RespAddress;
  /** `host:port`, for messages. */
  readonly name: string;
  readonly topology: Topology;
  readonly identity: ClusterIdentity;
  /** Receives a line for the user. */
  readonly notify: RetryOptions["notify"];
  readonly #retrier: Retrier;
  readonly #connections: ClusterConnections;
  /** Dedicated connections and other databases, which are closed with this store. */
  readonly #dependents: Set<{ destroy(): void }> = new Set();
  /** Has the connections of `callForwarding`. The others must keep getting redirections. */
  #forwarding: Promise<Store> | undefined;
  #isDestroyed = false;

  private constructor(
    address: RespAddress,
    { topology, identity }: Pick<Store, "topology" | "identity">,
    retrier: Retrier,
    otherSeeds: readonly Address[] = [],
  ) {
    this.address = address;
    this.name = addressName(address);
    this.topology = topology;
    this.identity = identity;
    this.notify = retrier.notify;
    this.#retrier = retrier;
    this.#connections = new ClusterConnections({
      seeds: [address, ...otherSeeds],
      identity,
      connection: { ...connectionOptions(address), inflightMax: COMMANDS_MAX },
      commandsMax: COMMANDS_MAX,
      retryMsMax: QUIET_RETRY_MS,
    });
  }

  /** Rejects as `openTarget` does, and if a Redis Cluster has a master that is unreachable from here. */
  static async open(address: RespAddress, options: RetryOptions): Promise<Store> {
    const retrier = new Retrier(addressName(address), options);
    const identity = new ClusterIdentity([address], connectionOptions(address));
    const topology = await topologyOf(address, retrier, identity);
    const store = new Store(address, { topology, identity }, retrier);
    if (address.isOnlyRoute === true && topology.kind === "sherd") return store;
    const failures = await Promise.all(leadersOf(topology.slots).map((leader) => store.#probe(leader)));
    const unreachable = failures.find((failure) => failure !== undefined);
    if (unreachable !== undefined && topology.kind === "cluster") throw unreachable;
    // A sherd node forwards commands, so one reachable address is enough. That is slower, and the node must stay up.
    if (unreachable === undefined && topology.kind !== "single") await store.#startRouting();
    return store;
  }

  /** Opens a store for the duration of `body`. */
  static async using<T>(address: RespAddress, options: RetryOptions, body: (store: Store) => Promise<T>): Promise<T> {
    const store = await Store.open(address, options);
    try {
      return await body(store);
    } finally {
      store.destroy();
    }
  }

  /** Returns an error unless the leader answers at its announced address. */
  async #probe(leader: Address): Promise<SherdError | undefined> {
    try {
      const timeouts = {
        connectTimeoutMs: REACH_TIMEOUT_MS,
        ...(this.topology.kind === "sherd" && { replyTimeoutMs: REACH_TIMEOUT_MS }),
      };
      (await RespConnection.open({ ...this.#optionsFor(leader), ...timeouts })).destroy();
      return undefined;
    } catch (cause) {
      if (!(cause instanceof ClientError)) throw cause;
      const detail = `${addressName(leader)}, which the cluster announces, does not answer.`;
      return identityError(leader, cause) ?? new SherdError("SHERD_UNREACHABLE", detail, { cause });
    }
  }

  /** A Redis node's announced address is checked even if it equals the named one, which a tunnel may take elsewhere. */
  #optionsFor(server: Address): RespConnectionOptions {
    const isRedisNode = this.topology.kind === "cluster" && server !== this.address;
    const checkIdentity = isRedisNode ? this.identity.redisNodeCheck(server) : this.identity.memberCheck(server);
    return { ...connectionOptions(this.address), host: server.host, port: server.port, checkIdentity };
  }

  /** Fetches the slot map, which a busy node may not send in time. Destroys the store if that fails. */
  async #startRouting(): Promise<void> {
    try {
      await this.retry(() => (this.#isDestroyed ? Promise.resolve() : this.#connections.refresh()));
    } catch (error) {
      this.destroy();
      throw error;
    }
  }

  get database(): number {
    return this.address.database ?? 0;
  }

  /** Whether commands go directly to the leader of their slot. */
  get isRouting(): boolean {
    return this.#connections.routing;
  }

  /** Unlike `open`, it runs in the middle of a transfer, so it waits during an outage and may use any known node. */
  async openDatabase(database: number): Promise<Store> {
    const address = { ...this.address, database };
    if (database !== this.database) await mustNotRefuse(address);
    const leaders = leadersOf(this.#connections.ranges);
    const store = this.#adopt(new Store(address, this, this.#retrier, leaders));
    if (this.isRouting) await store.#startRouting();
    return store;
  }

  /**
   * Sends an idempotent command to the leader of the key's slot. `onSend` is called for each attempt. A change of users
   * or settings is not repeated once it may have taken effect.
   */
  call(key: Uint8Array, command: Command, onSend?: () => void): Promise<RespValue> {
    const edit = editNameOf(command);
    return this.#retrier.run(() => {
      onSend?.();
      const attempt = this.#connections.call(key, command);
      return edit === undefined ? attempt : failingIfInDoubt(attempt, `${edit} at ${this.name}`);
    });
  }

  /** Like `call` for several commands, which are sent consecutively on one connection. */
  pipeline(key: Uint8Array, commands: readonly Command[], onSend?: () => void): Promise<readonly RespValue[]> {
    return this.#retrier.run(() => {
      onSend?.();
      return this.#connections.callTogether(key, commands);
    });
  }

  /** Like `call`, for a command to sherd whose other keys may be in any slots. */
  async callForwarding(key: Uint8Array, command: Command, onSend?: () => void): Promise<RespValue | undefined> {
    this.#forwarding ??= this.openDatabase(this.database);
    return (await (await this.#forwarding).pipeline(key, [["SHERD.FORWARD"], command], onSend)).at(-1);
  }

  /**
   * Like `call` for each of these independent commands, but with one promise and one socket write for each node. When
   * it resolves, each result is a reply. Only the commands that meet an outage are sent again.
   */
  async callEach(calls: readonly Call[]): Promise<void> {
    if (calls.length === 0) return;
    let open = calls;
    await this.#retrier.run(async () => {
      await this.#sendEach(open);
      const failed = open.filter(({ result }) => result instanceof ClientError || result instanceof RespError);
      open = failed.filter(({ result }) => outageOf(result) !== undefined);
      const fatal = failed.find(({ result }) => result instanceof ClientError && outageOf(result) === undefined);
      if (fatal !== undefined) throw fatal.result;
      return open[0]?.result;
    });
  }

  #sendEach(calls: readonly Call[]): Promise<void> {
    return new Promise((resolve) => {
      let pending = calls.length;
      for (const call of calls) {
        call.sends += 1;
        this.#connections.send(call.key, call.command, (result) => {
          call.result = result;
          pending -= 1;
          if (pending === 0) resolve();
        });
      }
    });
  }

  /** The server to which commands on this key go, according to the latest slot map. */
  serverOf(key: Uint8Array): Address {
    const slot = keySlot(key);
    const range = this.isRouting
      ? this.#connections.ranges.find(({ from, to }) => from <= slot && slot <= to)
      : undefined;
    return range?.leader ?? this.address;
  }

  /** Like `call`, but it does not wait for a store that is unavailable. */
  callOnce(key: Uint8Array, command: Command): Promise<RespValue> {
    return this.#connections.call(key, command);
  }

  /** Repeats an idempotent request while its reply or its error shows that the store is unavailable. */
  retry<T>(send: () => Promise<T>): Promise<T> {
    return this.#retrier.run(send);
  }

  /** Opens a connection that never reconnects. The caller destroys it, or else the store does. */
  connect(server: Address, onClosed?: () => void): RespConnection {
    const forget = (): void => {
      this.#dependents.delete(connection);
      onClosed?.();
    };
    const connection = new RespConnection({ ...this.#optionsFor(server), onClosed: forget });
    return this.#adopt(connection);
  }

  /** Runs `body` with a connection of its own. WATCH and Redis' cursors would not survive a reconnection. */
  async withConnection<T>(address: Address, body: (connection: RespConnection) => Promise<T>): Promise<T> {
    const connection = this.connect(address);
    try {
      return await body(connection);
    } finally {
      connection.destroy();
    }
  }

  /** The error for a command on a key that the store refused, or answered with something unexpected. */
  failure(action: "reading" | "storing", key: Uint8Array, reply: RespValue | undefined): SherdError {
    const reason = reply instanceof RespError ? reply.message : "the server's reply is not what the command returns";
    const detail = `${action} ${describeBytes(key)} at ${this.name}: ${sentence(reason)}`;
    return new SherdError("SHERD_OPERATION_FAILED", detail);
  }

  destroy(): void {
    this.#isDestroyed = true;
    this.#connections.destroy();
    for (const dependent of this.#dependents) dependent.destroy();
  }

  #adopt<T extends { destroy(): void }>(dependent: T): T {
    if (this.#isDestroyed) dependent.destroy();
    else this.#dependents.add(dependent);
    return dependent;
  }
}

/** Reports a refused SELECT at once. An unreachable server is left to the retries of the requests that follow. */
async function mustNotRefuse(address: RespAddress): Promise<void> {
  try {
    (await openConnection(address)).destroy();
  } catch (error) {
    if (!(error instanceof SherdError && error.code === "SHERD_UNREACHABLE")) throw error;
  }
}

/** Asks the server what it is. A cluster must announce a leader for every slot, or keys would be missed silently. */
async function topologyOf(address: RespAddress, retrier: Retrier, identity: ClusterIdentity): Promise<Topology> {
  const name = addressName(address);
  // The first connection is not retried: a user who mistyped the address wants to know at once.
  let first = await openConnection(address).catch((error: unknown) => {
    // A server that is at its limit of clients has shown that the address is right.
    if (error instanceof SherdError && isMaxClientsReply(error.cause)) return undefined;
    throw error;
  });
  let latest = first;
  const ask = async (): Promise<RespValue[]> => {
    const connection = first ?? new RespConnection({ ...connectionOptions(address), ...address });
    first = undefined;
    latest = connection;
    try {
      const call = (...command: Command): Promise<RespValue> => confirmingRefusal(() => connection.call(command));
      const [greeting, slots] = [await call("HELLO"), await call("CLUSTER", "SLOTS")];
      if (!isClusterDisabled(slots) || !fieldsOf(greeting).has("sherd_version")) return withCoverage(greeting, slots);
      return withCoverage(await call(...SHERD_HELLO), await call("CLUSTER", "SLOTS"));
    } finally {
      connection.destroy();
    }
  };
  const [hello, slotsReply = null] = await retrier.run(ask).finally(() => latest?.destroy());
  if (hello instanceof RespError && ["NOAUTH", "NOPERM", "WRONGPASS"].includes(hello.kind)) {
    throw new SherdError("SHERD_NOT_ADMITTED", `RESP at ${name}: ${sentence(hello.message)}`);
  }
  // HELLO does not exist before Redis 6, nor behind some proxies.
  const greeting = fieldsOf(hello);
  const version = greeting.has("version") ? textOf(greeting.get("version")) : undefined;
  const isSherd = greeting.has("sherd_version");
  const isValkey = textOf(greeting.get("server")) === "valkey";
  identity.learn(slotsReply);
  const slots = parseClusterSlots(slotsReply, address.host);
  if (typeof slots !== "string") return { kind: isSherd ? "sherd" : "cluster", version, isValkey, slots };
  if (!isSherd && textOf(greeting.get("mode")) !== "cluster") return { kind: "single", version, isValkey, slots: [] };
  const reason = slotsReply instanceof RespError ? slotsReply.message : slots;
  throw new SherdError(
    "SHERD_OPERATION_FAILED",
    `${name} does not list its slots (CLUSTER SLOTS): ${sentence(reason)}`,
  );
}

/** Turns a slot map with gaps into the error of a cluster that is down. */
function withCoverage(hello: RespValue, slotsReply: RespValue): RespValue[] {
  const slots = parseClusterSlots(slotsReply, "");
  const served = typeof slots === "string" ? SLOT_COUNT : slots.reduce((sum, { from, to }) => sum + to - from + 1, 0);
  if (served === SLOT_COUNT) return [hello, slotsReply];
  return [hello, new RespError(`CLUSTERDOWN the cluster serves ${served} of its ${SLOT_COUNT} slots`)];
}

/** The distinct leaders of these ranges. */
export function leadersOf(slots: readonly SlotRange[]): Address[] {
  return [...new Map(slots.map(({ leader }) => [addressName(leader), leader])).values()];
}
