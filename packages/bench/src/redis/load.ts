import { connect, type Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { RespConnection } from "@sherd/client";
import { textSlot } from "@sherd/client/protocol";
import { summarizeLatencies } from "@sherd/testkit";
import { ReplyCounter } from "./reply-counter.ts";
import type { CommandTemplate, Test } from "./tests.ts";

const HOST = "127.0.0.1";
const DIGITS = 12;
const SCORES = 1_000_000;
const NEW_MEMBERS = 1e11;
const READ_BUFFER_BYTES = 64 * 1024;
const FILLING_CONNECTIONS = 12;

export interface Measured {
  readonly operations: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** The node no longer leads the key's shard. The measurement must be repeated against the new leader. */
class LeaderMoved extends Error {}

const TRIES_MAX = 10;

/** Runs `use` with a new `Load`, and repeats it if a leader changes meanwhile. */
export async function withLoad<Result>(
  port: number,
  keys: number,
  members: number,
  use: (load: Load) => Promise<Result>,
): Promise<Result> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await use(await Load.on(port, keys, members));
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

/** Supplies the key and member numbers for commands. */
interface Draw {
  key(): number;
  member(): number;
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
const below = (end: number): number => Math.floor(Math.random() * end);

/**
 * A load generator that sends each command to the leader of its key, as cluster clients do. It draws keys from all
 * slots, whereas redis-benchmark uses a single slot per node. Each connection is a closed loop. Replies are counted but
 * not parsed, to keep the generator cheap. All requested data must exist; an error or null reply ends the run.
 */
export class Load {
  readonly #shares: readonly LeaderKeys[];
  readonly #members: number;

  private constructor(shares: readonly LeaderKeys[], members: number) {
    this.#shares = shares;
    this.#members = members;
  }

  /**
   * Asks the node at `port` for the slot map, and assigns the `keys` to their leaders. Each key has `members` elements.
   */
  static async on(port: number, keys: number, members: number): Promise<Load> {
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
    return new Load(
      [...shares.values()].filter((share) => share.keys.length > 0),
      members,
    );
  }

  /** Writes every element of every key once. `membersAtOnce` is the number of elements per command. */
  async fill(tests: readonly Test[], membersAtOnce: number): Promise<void> {
    const perKey = Math.ceil(this.#members / membersAtOnce);
    for (const test of tests) {
      const drawn = this.#shares.map(({ keys }): Draw => {
        let [commands, members] = [0, 0];
        return {
          key: () => keys[Math.floor(commands++ / perKey) % keys.length] as number,
          member: () => members++ % this.#members,
          isOver: () => commands >= keys.length * perKey,
        };
      });
      await this.#run(test, Math.max(FILLING_CONNECTIONS, this.#shares.length), drawn);
    }
  }

  async measure(test: Test, connections: number, seconds: number): Promise<Measured> {
    const endMs = performance.now() + seconds * 1_000;
    const drawn = this.#shares.map(
      ({ keys }): Draw => ({
        key: () => keys[below(keys.length)] as number,
        member: () => below(this.#members),
        isOver: () => performance.now() >= endMs,
      }),
    );
    return this.#run(test, connections, drawn);
  }

  async #run(test: Test, connections: number, drawn: readonly Draw[]): Promise<Measured> {
    const fromMs = performance.now();
    const latencies: number[] = [];
    const ends = await Promise.allSettled(
      Array.from({ length: connections }, (_, at) => {
        const share = at % this.#shares.length;
        return loop((this.#shares[share] as LeaderKeys).port, test, drawn[share] as Draw, latencies);
      }),
    );
    for (const end of ends) if (end.status === "rejected") throw end.reason;
    const seconds = (performance.now() - fromMs) / 1_000;
    const { p50Ms, p99Ms } = summarizeLatencies(latencies);
    const operations = latencies.length * test.pipeline;
    return { operations, perSecond: operations / seconds, p50Ms, p99Ms };
  }
}

/** One connection's loop: send a batch, wait for all of its replies, record the latency, and repeat. */
function loop(port: number, test: Test, draw: Draw, latencies: number[]): Promise<void> {
  const draws = drawsOf(draw);
  const batches = test.commands.map((_, first) => new Batch(test, first, draws));
  let next = 0;
  let awaited = 0;
  let sentMs = 0;
  const replies = new ReplyCounter();
  return new Promise((resolve, reject) => {
    const send = (socket: Socket): void => {
      const batch = batches[next % batches.length] as Batch;
      next += test.pipeline;
      awaited += test.pipeline;
      sentMs = performance.now();
      socket.write(batch.drawn());
    };
    const take = (count: number, bytes: Uint8Array): boolean => {
      replies.take(bytes, count);
      if (replies.refusal !== undefined) {
        const message = `${test.name} got the reply ${replies.refusal}`;
        reject(replies.refusal.startsWith("-MOVED") ? new LeaderMoved(message) : new Error(message));
        socket.destroy();
      } else if (replies.count === awaited) {
        latencies.push(performance.now() - sentMs);
        if (draw.isOver()) socket.end();
        else send(socket);
      }
      return true;
    };
    const onread = { buffer: new Uint8Array(READ_BUFFER_BYTES), callback: take };
    const socket = connect({ host: HOST, port, noDelay: true, onread }, () => send(socket));
    socket.on("error", reject);
    socket.on("close", () => resolve());
  });
}

/** The number generator for each placeholder. */
type Draws = Readonly<Record<string, () => number>>;

/** Creates the generators for one connection. */
function drawsOf(draw: Draw): Draws {
  let key = 0;
  return {
    "<key>": () => {
      key = draw.key();
      return key;
    },
    "<same>": () => key,
    "<member>": draw.member,
    "<new>": () => below(NEW_MEMBERS),
    "<score>": () => below(SCORES),
  };
}

/** A pre-encoded pipeline of commands, with the offsets of its placeholders. */
class Batch {
  readonly #bytes: Buffer;
  readonly #placeholders: { readonly lastAt: number; readonly draw: () => number }[] = [];

  /** `first` is the index of the test's command with which the batch starts. */
  constructor({ commands, pipeline }: Test, first: number, draws: Draws) {
    let text = "";
    for (let at = 0; at < pipeline; at += 1) {
      const command = commands[(first + at) % commands.length] as CommandTemplate;
      text += `*${command.length}\r\n`;
      for (const arg of command) {
        const [placeholder] = /<\w+>/.exec(arg) ?? [];
        const sent = placeholder === undefined ? arg : arg.replace(placeholder, textOf(0));
        text += `$${sent.length}\r\n`;
        if (placeholder !== undefined) {
          const lastAt = text.length + arg.indexOf(placeholder) + DIGITS - 1;
          this.#placeholders.push({ lastAt, draw: draws[placeholder] as () => number });
        }
        text += `${sent}\r\n`;
      }
    }
    this.#bytes = Buffer.from(text);
  }

  /** Fills the placeholders with new numbers, and returns the bytes. */
  drawn(): Buffer {
    for (const { lastAt, draw } of this.#placeholders) writeDigits(this.#bytes, lastAt, draw());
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
