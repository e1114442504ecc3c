import { concatBytes } from "sherd/core/base";
import { type Argv, showReply } from "../checkers/model/index.ts";
import type { SimHost } from "../node/index.ts";
import type { Exchange, Program, Received, TransactionClient } from "../transactions/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { ClientConnection } from "./connection.ts";
import { encode, seenOf } from "./requester.ts";

const MOVE_PROBABILITY = 0.1;
/** The time between two pipelines of one piece of work, and before another attempt to connect. */
const PAUSE_MS = [0, 20] as const;
const CONNECT_AGAIN_MS = 200;
/**
 * After the faults, a client must get its next reply within this time, and the final reads must end within twice this.
 */
const LIVENESS_MS = 30_000;
/** The interval at which a pipeline's condition is checked. */
const POLL_MS = 2;

/** Runs the cluster until the clients have ended their work. Call it once the cluster has recovered. */
export function awaitRunners(world: World, runners: readonly ProgramRunner[]): void {
  world.runFor(2 * LIVENESS_MS, () => runners.every(({ isBusy }) => !isBusy));
  const stuck = runners.find(({ isBusy }) => isBusy);
  if (stuck !== undefined) throw new Violation("the cluster recovers after the faults", stuck.situation);
}

/** Runs one client's programs, each pipeline on a connection to one of the given hosts. */
export class ProgramRunner {
  readonly random: Random;
  isBusy = false;
  readonly #world: World;
  readonly #client: TransactionClient;
  readonly #hosts: () => readonly SimHost[];
  #connection: ClientConnection | undefined;
  #host: SimHost | undefined;
  #inFlight: { readonly count: number; readonly done: (received: readonly Received[]) => void } | undefined;
  #received: Received[] = [];
  #commands: readonly Argv[] = [];

  constructor(world: World, client: TransactionClient, hosts: () => readonly SimHost[]) {
    this.random = world.random.stream(`connections of ${client.name}`);
    this.#world = world;
    this.#client = client;
    this.#hosts = hosts;
  }

  get situation(): string {
    const [names, replies] = [this.#commands.map(([name]) => name), this.#received.map(({ reply }) => reply)];
    return `${this.#client.name} has not finished. It sent ${names.join(" ")} to ${this.#host?.name}, and got ${showReply(replies)}`;
  }

  /** Runs the client's next piece of work, once it has a connection. */
  run(done: () => void): void {
    this.isBusy = true;
    this.#connect(() => this.#resume(this.#client.next(this.#connection?.proxyOrder), undefined, done));
  }

  #resume(program: Program, received: readonly Received[] | undefined, done: () => void, pauseMs = 0): void {
    const step = program.next(received);
    if (step.done === true) {
      this.isBusy = false;
      return done();
    }
    const resume = (replies?: readonly Received[]): void =>
      this.#resume(program, replies, done, this.random.between(...PAUSE_MS));
    const send = (): void => (this.#connection === undefined ? resume() : this.#send(step.value, resume));
    const { when, continues } = step.value;
    if (pauseMs === 0 && when === undefined) return send();
    const proceed = (): void => {
      if (when?.() === false) this.#world.after(POLL_MS, proceed);
      else if (continues === true) send();
      else this.#connect(send);
    };
    this.#world.after(pauseMs, proceed);
  }

  /** Keeps the connection, or opens one to another node. */
  #connect(connected: () => void): void {
    const hosts = this.#hosts();
    if (this.random.chance(MOVE_PROBABILITY) || !hosts.includes(this.#host as SimHost)) this.disconnect();
    if (this.#connection !== undefined) return connected();
    const again = (): void => this.#world.after(CONNECT_AGAIN_MS, () => this.#connect(connected));
    this.#host = this.random.pick(hosts);
    const connection = ClientConnection.openForApplication(this.#world, this.random, this.#host, {
      isDirect: this.#client.isDirect,
      onReply: (reply) =>
        this.#connection === connection && this.#onReply({ reply: seenOf(reply), moment: this.#world.moment() }),
      onBroken: () => this.disconnect(),
    });
    this.#connection = connection;
    if (connection === undefined) return again();
    const commands = this.#client.setup;
    this.#send({ commands }, (received) => {
      if (received.filter(({ reply }) => reply === "OK").length === commands.length) return connected();
      this.disconnect();
      again();
    });
  }

  #send({ commands, patienceMs, gapMs }: Exchange, done: (received: readonly Received[]) => void): void {
    const inFlight = { count: commands.length, done };
    this.#inFlight = inFlight;
    this.#commands = commands;
    this.#received = [];
    const sendFrom = (at: number): void => {
      if (this.#inFlight !== inFlight) return;
      const end = gapMs === undefined ? commands.length : at + 1;
      this.#connection?.send(concatBytes(commands.slice(at, end).map(encode)));
      if (end < commands.length) this.#world.after(gapMs ?? 0, () => sendFrom(end));
    };
    sendFrom(0);
    if (patienceMs !== undefined) this.#world.after(patienceMs, () => this.#inFlight === inFlight && this.disconnect());
  }

  #onReply(received: Received): void {
    if (this.#inFlight === undefined) {
      throw new Violation("a request gets at most one reply", `${this.#client.name} got an extra reply`);
    }
    if (this.#received.push(received) === this.#inFlight.count) this.#complete();
  }

  disconnect(): void {
    this.#connection?.close();
    this.#connection = undefined;
    this.#complete();
  }

  #complete(): void {
    const inFlight = this.#inFlight;
    this.#inFlight = undefined;
    inFlight?.done(this.#received);
  }
}
