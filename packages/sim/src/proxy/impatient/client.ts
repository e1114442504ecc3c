import { RespError, type RespValue } from "@sherd/client/protocol";
import { concatBytes, latin1 } from "sherd/core/base";
import type { KeyWrite } from "../../checkers/index.ts";
import { type Exposure, outcomeOf } from "../../excuses/index.ts";
import { encode } from "../../workload/index.ts";
import { type Random, Violation, type World } from "../../world/index.ts";
import type { SimProxy } from "../sim-proxy.ts";
import { LocalConnection } from "./local-connection.ts";
import type { Request } from "./requests.ts";

const TIMEOUTS_MS = [
  [50, 300],
  [300, 1_200],
  [1_000, 3_000],
] as const;
/** The shares of the pipelines for which the client does not wait at all, and waits without a limit. */
const NO_WAIT_PROBABILITY = 0.1;
const NO_TIMEOUT_PROBABILITY = 0.15;
export const CLOSE_DELAY_MS_MAX = 200;
const SECOND_JOB_MS = 10;
const CLOSE_DELAYS_MS = [0, 0, 0.1, 5, CLOSE_DELAY_MS_MAX] as const;
/** These errors only follow another one, or say that the keys are in several shards. */
const RESULTS = /^(CROSSSLOT|EXECABORT) /;
const EXPOSURES: readonly Exposure[] = ["faults", "level", "size"];

/** What a client needs from the clients with which it shares its keys. */
export interface Peers {
  readonly proxy: SimProxy;
  readonly database: number;
  record(request: Request): KeyWrite;
  onAbandoned(requests: readonly Request[]): void;
}

interface Sent {
  readonly request: Request;
  readonly write: KeyWrite;
  repliesLeft: number;
}

/** A client that closes its connection after a timeout, and may then send its requests again on a new one. */
export class ImpatientClient {
  readonly #name: string;
  readonly #peers: Peers;
  readonly #world: World;
  readonly #random: Random;
  #connection: LocalConnection | undefined;
  #isSelecting = false;
  #open: Sent[] = [];

  constructor(name: string, peers: Peers) {
    this.#name = name;
    this.#peers = peers;
    this.#world = peers.proxy.world;
    this.#random = this.#world.random.stream(name);
  }

  get isIdle(): boolean {
    return this.#open.length === 0;
  }

  /** The client must be idle. */
  send(requests: readonly Request[], resends: number): void {
    const random = this.#random;
    const connection = this.#transmit(requests);
    if (random.chance(NO_WAIT_PROBABILITY)) return this.#abandon(connection, resends);
    if (random.chance(NO_TIMEOUT_PROBABILITY)) return;
    const [shortestMs, longestMs] = random.pick(TIMEOUTS_MS);
    this.#onTimeout(random.between(shortestMs, longestMs), () => this.#abandon(connection, resends));
  }

  /** Like `send`, but with a given timeout and delay of the close, and without resends. */
  sendAndClose(requests: readonly Request[], timeoutMs: number, closeDelayMs: number): void {
    const connection = this.#transmit(requests.slice(0, 1));
    // The others arrive when the first is in flight, so they cannot join its job.
    if (requests.length > 1) this.#ifWaitingAfter(SECOND_JOB_MS, () => this.#transmit(requests.slice(1)));
    this.#onTimeout(timeoutMs, () => this.#abandon(connection, 0, closeDelayMs));
  }

  #transmit(requests: readonly Request[]): LocalConnection {
    const connection = this.#connection ?? this.#connect();
    if (this.isIdle) this.#open = [];
    const open = this.#open;
    const chunks = requests.flatMap((request) => {
      const write = this.#peers.record(request);
      const commands = request.commands(write.name);
      open.push({ request, write, repliesLeft: commands.length });
      this.#trace(`sends ${write.name}, a ${request.kind} on ${request.keys.join(" ")}`);
      return commands.map(encode);
    });
    // With separate chunks, the first command is in flight while the others wait in the proxy.
    for (const chunk of this.#random.chance(0.5) ? chunks : [concatBytes(chunks)]) connection.send(chunk);
    return connection;
  }

  #onTimeout(timeoutMs: number, giveUp: () => void): void {
    this.#ifWaitingAfter(timeoutMs, () => {
      this.#world.coverage.count("impatient client: timeout");
      giveUp();
    });
  }

  #ifWaitingAfter(ms: number, act: () => void): void {
    const open = this.#open;
    this.#world.after(ms, () => {
      if (this.#open === open && !this.isIdle) act();
    });
  }

  #connect(): LocalConnection {
    const { proxy, database } = this.#peers;
    const connection = new LocalConnection(
      proxy,
      (reply) => this.#onReply(reply),
      () => this.#abandon(connection, 0),
    );
    this.#connection = connection;
    this.#isSelecting = database !== 0;
    if (this.#isSelecting) connection.send(encode(["select", `${database}`]));
    return connection;
  }

  #abandon(connection: LocalConnection, resends: number, delayMs: number = this.#random.pick(CLOSE_DELAYS_MS)): void {
    const isReset = this.#random.chance(0.3);
    const names = this.#open.map(({ write }) => write.name).join();
    this.#trace(`abandons ${names}, and its ${isReset ? "reset" : "end"} takes up to ${delayMs} ms`);
    const [first] = this.#open;
    // A blocked client is not waiting for the proxy.
    if (first !== undefined && !this.#isSelecting && !first.write.needsNotice)
      first.write.hasTimedOut = connection.hasTimedOut;
    const abandoned = connection.close(delayMs, isReset);
    for (const { write } of this.#open) write.abandoned = abandoned;
    const requests = this.#open.map(({ request }) => request);
    this.#connection = undefined;
    this.#open = [];
    if (resends > 0) this.send(requests, resends - 1);
    if (requests.length > 0) this.#peers.onAbandoned(requests);
  }

  #onReply(reply: RespValue): void {
    const values = Array.isArray(reply) ? reply : [reply];
    const error = values.find((value) => value instanceof RespError);
    if (error !== undefined && !RESULTS.test(error.message) && outcomeOf(error.message, EXPOSURES) === undefined)
      throw new Violation("only expected errors are returned", `${this.#name} got ${error.message}`);
    if (this.#isSelecting) {
      this.#isSelecting = false;
      return;
    }
    const [sent] = this.#open;
    if (sent === undefined) throw new Violation("a request gets at most one reply", `${this.#name} got an extra reply`);
    sent.repliesLeft -= 1;
    if (sent.repliesLeft > 0) return;
    this.#open.shift();
    const element = values.at(-1);
    sent.write.isAcknowledged = error === undefined;
    if (error === undefined) sent.write.answered = this.#world.moment();
    if (element instanceof Uint8Array) sent.write.popped = latin1(element);
    this.#trace(`has the reply to ${sent.write.name}: ${error?.message ?? sent.write.popped ?? "done"}`);
    if (error === undefined) this.#world.coverage.count(`impatient client: ${sent.request.kind} acknowledged`);
  }

  #trace(what: string): void {
    this.#world.trace.event(`${this.#name} ${what}`);
  }
}
