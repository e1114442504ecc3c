import { concatBytes } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import type { SimHost } from "../node/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { ClientConnection } from "./connection.ts";

/** The probability of switching to a random node before a pipeline. */
const MOVE_PROBABILITY = 0.2;
/** The client closes the connection if replies are still missing after this time. */
const PATIENCE_MS = [200, 12_000] as const;
/** The delay between two pipelines. */
const GATHER_MS = [20, 400] as const;
/**
 * The share of pipelines whose connection breaks when a reply arrives, so that most of their commands have taken
 * effect.
 */
const BREAK_PROBABILITY = 0.35;
/** In half of those cases the client stays away so long that the shard may flush and restart before the retry. */
const AWAY_MS = [500, 3_000] as const;

interface Asked {
  readonly bytes: Uint8Array;
  readonly lost: () => void;
  readonly take: (reply: Reply) => boolean;
}

/**
 * The connection of a retrying client to a random node. It sends the next commands when all previous ones are answered
 * or lost.
 */
export class RetryConnection {
  readonly #name: string;
  readonly #world: World;
  readonly #random: Random;
  readonly #hosts: readonly SimHost[];
  readonly #pipelines: boolean;
  #losesReplies: boolean;
  #connection: ClientConnection | undefined;
  #queued: Asked[] = [];
  /** The commands in flight, in the order of their replies. */
  #inFlight: Asked[] = [];
  /** Whether commands are in flight or the next send is scheduled. */
  #busy = false;
  /** The connection breaks when a reply arrives while this many commands are in flight. 0 disables this. */
  #breaksAt = 0;

  /** With `pipelines`, commands are collected and sent together, and replies are lost on purpose. */
  constructor(name: string, world: World, random: Random, hosts: readonly SimHost[], pipelines: boolean) {
    this.#name = name;
    this.#world = world;
    this.#random = random;
    this.#hosts = hosts;
    this.#pipelines = pipelines;
    this.#losesReplies = pipelines;
  }

  /**
   * Queues a command. `lost` is called if the node is down or does not reply. `take` receives each reply and returns
   * whether it was the command's last.
   */
  ask(bytes: Uint8Array, lost: () => void, take: (reply: Reply) => boolean): void {
    this.#queued.push({ bytes, lost, take });
    if (!this.#busy) this.#sendNext(GATHER_MS);
  }

  stopLosingReplies(): void {
    this.#losesReplies = false;
  }

  #sendNext(delayMs: readonly [number, number]): void {
    this.#busy = true;
    if (this.#pipelines) this.#world.after(this.#random.between(...delayMs), () => this.#send());
    else this.#send();
  }

  #send(): void {
    const sent = this.#queued;
    this.#busy = sent.length > 0;
    if (sent.length === 0) return;
    this.#queued = [];
    this.#inFlight = sent;
    const connection = this.#connect();
    if (connection === undefined) return this.#giveUp(GATHER_MS);
    const breaks = this.#losesReplies && this.#random.chance(BREAK_PROBABILITY);
    this.#breaksAt = breaks ? 1 + this.#random.below(sent.length) : 0;
    connection.send(concatBytes(sent.map(({ bytes }) => bytes)));
    this.#world.after(this.#random.between(...PATIENCE_MS), () => {
      if (this.#inFlight === sent) this.#giveUp(GATHER_MS);
    });
  }

  #onReply(reply: Reply): void {
    const [asked] = this.#inFlight;
    if (asked === undefined)
      throw new Violation("a request gets at most one reply", `${this.#name} got an extra reply`);
    if (this.#inFlight.length === this.#breaksAt) return this.#giveUp(this.#random.chance(0.5) ? AWAY_MS : GATHER_MS);
    if (!asked.take(reply)) return;
    this.#inFlight.shift();
    if (this.#inFlight.length > 0) return;
    this.#inFlight = [];
    this.#sendNext(GATHER_MS);
  }

  #giveUp(delayMs: readonly [number, number]): void {
    if (this.#connection?.broken === false) this.#connection.close();
    this.#connection = undefined;
    const lost = this.#inFlight;
    if (lost.length === 0) return;
    this.#inFlight = [];
    for (const asked of lost) asked.lost();
    this.#sendNext(delayMs);
  }

  #connect(): ClientConnection | undefined {
    if (this.#connection?.broken === false && !this.#random.chance(MOVE_PROBABILITY)) return this.#connection;
    this.#connection?.close();
    const redirect = this.#random.chance(0.3);
    const host = this.#random.pick(this.#hosts);
    const connection = ClientConnection.open(this.#world, this.#random, host, redirect, {
      // Several replies may arrive together, and the first may already have closed the connection.
      onReply: (reply) => {
        if (this.#connection === connection) this.#onReply(reply);
      },
      onBroken: () => this.#giveUp(GATHER_MS),
    });
    this.#connection = connection;
    return connection;
  }
}
