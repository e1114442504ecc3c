import { COORDINATED_MS_MAX, concatBytes } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import { describe, type Operation } from "../checkers/index.ts";
import type { SimHost } from "../node/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { ClientConnection } from "./connection.ts";
import { chooseDependent, chooseOperation, type Mixture, type PlannedOperation } from "./planned-operation.ts";
import type { Recorder } from "./recorder.ts";
import { Transmission } from "./transmission.ts";

export interface ClientBehaviour {
  /** Whether the client uses the cluster port and follows MOVED, instead of using the forwarding port. */
  readonly redirect: boolean;
  /** The maximum number of commands in a pipeline. */
  readonly pipelineMax: number;
  readonly thinkMs: readonly [number, number];
  readonly mixture: Mixture;
}

/** A running node must reply within this time, which is the nodes' longest timeout plus a margin. */
const REPLY_MS_MAX = COORDINATED_MS_MAX + 10_000;
const WATCH_MS = 1_000;
const RECONNECT_MS = [5, 200] as const;
/** The probability of switching to a random node before a pipeline. */
const MOVE_PROBABILITY = 0.02;

/** A client that repeatedly sends a short pipeline, waits for all replies, and pauses. Its history is recorded. */
export class Client {
  readonly name: string;
  readonly #world: World;
  readonly #random: Random;
  readonly #recorder: Recorder;
  readonly #hosts: readonly SimHost[];
  readonly #habits: ClientBehaviour;
  #host: SimHost;
  #connection: ClientConnection | undefined;
  #stopped = false;
  /** The operations in flight, in the order of their replies. */
  #open: Transmission[] = [];
  /** The operations to resend after a MOVED. */
  #again: PlannedOperation[] = [];
  /** The next transaction, which depends on values that were read after WATCH on this connection. */
  #dependent: { readonly planned: PlannedOperation; readonly connection: ClientConnection } | undefined;

  constructor(name: string, world: World, hosts: readonly SimHost[], recorder: Recorder, habits: ClientBehaviour) {
    this.name = name;
    this.#world = world;
    this.#random = world.random.stream(`client ${name}`);
    this.#hosts = hosts;
    this.#recorder = recorder;
    this.#habits = habits;
    this.#host = this.#random.pick(hosts);
  }

  start(): void {
    this.#later(this.#habits.thinkMs);
  }

  stop(): void {
    this.#stopped = true;
  }

  #later(delayMs: readonly [number, number]): void {
    this.#world.after(this.#random.between(...delayMs), () => this.#send());
  }

  #send(): void {
    if (this.#stopped) return;
    if (this.#random.chance(MOVE_PROBABILITY)) this.#moveTo(this.#random.pick(this.#hosts));
    const connection = this.#connect();
    if (connection === undefined) {
      this.#moveTo(this.#random.pick(this.#hosts));
      return this.#later(RECONNECT_MS);
    }
    const sent: Operation[] = [];
    const open = this.#choose(connection).map((planned) => {
      const operation = this.#recorder.begin(this.name, planned.key, planned, behind(sent, planned));
      sent.push(operation);
      return new Transmission(operation, planned.watch === true);
    });
    this.#open = open;
    connection.send(concatBytes(open.map(({ bytes }) => bytes)));
    this.#watch(connection, open, 0);
  }

  #connect(): ClientConnection | undefined {
    if (this.#connection?.broken === false) return this.#connection;
    const handler = { onReply: (reply: Reply) => this.#onReply(reply), onBroken: () => this.#onBroken() };
    const connection = this.#habits.redirect
      ? ClientConnection.open(this.#world, this.#random, this.#host, true, handler)
      : ClientConnection.openForApplication(this.#world, this.#random, this.#host, handler);
    if (connection !== undefined) this.#connection = connection;
    return connection;
  }

  #moveTo(host: SimHost): void {
    if (host === this.#host) return;
    this.#host = host;
    this.#connection?.close();
    this.#connection = undefined;
  }

  #choose(connection: ClientConnection): readonly PlannedOperation[] {
    const dependent = this.#dependent;
    this.#dependent = undefined;
    if (dependent?.connection === connection) return [dependent.planned];
    const again = this.#again;
    this.#again = [];
    const chosen =
      again.length > 0
        ? again
        : Array.from({ length: 1 + this.#random.below(this.#habits.pipelineMax) }, () =>
            chooseOperation(this.#random, this.#habits.mixture),
          );
    // Send a WATCH alone, because it would affect any other EXEC in the pipeline.
    const watching = chosen.find(({ watch }) => watch === true);
    return watching === undefined ? chosen : [watching];
  }

  #onReply(reply: Reply): void {
    const sent = this.#open[0];
    if (sent === undefined) throw new Violation("a request gets at most one reply", `${this.name} got an extra reply`);
    const outcome = sent.take(reply);
    if (outcome === undefined) return;
    this.#open.shift();
    const { operation } = sent;
    this.#world.trace.mix(operation.id);
    this.#recorder.end(operation, outcome);
    const error = sent.errorIn(reply);
    if (error !== undefined) this.#world.coverage.count(`reply: ${error.kind}`);
    if (error?.kind === "MOVED") this.#moved(sent, error.text);
    if (sent.watches) this.#watched(sent);
    if (this.#open.length > 0) return;
    this.#later(this.#habits.thinkMs);
  }

  #watched(sent: Transmission): void {
    const watched = sent.watched();
    const connection = this.#connection;
    if (watched !== undefined && connection !== undefined) {
      this.#dependent = { planned: chooseDependent(this.#random, sent.operation.key, watched), connection };
      return;
    }
    // It is unknown which keys are watched now, so start over with a new connection.
    connection?.close();
    this.#connection = undefined;
  }

  #moved({ operation, watches }: Transmission, text: string): void {
    const hostName = text.split(" ")[1]?.split(":")[0] ?? "";
    // If no node has that address any more, use a node that had it before.
    const there = this.#hosts.filter((host) => host.wasAt(hostName));
    const target = there.find(({ info }) => info.addresses.host === hostName) ?? there[0];
    if (target === undefined) throw new Violation("replies match their commands", `MOVED ${text}`);
    // A transaction with watched keys cannot be retried on another connection.
    if (operation.kind !== "exec" || operation.watched.length === 0) this.#again.push({ ...operation, watch: watches });
    // Switch only if no other replies are outstanding on this connection.
    if (this.#open.length === 0) this.#moveTo(target);
  }

  #onBroken(): void {
    for (const { operation } of this.#open) this.#recorder.end(operation, "unknown");
    const waited = this.#open.length > 0;
    this.#open = [];
    this.#moveTo(this.#random.pick(this.#hosts));
    if (waited) this.#later(RECONNECT_MS);
  }

  /** Fails the run if a request stays unanswered for too long. Time during which the node is paused does not count. */
  #watch(connection: ClientConnection, sent: readonly Transmission[], waitedMs: number): void {
    if (this.#open !== sent || this.#open.length === 0 || connection.broken) return;
    if (waitedMs > REPLY_MS_MAX) {
      const what = describe((this.#open[0] as Transmission).operation);
      throw new Violation("every request gets a reply", `${what} at ${this.#host.name} after ${waitedMs} ms`);
    }
    const counted = connection.process.paused ? 0 : WATCH_MS;
    this.#world.after(WATCH_MS, () => this.#watch(connection, sent, waitedMs + counted));
  }
}

/** Returns the preceding operation of the pipeline in the same history, if any, which must take effect first. */
function behind(sent: readonly Operation[], { key }: PlannedOperation): Operation[] {
  return sent.filter((operation) => operation.key === key).slice(-1);
}
