import { KIB, MIB, PARTIAL_COMMAND_CHECK_MS, PARTIAL_COMMAND_GROWTH_BYTES_MIN } from "../../base/index.ts";
import { Rates } from "./rates.ts";
import { StalledClients } from "./stalled-clients.ts";
import { type Client, SCARCITY_THRESHOLD, type SharedState } from "./state/index.ts";
import { StreamingClients } from "./streaming-clients.ts";

/** The hard limit on the unread replies of all clients together. Above it, those with the most are disconnected. */
export const UNREAD_REPLIES_BYTES_MAX: number = 1024 * MIB;
/**
 * `MemoryBudget.outputBytes` is the soft limit. Above it, only clients that have read nothing for this long are
 * disconnected. A burst of large replies to clients that do read therefore closes no connection.
 */
export const UNREAD_REPLIES_STALL_MS = 2_000;
/**
 * The interval at which unread replies are added up, which takes a millisecond for 10,000 connections. The limit can be
 * exceeded between two checks.
 */
export const UNREAD_REPLIES_CHECK_MS = 250;
/** The interval of the search for idle and slow connections. For 10,000 connections it takes under a millisecond. */
export const CLIENTS_CHECK_MS = 1_000;
/** When resources are scarce, a client that has not authenticated within this time is disconnected. */
export const UNAUTHENTICATED_MS_MAX = 10_000;
/** A queued transaction of at most this size is never discarded to free memory. 10,000 of them take 80 MiB. */
const TRANSACTION_EXEMPT_BYTES: number = 8 * KIB;

/** A client's counters at the previous check. */
interface Progress {
  readonly commands: number;
  readonly inputBytes: number;
}

/** The state of a client with unread replies, and the time since which it has not changed. */
interface Unread {
  readonly bytes: number;
  readonly commands: number;
  readonly sinceMs: number;
}

/**
 * Periodically disconnects clients that hold resources needed by others:
 * - the clients with the most unread replies, when the total is too large (like Redis' `maxmemory-clients`);
 * - clients that are idle for longer than the `timeout` setting;
 * - when connections or memory for partial commands are scarce, clients that have stalled in the middle of a command
 *   and clients that have not authenticated. If memory is scarce, the largest queued transactions are also discarded.
 *
 * Slow clients are left alone while resources are plentiful.
 */
export class ClientReaper {
  /** The numbers of clients disconnected since the start of the process, by reason. */
  closedIdle = 0;
  closedSlow = 0;
  closedUnread = 0;
  /** The total size of unread replies at the last check. */
  unreadBytes = 0;
  readonly rates: Rates;
  readonly stalled: StalledClients;
  readonly #streaming: StreamingClients;
  readonly #shared: SharedState;
  readonly #partialCommands: Map<Client, Progress> = new Map();
  /** The clients with unread replies. It is empty while their total is within the budget. */
  #unread: Map<Client, Unread> = new Map();
  #unreadCheckedMs = 0;
  #checkedMs = 0;
  #slowCheckedMs = 0;

  constructor(shared: SharedState) {
    this.#shared = shared;
    this.rates = new Rates(shared);
    this.stalled = new StalledClients(shared);
    this.#streaming = new StreamingClients(shared, () => {
      this.closedUnread += 1;
    });
  }

  tick(nowMs: number): void {
    if (nowMs - this.#unreadCheckedMs >= UNREAD_REPLIES_CHECK_MS) {
      this.#unreadCheckedMs = nowMs;
      this.#closeUnread(nowMs);
      this.#streaming.check(nowMs);
    }
    if (nowMs - this.#checkedMs < CLIENTS_CHECK_MS) return;
    this.rates.measure(nowMs - this.#checkedMs);
    this.#checkedMs = nowMs;
    if (this.#shared.settings.timeoutSeconds > 0) this.#closeIdle(nowMs);
    if (this.isUnderPressure) this.#closeUnauthenticated();
    if (this.#isInputScarce) this.#evictTransactions();
    if (nowMs - this.#slowCheckedMs < PARTIAL_COMMAND_CHECK_MS) return;
    this.#slowCheckedMs = nowMs;
    this.#closeSlow();
  }

  #closeUnread(nowMs: number): void {
    const { outputBytes } = this.#shared.budget;
    const { unread } = this.#shared.pubsub;
    // A buffer that several subscribers share counts once.
    this.unreadBytes = unread.retainedBytes;
    for (const client of this.#shared.all) this.unreadBytes += client.unsentBytes - client.retainedBytes;
    if (this.unreadBytes <= outputBytes) return this.#unread.clear();
    this.#trackUnread(nowMs);
    const all = [...this.#unread].sort(([, left], [, right]) => right.bytes - left.bytes);
    for (const [client, { bytes, sinceMs }] of all) {
      if (this.unreadBytes <= outputBytes) return;
      if (this.unreadBytes <= UNREAD_REPLIES_BYTES_MAX && nowMs - sinceMs < UNREAD_REPLIES_STALL_MS) continue;
      this.unreadBytes -= bytes - client.retainedBytes + unread.retainedBytes;
      this.closedUnread += 1;
      const { publicId, name, socket } = client;
      const fields = { client: publicId, name, remote: socket.remoteAddress, unreadBytes: bytes };
      // All clients share one rate-limit key, so a thousand disconnects produce one log line with a count.
      const message =
        "a client that does not read its replies was closed: the unread replies of all clients exceeded their share of the memory budget (memoryMib), and this client had the most";
      this.#shared.node.warnRateLimited("unread replies", message, { ...fields, closedSinceStart: this.closedUnread });
      client.kill();
      this.unreadBytes += unread.retainedBytes;
    }
  }

  #trackUnread(nowMs: number): void {
    const before = this.#unread;
    this.#unread = new Map();
    for (const client of this.#shared.all) {
      const { unsentBytes: bytes, commands } = client;
      if (bytes === 0) continue;
      const previous = before.get(client);
      const isUnchanged = previous?.bytes === bytes && previous.commands === commands;
      this.#unread.set(client, isUnchanged ? previous : { bytes, commands, sinceMs: nowMs });
    }
  }

  /** A client that waits for a reply, has subscriptions or uses MONITOR is not idle. */
  #closeIdle(nowMs: number): void {
    const oldestMs = nowMs - this.#shared.settings.timeoutSeconds * 1000;
    for (const client of this.#shared.all) {
      if (client.activeMs > oldestMs || client.hasPendingCommands || client.isListening) continue;
      if (this.#shared.inputTurns.isWaiting(client)) continue;
      this.closedIdle += 1;
      client.kill();
    }
  }

  /** Without this, clients that have no password could use up all connections. */
  #closeUnauthenticated(): void {
    const oldestMs = this.#shared.serverInfo.wallMs() - UNAUTHENTICATED_MS_MAX;
    for (const client of this.#shared.all) {
      if (client.user !== undefined || client.openedMs > oldestMs) continue;
      this.closedIdle += 1;
      client.kill();
    }
  }

  /**
   * A client can keep a transaction or watched keys indefinitely, which would leave no input budget for other clients.
   */
  #evictTransactions(): void {
    const all = Array.from(this.#shared.all, (client) => ({
      client,
      bytes: client.usage.transactionBytes,
    }));
    all.sort((left, right) => right.bytes - left.bytes);
    for (const { client, bytes } of all) {
      if (bytes <= TRANSACTION_EXEMPT_BYTES || !this.#isInputScarce) return;
      client.transaction?.evict();
    }
  }

  /** A client is slow if, for a whole interval, it completed no command and sent very little of its partial command. */
  #closeSlow(): void {
    const before = new Map(this.#partialCommands);
    this.#partialCommands.clear();
    if (!this.isUnderPressure) return;
    for (const client of this.#shared.all) {
      if (client.hasPendingCommands || !client.hasPartialInput || this.#shared.inputTurns.isWaiting(client)) continue;
      const { commands, inputBytes } = client;
      const previous = before.get(client);
      if (previous?.commands === commands && inputBytes - previous.inputBytes < PARTIAL_COMMAND_GROWTH_BYTES_MIN) {
        this.closedSlow += 1;
        client.kill();
      } else {
        this.#partialCommands.set(client, { commands, inputBytes });
      }
    }
  }

  /** Whether connections, or the memory for partial commands, are nearly used up. */
  get isUnderPressure(): boolean {
    return this.#shared.areConnectionsScarce || this.#isInputScarce;
  }

  get #isInputScarce(): boolean {
    return this.#shared.input.reservedBytes >= this.#shared.input.bytesMax * SCARCITY_THRESHOLD;
  }
}
