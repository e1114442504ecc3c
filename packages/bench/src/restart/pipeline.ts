import { performance } from "node:perf_hooks";
import { ClientError, type CommandResult, RespConnection, RespError } from "@sherd/client";
import { pipeline } from "../pipeline.ts";
import type { DataSet } from "./data-set.ts";

const RETRY_MS = 50;
const RETRYING_MS_MAX = 300_000;
const HOST = "127.0.0.1";

export function load(port: number, data: DataSet): Promise<number> {
  return pipeline(
    port,
    data.keys,
    (at) => ["SET", data.key(at), data.value(at)],
    (reply) => reply === "OK",
  );
}

/** Reads random keys, checks their values, and returns the rate per second. */
export function readRandomly(port: number, data: DataSet, count: number): Promise<number> {
  const chosen = Uint32Array.from({ length: count }, () => Math.floor(Math.random() * data.keys));
  return pipeline(
    port,
    count,
    (at) => ["GET", data.key(chosen[at] as number)],
    (reply, at) => reply instanceof Uint8Array && Buffer.compare(reply, data.value(chosen[at] as number)) === 0,
  );
}

/** Returns the milliseconds from `sinceMs`, a `performance.now()` time, to the first successful write and read. */
export async function firstReplies(
  port: number,
  data: DataSet,
  sinceMs: number,
): Promise<{ writeMs: number; readMs: number }> {
  const last = data.keys - 1;
  const [writeMs, readMs] = await Promise.all([
    firstReplyMs(port, ["SET", data.key(last), data.value(last)], sinceMs),
    firstReplyMs(port, ["GET", data.key(0)], sinceMs),
  ]);
  return { writeMs, readMs };
}

/** Retries a command until it succeeds, and returns the milliseconds since `sinceMs`. */
export async function firstReplyMs(
  port: number,
  command: readonly (string | Uint8Array)[],
  sinceMs: number,
): Promise<number> {
  for (;;) {
    const reply = await once(port, command);
    if (!(reply instanceof ClientError || reply instanceof RespError)) return Math.round(performance.now() - sinceMs);
    if (performance.now() - sinceMs > RETRYING_MS_MAX) throw new Error(`port ${port} does not serve: ${reply.message}`);
    // The node is not listening yet or has no leader. There is no event to wait for, so poll.
    await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
  }
}

function once(port: number, command: readonly (string | Uint8Array)[]): Promise<CommandResult> {
  return new Promise((resolve) => {
    const connection = new RespConnection({ host: HOST, port });
    connection.send(command, (reply) => {
      resolve(reply);
      connection.close();
    });
  });
}
