import { RETRYABLE_ERRORS } from "./attempts.ts";
import type { CommandResult, RespConnectionOptions, ResultHandler } from "./connection.ts";
import { ClientError } from "./errors.ts";
import type { ClusterIdentity } from "./identity.ts";
import { COMMANDS_MAX, REDIRECTS_MAX, RETRY_DELAY_MS_MAX, RETRY_DELAY_MS_MIN, RETRY_MS_MAX } from "./limits.ts";
import { Nodes } from "./nodes.ts";
import { CommandWriter, encodeCommand, keySlot, RespError, type RespValue, shareClasses } from "./protocol/index.ts";
import { type Address, addressName, parseAddress, SlotMap, type SlotRange } from "./slot-map.ts";

/** Options of {@link ClusterConnections}. */
export interface ClusterOptions {
  /** Addresses of one or more nodes, from which the other nodes are discovered. */
  readonly seeds: readonly Address[];
  /** Options for every connection. See `RespConnectionOptions`. */
  readonly connection?: Omit<RespConnectionOptions, "host" | "port" | "onClosed" | "onPush">;
  /** Recognizes the nodes of the cluster. By default, all seeds are taken to belong to it. */
  readonly identity?: ClusterIdentity;
  /** How many MOVED and ASK redirections a command follows before it backs off. The default is 5. */
  readonly redirectsMax?: number;
  /** How long a command that had no effect is retried, in milliseconds. The default is 10,000. */
  readonly retryMsMax?: number;
  /** Delay before the first retry, in milliseconds. It doubles with each retry. The default is 25. */
  readonly retryDelayMsMin?: number;
  /** Maximum delay between retries, in milliseconds. The default is 400. */
  readonly retryDelayMsMax?: number;
  /** Maximum number of pending commands. Further commands fail with SHERD_CLIENT_BUSY. The default is 16,384. */
  readonly commandsMax?: number;
  /** Called with the failure of a command that will be retried. It must not throw. */
  readonly onRetry?: (failure: CommandResult) => void;
}

interface Command {
  readonly slot: number;
  /** The RESP-encoded command, or each command of a group that is sent together. */
  readonly bytes: Uint8Array | readonly Uint8Array[];
  readonly done: ResultHandler;
  redirects: number;
  /** The deadline for retries. It is 0 until the first retry. */
  retryUntilMs: number;
  delayMs: number;
}

const ASKING = encodeCommand(["ASKING"]);

const REDIRECTIONS: ReadonlySet<string> = new Set(["MOVED", "ASK"]);

/** Combines the results of a command group. If one command is lost, redirected or retryable, so is the whole group. */
function groupResult(results: readonly CommandResult[]): CommandResult {
  const decisive = results.find(
    (result) =>
      result instanceof ClientError ||
      (result instanceof RespError && (REDIRECTIONS.has(result.kind) || RETRYABLE_ERRORS.has(result.kind))),
  );
  return decisive ?? (results as readonly RespValue[]);
}

/**
 * A low-level cluster client. It keeps one connection per node and routes each command to the node that serves its
 * slot.
 *
 * Commands go to a seed node until the first MOVED reply, which triggers a fetch of the slot map. On a port that
 * forwards commands instead of redirecting them, all commands therefore keep going to the seed. Call `refresh()` to
 * fetch the slot map up front.
 *
 * Failures that guarantee that the command had no effect are retried for up to `retryMsMax`: TRYAGAIN, CLUSTERDOWN,
 * LOADING, too many consecutive redirections, and a connection that failed before the command was sent. If the
 * connection fails after the command was sent, the command is not retried; it fails with SHERD_CLIENT_LOST and the
 * outcome `unknown`. Commands to one slot keep their order unless one of them is redirected or retried.
 *
 * @example
 * ```ts
 * const cluster = new ClusterConnections({ seeds: [{ host: "127.0.0.1", port: 7379 }] });
 * const key = Buffer.from("visits");
 * await cluster.call(key, ["INCR", key]); // 1
 * await cluster.close();
 * ```
 */
export class ClusterConnections implements AsyncDisposable {
  readonly #options: ClusterOptions;
  readonly #nodes: Nodes;
  readonly #map: SlotMap = new SlotMap();
  readonly #writer: CommandWriter = new CommandWriter();
  readonly #redirectsMax: number;
  readonly #commandsMax: number;
  readonly #timers = new Set<NodeJS.Timeout>();
  readonly #waitingForRetry = new Set<Command>();
  /** Index of the node that gets the commands for slots without a known owner. It advances when that node fails. */
  #fallbackIndex = 0;
  #commands = 0;
  #redirected = 0;
  #closed = false;
  #idleWaiters: (() => void)[] = [];

  /**
   * Connections are opened on demand.
   *
   * @throws `RangeError` if `seeds` is empty.
   */
  constructor(options: ClusterOptions) {
    if (options.seeds.length === 0) throw new RangeError("ClusterOptions.seeds must contain at least one address.");
    this.#options = options;
    this.#nodes = new Nodes(
      options.seeds,
      options.connection ?? {},
      {
        onMap: (ranges) => this.#map.replace(ranges),
        onDisconnected: (address) => this.#handleDisconnect(address),
      },
      options.identity,
    );
    this.#redirectsMax = options.redirectsMax ?? REDIRECTS_MAX;
    this.#commandsMax = options.commandsMax ?? COMMANDS_MAX;
  }

  /** True once a slot map has been fetched, after a redirection or a call of `refresh`. */
  get routing(): boolean {
    return this.#map.known;
  }

  /** The total number of MOVED and ASK redirections that were followed. */
  get redirected(): number {
    return this.#redirected;
  }

  /** The ranges of the latest slot map. The array is empty until a map has been fetched. */
  get ranges(): readonly SlotRange[] {
    return this.#nodes.ranges;
  }

  /**
   * Sends a command whose keys are all in the slot of `key`. `done` is called exactly once, and always asynchronously.
   *
   * @throws TypeError if an argument is neither a string nor bytes. `done` is then not called.
   */
  send(key: Uint8Array, args: readonly (string | Uint8Array)[], done: ResultHandler): void {
    this.#submit(key, this.#writer.encode(args), done);
  }

  #submit(key: Uint8Array, bytes: Command["bytes"], done: ResultHandler): void {
    if (this.#closed || this.#commands >= this.#commandsMax) {
      const error = this.#closed
        ? new ClientError("SHERD_CLIENT_CLOSED", "not-done", "The cluster connections are closed.")
        : new ClientError("SHERD_CLIENT_BUSY", "not-done", `${this.#commands} commands are already pending.`);
      queueMicrotask(() => done(error));
      return;
    }
    this.#commands += 1;
    this.#dispatch({ slot: keySlot(key), bytes, done, redirects: 0, retryUntilMs: 0, delayMs: 0 });
  }

  /** The promise form of `send`. An error reply resolves as a `RespError`; only a `ClientError` rejects. */
  call(key: Uint8Array, args: readonly (string | Uint8Array)[]): Promise<RespValue> {
    return new Promise((resolve, reject) => {
      this.send(key, args, (result) => (result instanceof ClientError ? reject(result) : resolve(result)));
    });
  }

  /**
   * Sends a group of commands back to back to the node that serves the slot of `key`, and resolves with their replies,
   * including error replies. If one command is redirected or retryable, the whole group is sent again. The group must
   * therefore be read-only, or be one transaction from MULTI to EXEC. If the retries time out on an error reply, that
   * reply is the only element of the result.
   *
   * @example
   * ```ts
   * const key = Buffer.from("visits");
   * await cluster.callTogether(key, [["MULTI"], ["INCR", key], ["EXEC"]]); // ["OK", "QUEUED", [1]]
   * ```
   */
  callTogether(
    key: Uint8Array,
    commands: readonly (readonly (string | Uint8Array)[])[],
  ): Promise<readonly RespValue[]> {
    return new Promise((resolve, reject) => {
      this.#submit(
        key,
        commands.map((command) => this.#writer.encode(command)),
        (result) => {
          if (result instanceof ClientError) reject(result);
          else resolve(Array.isArray(result) ? result : [result]);
        },
      );
    });
  }

  /**
   * Fetches the slot map from the first node that provides one. Concurrent callers share one fetch, and a map that is
   * less than 50 ms old is not fetched again. Rejects with SHERD_CLIENT_NO_SLOTS if no node provides a map.
   */
  refresh(): Promise<void> {
    return this.#nodes.refresh();
  }

  /** Stops accepting commands, waits for the pending ones, and closes all connections. */
  async close(): Promise<void> {
    this.#closed = true;
    if (this.#commands > 0) await new Promise<void>((resolve) => this.#idleWaiters.push(resolve));
    this.destroy();
  }

  /** Calls `close` at the end of an `await using` block. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  /** Closes all connections immediately. Pending commands fail with SHERD_CLIENT_CLOSED. */
  destroy(): void {
    this.#closed = true;
    for (const timer of this.#timers) clearTimeout(timer);
    this.#timers.clear();
    this.#nodes.destroy();
    const closed = new ClientError("SHERD_CLIENT_CLOSED", "not-done", "The cluster connections are closed.");
    for (const command of this.#waitingForRetry) this.#finish(command, closed);
    this.#waitingForRetry.clear();
  }

  #dispatch(command: Command): void {
    const owner = this.#map.owner(command.slot) ?? this.#fallback();
    this.#sendTo(command, owner);
  }

  #sendTo(command: Command, to: Address): void {
    const connection = this.#nodes.connection(to);
    const { bytes } = command;
    if (bytes instanceof Uint8Array) {
      connection.sendEncoded(bytes, (result) => this.#handleResult(command, to, result));
      return;
    }
    const results: CommandResult[] = [];
    connection.sendEncodedTogether(bytes, (result) => {
      results.push(result);
      if (results.length === bytes.length) this.#handleResult(command, to, groupResult(results));
    });
  }

  #fallback(): Address {
    const { all } = this.#nodes;
    return all[this.#fallbackIndex % all.length] as Address;
  }

  /**
   * The node may be down and its slots may have new leaders, so the slot map is refreshed before more commands fail.
   */
  #handleDisconnect(address: Address): void {
    if (addressName(this.#fallback()) === addressName(address)) this.#fallbackIndex += 1;
    if (this.#map.known) this.#nodes.refreshInBackground();
  }

  #handleResult(command: Command, from: Address, result: CommandResult): void {
    if (result instanceof ClientError) {
      const retriable = result.outcome === "not-done" && result.code !== "SHERD_CLIENT_BUSY" && !this.#closed;
      if (retriable) this.#retryLater(command, result);
      else this.#finish(command, result);
      return;
    }
    if (result instanceof RespError) {
      const kind = result.kind;
      if (REDIRECTIONS.has(kind)) {
        this.#redirect(command, from, result);
        return;
      }
      if (RETRYABLE_ERRORS.has(kind) && !this.#closed) {
        this.#retryLater(command, result);
        return;
      }
    }
    this.#finish(command, result);
  }

  #redirect(command: Command, from: Address, result: RespError): void {
    const [kind, slotText = "", name = ""] = result.message.split(" ");
    const slot = Number(slotText);
    const target = parseAddress(name, from.host);
    if (slot !== command.slot || target === undefined) {
      const detail = `${addressName(from)} replied ${JSON.stringify(result.message)} to a command for slot ${command.slot}.`;
      this.#finish(command, new ClientError("SHERD_CLIENT_PROTOCOL", "not-done", detail));
      return;
    }
    command.redirects += 1;
    if (command.redirects > this.#redirectsMax) {
      // Nodes disagree about the leader only until an election finishes, so back off instead of looping.
      const detail = `A command for slot ${slot} was redirected more than ${this.#redirectsMax} times, last to ${name}.`;
      command.redirects = 0;
      this.#retryLater(command, new ClientError("SHERD_CLIENT_REDIRECTS", "not-done", detail));
      return;
    }
    this.#redirected += 1;
    if (kind === "ASK") {
      const connection = this.#nodes.connection(target);
      // ASKING applies only to the next command. Its reply is ignored: if it fails, the command gets MOVED.
      connection.sendEncoded(ASKING, () => {});
      this.#sendTo(command, target);
      return;
    }
    this.#map.assign(slot, target);
    this.#nodes.refreshInBackground();
    this.#dispatch(command);
  }

  /**
   * Schedules a retry with exponential backoff. If the retry deadline would pass, the command completes with `last`.
   */
  #retryLater(command: Command, last: CommandResult): void {
    const nowMs = performance.now();
    if (command.retryUntilMs === 0) {
      command.retryUntilMs = nowMs + (this.#options.retryMsMax ?? RETRY_MS_MAX);
      command.delayMs = this.#options.retryDelayMsMin ?? RETRY_DELAY_MS_MIN;
    }
    if (nowMs + command.delayMs > command.retryUntilMs) {
      this.#finish(command, last);
      return;
    }
    if (this.#map.known) this.#nodes.refreshInBackground();
    this.#waitingForRetry.add(command);
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      this.#waitingForRetry.delete(command);
      this.#dispatch(command);
    }, command.delayMs);
    this.#timers.add(timer);
    command.delayMs = Math.min(command.delayMs * 2, this.#options.retryDelayMsMax ?? RETRY_DELAY_MS_MAX);
    this.#options.onRetry?.(last);
  }

  #finish(command: Command, result: CommandResult): void {
    this.#commands -= 1;
    command.done(result);
    if (this.#commands === 0) for (const resolve of this.#idleWaiters.splice(0)) resolve();
  }
}

shareClasses({ ClusterConnections });
