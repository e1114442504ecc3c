import { concatBytes } from "sherd/core/base";
import { type Argv, showReply } from "../checkers/model/index.ts";
import type { SimHost } from "../node/index.ts";
import {
  type Exchange,
  type Program,
  type Received,
  type TransactionClient,
  TransactionWorkloads,
} from "../transactions/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { ClientConnection } from "./connection.ts";
import type { Recorder } from "./recorder.ts";
import { encode, OVER_LIMITS, seenOf } from "./requester.ts";

const MOVE_PROBABILITY = 0.1;
/** The time between two pipelines of one piece of work, and before another attempt to connect. */
const PAUSE_MS = [0, 20] as const;
const CONNECT_AGAIN_MS = 200;
/**
 * After the faults, a client must get its next reply within this time, and the final reads must end within twice this.
 */
const LIVENESS_MS = 30_000;

export interface TransactionOptions {
  readonly hosts: readonly SimHost[];
  readonly recorder: Recorder;
  /** The run has tiny limits for commands. */
  readonly isLimited: boolean;
  readonly isCalm: boolean;
}

/** Runs the workloads of `transactions/` on simulated connections, from the moment at which there is a coordinator. */
export class TransactionClients {
  /** The pieces of work that the clients have ended. */
  completed = 0;
  readonly #world: World;
  readonly #options: TransactionOptions;
  readonly #workloads: TransactionWorkloads;
  readonly #runners: readonly Runner[];
  readonly #thinkMs: number;
  #hosts: readonly SimHost[];
  #isStopped = false;

  constructor(world: World, options: TransactionOptions) {
    const random = world.random.stream("transactions");
    this.#world = world;
    this.#options = options;
    this.#hosts = options.hosts;
    this.#thinkMs = random.pick([10, 40, 150]);
    this.#workloads = new TransactionWorkloads(random, {
      moment: () => world.moment(),
      count: (what) => world.coverage.count(what),
      isCalm: options.isCalm,
      ...(options.isLimited && { overLimits: OVER_LIMITS }),
    });
    this.#runners = this.#workloads.clients.map((client) => this.#runnerOf(client));
  }

  #runnerOf(client: TransactionClient): Runner {
    return new Runner(this.#world, client, () => this.#hosts);
  }

  start(): void {
    for (const runner of this.#runners) this.#repeat(runner);
  }

  #repeat(runner: Runner): void {
    this.#world.after(runner.random.between(0, this.#thinkMs), () => {
      if (this.#isStopped) return;
      runner.run(() => {
        this.completed += 1;
        // Checking now and then ends a failing run near its violation.
        if (Number.isInteger(Math.sqrt(this.completed / 8))) this.check();
        this.#options.recorder.addUnjudged(1);
        this.#repeat(runner);
      });
    });
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Lets the clients end their work, and verifies the final state. Call it once the cluster has recovered. */
  finish(intactHosts: readonly SimHost[]): void {
    this.#hosts = intactHosts;
    this.#await(this.#runners);
    const final = this.#workloads.finalClients.map((client) => this.#runnerOf(client));
    for (const runner of final) runner.run(() => runner.disconnect());
    this.#await(final);
  }

  #await(runners: readonly Runner[]): void {
    const world = this.#world;
    world.run(world.nowMs + 2 * LIVENESS_MS, () => runners.every(({ isBusy }) => !isBusy));
    const stuck = runners.find(({ isBusy }) => isBusy);
    if (stuck !== undefined) throw new Violation("the cluster recovers after the faults", stuck.situation);
  }

  check(): void {
    this.#workloads.check();
  }
}

/** Runs one client's programs, each pipeline on a connection to one of the given hosts. */
class Runner {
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
    this.#connect(() => this.#resume(this.#client.next(), undefined, done));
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
    if (pauseMs === 0) send();
    else this.#world.after(pauseMs, step.value.continues === true ? send : () => this.#connect(send));
  }

  /** Keeps the connection, or opens one to another node. */
  #connect(connected: () => void): void {
    const hosts = this.#hosts();
    if (this.random.chance(MOVE_PROBABILITY) || !hosts.includes(this.#host as SimHost)) this.disconnect();
    if (this.#connection !== undefined) return connected();
    const again = (): void => this.#world.after(CONNECT_AGAIN_MS, () => this.#connect(connected));
    this.#host = this.random.pick(hosts);
    const connection = ClientConnection.open(this.#world, this.random, this.#host, false, {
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

  #send({ commands, patienceMs }: Exchange, done: (received: readonly Received[]) => void): void {
    const inFlight = { count: commands.length, done };
    this.#inFlight = inFlight;
    this.#commands = commands;
    this.#received = [];
    this.#connection?.send(concatBytes(commands.map(encode)));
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
