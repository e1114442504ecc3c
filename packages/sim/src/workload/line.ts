import { concatBytes } from "sherd/core/base";
import type { Reply } from "sherd/core/command";
import type { Machine } from "../node/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { ClientConnection } from "./connection.ts";

/** It tries another node now and then. */
const MOVE_PROBABILITY = 0.2;
/** Without all replies after so long it gives the connection up. */
const PATIENCE_MS = [200, 12_000] as const;
/** Between two pipelines. */
const GATHER_MS = [20, 400] as const;
/** The share of pipelines whose connection breaks when a reply arrives, so that most of their commands have taken effect. */
const BREAK_PROBABILITY = 0.35;
/** In half of these cases the client is away for so long that the shard may be flushed and restarted before the retry. */
const AWAY_MS = [500, 3_000] as const;

interface Asked {
  readonly bytes: Uint8Array;
  readonly lost: () => void;
  readonly take: (reply: Reply) => boolean;
}

/** The connection of a client that retries, to any node. It sends the next commands when the last ones are answered or lost. */
export class Line {
  readonly #name: string;
  readonly #world: World;
  readonly #random: Random;
  readonly #machines: readonly Machine[];
  readonly #pipelines: boolean;
  #losesReplies: boolean;
  #connection: ClientConnection | undefined;
  #queued: Asked[] = [];
  /** In the order of their replies. */
  #inFlight: Asked[] = [];
  /** Commands are in flight, or the time to send the next ones is set. */
  #busy = false;
  /** The connection breaks when a reply arrives while this many commands are in flight; 0: it does not. */
  #breaksAt = 0;

  /** `pipelines`: it gathers commands and sends them together, and it loses replies on purpose. */
  constructor(name: string, world: World, random: Random, machines: readonly Machine[], pipelines: boolean) {
    this.#name = name;
    this.#world = world;
    this.#random = random;
    this.#machines = machines;
    this.#pipelines = pipelines;
    this.#losesReplies = pipelines;
  }

  /** `lost`: there is no node, or it does not answer. `take`: says whether the reply was the command's last. */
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
    if (asked === undefined) throw new Violation("a request is answered once", `${this.#name} got one reply more`);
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
    const machine = this.#random.pick(this.#machines);
    const connection = ClientConnection.open(this.#world, this.#random, machine, redirect, {
      // Several replies may arrive together, of which the first one ends the connection.
      onReply: (reply) => {
        if (this.#connection === connection) this.#onReply(reply);
      },
      onBroken: () => this.#giveUp(GATHER_MS),
    });
    this.#connection = connection;
    return connection;
  }
}
