import { connect, type Socket } from "node:net";
import { RespConnection } from "@sherd/client";
import { textSlot } from "@sherd/client/protocol";
import { afterSeconds, closedLoop } from "@sherd/testkit";
import { SeededRandom } from "sherd/core/base";
import { ReplyCounter } from "./reply-counter.ts";
import type { Test } from "./tests.ts";

export const HOST = "127.0.0.1";
const KEY = "<key>";
const DIGITS = 12;
const READ_BUFFER_BYTES = 64 * 1024;
const FILLING_CONNECTIONS = 12;

interface Measured {
  readonly operations: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** The node no longer leads the key's shard. The measurement must be repeated against the new leader. */
class LeaderMoved extends Error {}

const TRIES_MAX = 10;

/** Runs `use` with a new `LoadGenerator`, and repeats it if a leader changes meanwhile. */
export async function withLoad<Result>(
  port: number,
  keys: number,
  use: (load: LoadGenerator) => Promise<Result>,
): Promise<Result> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await use(await LoadGenerator.on(port, keys));
    } catch (error) {
      if (!(error instanceof LeaderMoved) || tries === TRIES_MAX) throw error;
      process.stderr.write(`${error.message.trim()}: retrying\n`);
    }
  }
}

/** The keys whose shards one node leads. */
interface LeaderKeys {
  readonly port: number;
  /** The numbers of the keys. */
  readonly keys: number[];
}

/** Supplies the key numbers for commands. */
interface Draw {
  key(): number;
  isOver(): boolean;
}

/** Returns the first slot, last slot and leader address of each shard. */
export async function slotsOf(port: number): Promise<[number, number, [unknown, number]][]> {
  const connection = await RespConnection.open({ host: HOST, port });
  const slots = await connection.call(["CLUSTER", "SLOTS"]);
  connection.close();
  return slots as [number, number, [unknown, number]][];
}

export const textOf = (number: number): string => String(number).padStart(DIGITS, "0");
const random = new SeededRandom(1);
const below = (end: number): number => random.below(end);

/**
 * A load generator that sends each command to the leader of its key, as cluster clients do. It draws keys from all
 * slots, whereas redis-benchmark uses a single slot per node. Each connection is a closed loop. Replies are counted but
 * not parsed, to keep the generator cheap. All requested data must exist; an error or null reply ends the run.
 */
export class LoadGenerator {
  readonly #shares: readonly LeaderKeys[];

  private constructor(shares: readonly LeaderKeys[]) {
    this.#shares = shares;
  }

  /** Asks the node at `port` for the slot map, and assigns the `keys` to their leaders. */
  static async on(port: number, keys: number): Promise<LoadGenerator> {
    const slots = await slotsOf(port);
    const shares = new Map<number, LeaderKeys>();
    const owners: LeaderKeys[] = [];
    for (const [from, to, [, leader]] of slots) {
      const share = shares.get(leader) ?? { port: leader, keys: [] };
      shares.set(leader, share);
      for (let slot = from; slot <= to; slot += 1) owners[slot] = share;
    }
    for (let number = 0; number < keys; number += 1) {
      (owners[textSlot(textOf(number))] as LeaderKeys).keys.push(number);
    }
    return new LoadGenerator([...shares.values()].filter((share) => share.keys.length > 0));
  }

  /** Sends all commands to one port, as plain clients do. */
  static plain(port: number, keys: number): LoadGenerator {
    return new LoadGenerator([{ port, keys: Array.from({ length: keys }, (_, number) => number) }]);
  }

  /** Sends the command for every key. */
  async fill(test: Test): Promise<void> {
    const drawn = this.#shares.map(({ keys }): Draw => {
      let commands = 0;
      return { key: () => keys[commands++ % keys.length] as number, isOver: () => commands >= keys.length };
    });
    await this.#run(test, Math.max(FILLING_CONNECTIONS, this.#shares.length), drawn);
  }

  async measure(test: Test, connections: number, seconds: number): Promise<Measured> {
    const isOver = afterSeconds(seconds);
    const drawn = this.#shares.map(
      ({ keys }): Draw => ({
        key: () => keys[below(keys.length)] as number,
        isOver,
      }),
    );
    return this.#run(test, connections, drawn);
  }

  async #run(test: Test, connections: number, drawn: readonly Draw[]): Promise<Measured> {
    const drawOf = (client: number): Draw => drawn[client % drawn.length] as Draw;
    const clients = Array.from({ length: connections }, (_, client) => {
      const { port } = this.#shares[client % this.#shares.length] as LeaderKeys;
      return new BatchConnection(port, test, drawOf(client));
    });
    try {
      const { count, perSecond, p50Ms, p99Ms } = await closedLoop(
        connections,
        (client) => drawOf(client).isOver(),
        (client) => (clients[client] as BatchConnection).sendBatch(),
      );
      return { operations: count * test.pipeline, perSecond: perSecond * test.pipeline, p50Ms, p99Ms };
    } finally {
      for (const client of clients) client.destroy();
    }
  }
}

/** A connection that sends one pipeline of a test's command at a time. */
class BatchConnection {
  readonly #test: Test;
  readonly #batch: Batch;
  readonly #socket: Socket;
  readonly #replies: ReplyCounter = new ReplyCounter();
  #sent = 0;
  #resolve: () => void = () => {};
  #reject: (error: Error) => void = () => {};

  constructor(port: number, test: Test, draw: Draw) {
    this.#test = test;
    this.#batch = new Batch(test, draw);
    const callback = (length: number, bytes: Uint8Array): boolean => {
      this.#receive(bytes, length);
      return true;
    };
    const onread = { buffer: new Uint8Array(READ_BUFFER_BYTES), callback };
    this.#socket = connect({ host: HOST, port, noDelay: true, onread });
    this.#socket.on("error", (error) => this.#reject(error));
    this.#socket.on("close", () => this.#reject(new Error(`port ${port} closed the connection`)));
  }

  /** Resolves when all replies to the batch have arrived. */
  sendBatch(): Promise<void> {
    this.#sent += this.#test.pipeline;
    return new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
      this.#socket.write(this.#batch.drawn());
    });
  }

  destroy(): void {
    this.#socket.destroy();
  }

  #receive(bytes: Uint8Array, length: number): void {
    this.#replies.take(bytes, length);
    const { refusal, count } = this.#replies;
    if (refusal !== undefined) {
      const message = `${this.#test.name} got the reply ${refusal}`;
      this.#reject(refusal.startsWith("-MOVED") ? new LeaderMoved(message) : new Error(message));
    } else if (count === this.#sent) this.#resolve();
  }
}

/** A pre-encoded pipeline of commands, with the offsets of its keys' numbers. */
class Batch {
  readonly #bytes: Buffer;
  readonly #draw: Draw;
  readonly #lastDigitsAt: number[] = [];

  constructor({ command, pipeline }: Test, draw: Draw) {
    let text = "";
    for (let at = 0; at < pipeline; at += 1) {
      text += `*${command.length}\r\n`;
      for (const arg of command) {
        const sent = arg.replace(KEY, textOf(0));
        text += `$${sent.length}\r\n`;
        if (arg.includes(KEY)) this.#lastDigitsAt.push(text.length + arg.indexOf(KEY) + DIGITS - 1);
        text += `${sent}\r\n`;
      }
    }
    this.#bytes = Buffer.from(text);
    this.#draw = draw;
  }

  /** Draws new keys, and returns the bytes. */
  drawn(): Buffer {
    for (const lastAt of this.#lastDigitsAt) writeDigits(this.#bytes, lastAt, this.#draw.key());
    return this.#bytes;
  }
}

function writeDigits(target: Uint8Array, lastAt: number, number: number): void {
  let rest = number;
  for (let at = lastAt; at > lastAt - DIGITS; at -= 1) {
    target[at] = 0x30 + (rest % 10);
    rest = Math.floor(rest / 10);
  }
}
