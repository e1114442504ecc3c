import { INPUT_BYTES_MAX, UNFINISHED_BYTES_MIN, UNFINISHED_CHECK_MS } from "../base/index.ts";
import { Rates } from "./rates.ts";
import { StalledClients } from "./stalled-clients.ts";
import type { Client, Shared } from "./state/index.ts";

const KIB = 1024;
const MIB = 1024 * 1024;
/** Replies of all connections together that their clients have not read; beyond it the one with the most is closed. */
export const UNREAD_REPLIES_BYTES_MAX: number = 1024 * MIB;
/**
 * How often unread replies are added up: 10,000 connections take a millisecond. What arrives between two looks is beyond the
 * limit.
 */
export const UNREAD_REPLIES_CHECK_MS = 250;
/** How often connections are looked at for idle and slow ones: 10,000 in a fraction of a millisecond. */
export const CLIENTS_CHECK_MS = 1_000;
/** Connections, or the memory for unfinished commands (INPUT_BYTES_MAX), run short when this part of them is taken. */
export const CLIENTS_SHORT_PART = 0.9;
/** When connections run short, a client that came so long ago and has not said who it is makes room. */
export const STRANGER_MS_MAX = 10_000;
/** What waits for EXEC with no more than this is not given up for its memory: 10,000 of them hold 80 MiB. */
const TRANSACTION_SPARED_BYTES: number = 8 * KIB;

/** How far a client was when it was last looked at. */
interface Progress {
  readonly commands: number;
  readonly inputBytes: number;
}

/**
 * Closes clients that take room from others, at ticks:
 * - those with the most unread replies, when those of all clients are too much together (Redis' `maxmemory-clients`);
 * - those that are idle for longer than CONFIG's `timeout`;
 * - when connections or memory for unfinished commands run short: those that hardly send any more of a command that they have
 *   begun, and those that have not said who they are. Then the largest transactions that wait for EXEC are given up, too.
 *
 * While there is plenty, slow clients are nobody's business.
 */
export class Upkeep {
  /** Clients that were closed since the start of the process, by the reason. */
  closedIdle = 0;
  closedSlow = 0;
  closedUnread = 0;
  /** Replies that clients have not read, when they were last added up. */
  unreadBytes = 0;
  readonly rates: Rates;
  readonly stalled: StalledClients;
  readonly #shared: Shared;
  readonly #unfinished: Map<Client, Progress> = new Map();
  #addedUpMs = 0;
  #checkedMs = 0;
  #lookedMs = 0;

  constructor(shared: Shared) {
    this.#shared = shared;
    this.rates = new Rates(shared);
    this.stalled = new StalledClients(shared);
  }

  tick(nowMs: number): void {
    if (nowMs - this.#addedUpMs >= UNREAD_REPLIES_CHECK_MS) {
      this.#addedUpMs = nowMs;
      this.#closeUnread();
    }
    if (nowMs - this.#checkedMs < CLIENTS_CHECK_MS) return;
    this.rates.measure(nowMs - this.#checkedMs);
    this.#checkedMs = nowMs;
    if (this.#shared.settings.timeoutSeconds > 0) this.#closeIdle(nowMs);
    if (this.isShort) this.#closeStrangers();
    if (this.#inputIsShort) this.#giveUpTransactions();
    if (nowMs - this.#lookedMs < UNFINISHED_CHECK_MS) return;
    this.#lookedMs = nowMs;
    this.#closeSlow();
  }

  #closeUnread(): void {
    this.unreadBytes = 0;
    for (const client of this.#shared.all) this.unreadBytes += client.unsentBytes;
    if (this.unreadBytes <= UNREAD_REPLIES_BYTES_MAX) return;
    const all = Array.from(this.#shared.all, (client) => ({ client, bytes: client.unsentBytes }));
    all.sort((left, right) => right.bytes - left.bytes);
    for (const { client, bytes } of all) {
      if (this.unreadBytes <= UNREAD_REPLIES_BYTES_MAX) return;
      this.unreadBytes -= bytes;
      this.closedUnread += 1;
      const { id, name, socket } = client;
      const fields = { client: id, name, remote: socket.remoteAddress, unreadBytes: bytes };
      // All clients have one key: a thousand of them are one complaint, with a count.
      const why =
        "a client that does not read its replies was closed: all together have too much unread, and it the most";
      this.#shared.node.complain("unread replies", why, { ...fields, closedSinceStart: this.closedUnread });
      client.kill();
    }
  }

  /** Who waits for an answer, or only listens, is not idle. */
  #closeIdle(nowMs: number): void {
    const oldestMs = nowMs - this.#shared.settings.timeoutSeconds * 1000;
    for (const client of this.#shared.all) {
      if (client.activeMs > oldestMs || client.busy || client.listens) continue;
      this.closedIdle += 1;
      client.kill();
    }
  }

  /** Or whoever has no password could take all connections from those who have one. */
  #closeStrangers(): void {
    const oldestMs = this.#shared.facts.wallMs() - STRANGER_MS_MAX;
    for (const client of this.#shared.all) {
      if (client.user !== undefined || client.openedMs > oldestMs) continue;
      this.closedIdle += 1;
      client.kill();
    }
  }

  /** What is queued behind MULTI, or watched, waits for as long as its client likes, and nobody else could send much. */
  #giveUpTransactions(): void {
    const all = Array.from(this.#shared.all, (client) => ({
      client,
      bytes: client.load.transactionBytes,
    }));
    all.sort((left, right) => right.bytes - left.bytes);
    for (const { client, bytes } of all) {
      if (bytes <= TRANSACTION_SPARED_BYTES || !this.#inputIsShort) return;
      client.transaction?.giveUp();
    }
  }

  /** Slow: in a whole interval it completed no command, and sent hardly anything of the one that it has begun. */
  #closeSlow(): void {
    const before = new Map(this.#unfinished);
    this.#unfinished.clear();
    if (!this.isShort) return;
    for (const client of this.#shared.all) {
      if (client.busy || !client.unfinished) continue;
      const { commands, inputBytes } = client;
      const then = before.get(client);
      if (then?.commands === commands && inputBytes - then.inputBytes < UNFINISHED_BYTES_MIN) {
        this.closedSlow += 1;
        client.kill();
      } else {
        this.#unfinished.set(client, { commands, inputBytes });
      }
    }
  }

  /** Connections, or memory for unfinished commands, may not suffice for those who would use them. */
  get isShort(): boolean {
    const { size, settings } = this.#shared;
    return size >= settings.clientsMax * CLIENTS_SHORT_PART || this.#inputIsShort;
  }

  get #inputIsShort(): boolean {
    return this.#shared.input.takenBytes >= INPUT_BYTES_MAX * CLIENTS_SHORT_PART;
  }
}
