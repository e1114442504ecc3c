/** The keys of the benchmark: loading, checking and deleting them. */
import { randomBytes, randomInt } from "node:crypto";
import { on, once } from "node:events";
import { connect } from "node:net";
import type { RespValue } from "@sherd/client";
import { textSlot } from "@sherd/client/protocol";
import { SLOT_COUNT } from "sherd/core/base";
import { scramble } from "../large/data-set.ts";
import { pipeline } from "../pipeline.ts";

export const VALUE_BYTES = 300;
/** The deletion keeps the keys whose number is a multiple of this. */
export const KEPT_EVERY = 10;
/** The keys that bulk writes overwrite, and the size of their values. */
export const BULK_KEYS = 500;
export const BULK_VALUE_BYTES = 16_384;

const CONNECTIONS = 8;
const PIPELINE_DEPTH = 250;
const KEYS_PER_DEL = 250;
const DELS_IN_FLIGHT = 16;
const CHECKED_KEYS = 10_000;
/** LZ4 cannot compress this text. */
const NOISE = randomBytes(12 << 20).toString("base64");

export function noise(bytes: number): string {
  const from = Math.floor(Math.random() * (NOISE.length - bytes));
  return NOISE.slice(from, from + bytes);
}

/** Consecutive numbers give keys in random order. */
export const keyAt = (number: number): string => `session:${scramble(number).toString(16).padStart(8, "0")}`;
export const bulkKeyAt = (number: number): string => `bulk:${number % BULK_KEYS}`;
export const newValueOf = (key: string): string => key + noise(VALUE_BYTES - key.length);
export const textOf = (reply: unknown): string => (reply instanceof Uint8Array ? Buffer.from(reply).toString() : "");
export const isValueOf = (key: string, text: string): boolean => text.length === VALUE_BYTES && text.startsWith(key);

const bulkString = (text: string): string => `$${text.length}\r\n${text}\r\n`;
const set = (key: string, value: string): string => `*3\r\n$3\r\nSET\r\n${bulkString(key)}${bulkString(value)}`;

/** Sends commands that all have the same reply. It parses nothing, to leave the CPU to the servers. */
async function sendAll(port: number, count: number, commandAt: (at: number) => string, reply: string): Promise<void> {
  let next = 0;
  const run = async (): Promise<void> => {
    const socket = connect(port, "127.0.0.1").setNoDelay().setEncoding("latin1");
    socket.on("end", () => socket.destroy(new Error(`the server at port ${port} has closed the connection`)));
    await once(socket, "connect");
    const arriving = on(socket, "data");
    try {
      while (next < count) {
        const commands = Array.from({ length: Math.min(PIPELINE_DEPTH, count - next) }, () => commandAt(next++));
        socket.write(commands.join(""), "latin1");
        for (let expected = reply.repeat(commands.length); expected !== ""; ) {
          const [text] = (await arriving.next()).value as [string];
          if (!expected.startsWith(text))
            throw new Error(`unexpected reply: ${text.replaceAll(reply, "").slice(0, 500)}`);
          expected = expected.slice(text.length);
        }
      }
    } finally {
      socket.destroy();
    }
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, run));
}

/** Writes the keys with the numbers `from` to `to - 1`. */
export function load(port: number, from: number, to: number): Promise<void> {
  const commandAt = (at: number): string => {
    const key = keyAt(from + at);
    return set(key, newValueOf(key));
  };
  return sendAll(port, to - from, commandAt, "+OK\r\n");
}

export const writeBulk = (port: number, values: number): Promise<void> =>
  sendAll(port, values, (at) => set(bulkKeyAt(at), noise(BULK_VALUE_BYTES)), "+OK\r\n");

/** Returns the numbers of nine keys in ten, as the batches in which `SCAN` would find them. */
export function batchesToDelete(keys: number): number[][] {
  const slots = Array.from({ length: SLOT_COUNT }, (): number[] => []);
  for (let number = 0; number < keys; number += 1) {
    if (number % KEPT_EVERY !== 0) slots[textSlot(keyAt(number))]?.push(number);
  }
  return slots.flatMap((all) =>
    Array.from({ length: Math.ceil(all.length / KEYS_PER_DEL) }, () => all.splice(0, KEYS_PER_DEL)),
  );
}

export async function deleteBatches(port: number, batches: readonly number[][]): Promise<void> {
  const commandAt = (at: number): string[] => ["DEL", ...(batches[at] as number[]).map(keyAt)];
  await pipeline(port, batches.length, commandAt, (reply) => typeof reply === "number", DELS_IN_FLIGHT);
}

/** Reads a sample of the keys. */
export async function checkSample(port: number, keys: number, isMostDeleted: boolean): Promise<void> {
  const numbers = Array.from({ length: CHECKED_KEYS }, () => randomInt(keys));
  const isExpected = (reply: RespValue, at: number): boolean => {
    const number = numbers[at] as number;
    return isMostDeleted && number % KEPT_EVERY !== 0 ? reply === null : isValueOf(keyAt(number), textOf(reply));
  };
  await pipeline(port, numbers.length, (at) => ["GET", keyAt(numbers[at] as number)], isExpected, PIPELINE_DEPTH);
}

export async function checkCount(port: number, keys: number, isMostDeleted: boolean): Promise<void> {
  const expected = BULK_KEYS + (isMostDeleted ? keys / KEPT_EVERY : keys);
  await pipeline(
    port,
    1,
    () => ["DBSIZE"],
    (reply) => reply === expected,
  );
}
