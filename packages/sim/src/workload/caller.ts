import { encodeCommand } from "@sherd/client/protocol";
import { concatBytes, latin1Bytes } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import type { SimHost } from "../node/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { ClientConnection } from "./connection.ts";
import type { Recorder } from "./recorder.ts";

const RETRY_MS = [20, 400] as const;
const MOVE_PROBABILITY = 0.03;

/**
 * A client of the forwarding port that repeatedly sends a short pipeline, waits for all replies, and pauses. It
 * switches to another node occasionally, and whenever its connection breaks.
 */
export abstract class Caller {
  readonly name: string;
  protected readonly random: Random;
  /** See `ConnectionHandler`. */
  protected readonly isDirect: boolean = false;
  protected readonly provokes: string | undefined;
  readonly #thinkMs: readonly [number, number];
  readonly #world: World;
  readonly #hosts: readonly SimHost[];
  readonly #recorder: Recorder;
  #connection: ClientConnection | undefined;
  /** The number of outstanding replies. */
  #open = 0;
  #stopped = false;

  /** `kind` and `name` together name the client's random stream. */
  constructor(
    kind: string,
    name: string,
    thinkMs: readonly [number, number],
    world: World,
    hosts: readonly SimHost[],
    recorder: Recorder,
  ) {
    this.name = name;
    this.random = world.random.stream(`${kind} ${name}`);
    this.#thinkMs = thinkMs;
    this.#world = world;
    this.#hosts = hosts;
    this.#recorder = recorder;
  }

  protected abstract choose(): readonly (readonly [string, ...string[]])[];
  /** Throws a `Violation` if the reply is invalid. */
  protected abstract checkReply(reply: Reply, isLast: boolean): void;

  start(): void {
    this.#later(this.#thinkMs);
  }

  stop(): void {
    this.#stopped = true;
  }

  #later(delayMs: readonly [number, number]): void {
    this.#world.after(this.random.between(...delayMs), () => this.#sendNext());
  }

  #sendNext(): void {
    if (this.#stopped) return;
    if (this.random.chance(MOVE_PROBABILITY)) {
      this.#connection?.close();
      this.#connection = undefined;
    }
    this.#connection ??= ClientConnection.openForApplication(this.#world, this.random, this.random.pick(this.#hosts), {
      isDirect: this.isDirect,
      provokes: this.provokes,
      onReply: (reply) => this.#onReply(reply),
      onBroken: () => this.#onBroken(),
    });
    if (this.#connection === undefined) return this.#later(RETRY_MS);
    const commands = this.choose();
    this.#open = commands.length;
    this.#recorder.countUnrecorded(commands.length);
    this.#connection.send(
      concatBytes(commands.map(([name, ...args]) => encodeCommand([name, ...args.map(latin1Bytes)]))),
    );
  }

  #onReply(reply: Reply): void {
    if (this.#open === 0) throw new Violation("a request gets at most one reply", `${this.name} got an extra reply`);
    this.checkReply(reply, this.#open === 1);
    this.#open -= 1;
    if (this.#open === 0) this.#later(this.#thinkMs);
  }

  #onBroken(): void {
    this.#connection = undefined;
    if (this.#open > 0) this.#later(RETRY_MS);
    this.#open = 0;
  }
}
