import { inspect } from "node:util";
import { RespConnection, RespError, type RespValue } from "@sherd/client";
import { closedLoop } from "@sherd/testkit";
import { SeededRandom } from "sherd/core/base";
import { HOST } from "../redis/load.ts";

/** Where a load connects. */
export interface Ports {
  /** The port of the leader, or of the only server. */
  readonly port: number;
  /** The port of another node, if there is one. */
  readonly otherPort: number;
}

/** Times one run of a load. */
export interface Meter {
  /** The load calls this once, when it has connected. */
  start(): void;
  /** Counts one completed operation. */
  count(): void;
  readonly isOver: boolean;
  /** Resolves when `isOver` becomes true. */
  readonly ended: Promise<void>;
}

/** A load on one server. It is filled once, and can then run several times. */
export interface Load {
  readonly title: string;
  /** What the meter counts. */
  readonly unit: string;
  fill(port: number): Promise<void>;
  /** Rejects after an error reply or a closed connection, or if the data is wrong at the end. */
  run(ports: Ports, meter: Meter): Promise<void>;
}

export type Command = readonly string[];

/** A slow reply is a result of the benchmark, and not a failure. */
export const TIMEOUT_MS = 120_000;
/** The number of elements or keys in one step of a fill. */
const BATCH = 500;
const BATCHES_IN_FLIGHT = 4;
/** More connections at once could overflow the server's listen queue. */
const OPENED_AT_ONCE = 100;
const CALLERS = 64;
const CALLER_CONNECTIONS = 8;

export const textOf = (reply: RespValue | undefined): string =>
  reply instanceof Uint8Array ? Buffer.from(reply).toString() : inspect(reply);
export const counted = (count: number): string => count.toLocaleString("en-US");
/** Pads a number, so that the order of the texts is that of the numbers. */
export const padded = (number: number): string => `${number}`.padStart(9, "0");

export function requireEqual(what: string, found: unknown, expected: unknown): void {
  if (found !== expected) throw new Error(`${what} is ${String(found)} instead of ${String(expected)}`);
}

const WORDS = ((): string => {
  const random = new SeededRandom(1);
  const vocabulary = Array.from({ length: 4_096 }, () => random.below(36 ** 5).toString(36));
  return Array.from({ length: 200_000 }, () => vocabulary[random.below(vocabulary.length)]).join(" ");
})();

/** Returns a text that depends on `seed`, and that compresses only a little. */
export function words(seed: number, length: number): string {
  const from = (seed * 7_919) % (WORDS.length - length);
  return WORDS.slice(from, from + length);
}

/** Rejects if the reply is an error, or is that of a transaction with an error. */
export async function call(connection: RespConnection, command: Command): Promise<RespValue> {
  const reply = await connection.call(command);
  const error = (Array.isArray(reply) ? reply : [reply]).find((each) => each instanceof RespError);
  if (error !== undefined) throw new Error(`${command[0]} got ${error.message}`);
  return reply;
}

export const callAll = (connection: RespConnection, commands: readonly Command[]): Promise<RespValue[]> =>
  Promise.all(commands.map((command) => call(connection, command)));

/** Runs `step`, which opens a connection, `count` times. */
export async function openEach(count: number, step: () => Promise<unknown>): Promise<void> {
  let begun = 0;
  const next = (): Promise<unknown> => {
    begun += 1;
    return step();
  };
  await closedLoop(OPENED_AT_ONCE, () => begun >= count, next);
}

export async function withConnections<Result>(
  port: number,
  count: number,
  use: (connections: readonly [RespConnection, ...RespConnection[]]) => Promise<Result>,
): Promise<Result> {
  const connections: RespConnection[] = [];
  try {
    await openEach(count, () => {
      const options = { host: HOST, port, connectTimeoutMs: TIMEOUT_MS, replyTimeoutMs: TIMEOUT_MS };
      const connection = new RespConnection(options);
      connections.push(connection);
      return call(connection, ["PING"]);
    });
    return await use(connections as [RespConnection, ...RespConnection[]]);
  } finally {
    for (const connection of connections) connection.destroy();
  }
}

export const ask = (port: number, command: Command): Promise<RespValue> =>
  withConnections(port, 1, ([connection]) => call(connection, command));

/**
 * Sends the commands for the numbers from `first` to `last`, in order and in batches. A batch of several commands is a
 * transaction, because Kvrocks would sync each command of a pipeline separately.
 */
export function fillRange(
  port: number,
  [first, last]: readonly [number, number],
  commandsOf: (numbers: readonly number[]) => readonly Command[],
): Promise<void> {
  return withConnections(port, 1, async ([connection]) => {
    let next = first;
    const sendBatch = (): Promise<unknown> => {
      const numbers = Array.from({ length: Math.min(BATCH, last + 1 - next) }, (_, at) => next + at);
      next += numbers.length;
      const commands = commandsOf(numbers);
      return callAll(connection, commands.length === 1 ? commands : [["MULTI"], ...commands, ["EXEC"]]);
    };
    await closedLoop(BATCHES_IN_FLIGHT, () => next > last, sendBatch);
  });
}

/** Repeats `step` in callers that share a few connections, so that their commands are pipelined. */
export function runCallers(
  port: number,
  meter: Meter,
  step: (send: (command: Command) => Promise<RespValue>, caller: number) => Promise<void>,
): Promise<unknown> {
  return withConnections(port, CALLER_CONNECTIONS, (connections) => {
    const senders = connections.map((connection) => async (command: Command) => {
      const reply = await call(connection, command);
      meter.count();
      return reply;
    });
    meter.start();
    return closedLoop(
      CALLERS,
      () => meter.isOver,
      (caller) => step(senders[caller % senders.length] as (typeof senders)[number], caller),
    );
  });
}

/** Repeats `step`, at most once a second, until the run is over. */
export async function everySecond(meter: Meter, step: () => Promise<unknown>): Promise<void> {
  while (!meter.isOver) await Promise.all([step(), new Promise((resolve) => setTimeout(resolve, 1_000))]);
}
