import { RespConnection } from "@sherd/client";
import { RespError, textSlot } from "@sherd/client/protocol";
import { afterSeconds, closedLoop, type LoadResult } from "@sherd/testkit";
import { slotsOf } from "../redis/load.ts";

export const HOST = "127.0.0.1";
const KEYS = 100_000;
const VALUE = "v".repeat(80);
const SCRIPT = "return redis.call('incr', KEYS[1])";

/** Returns the commands of one operation, which are sent together. */
export type Operation = () => readonly (readonly string[])[];

export interface Rate {
  readonly perSecond: number;
  readonly p99Ms?: number;
}

const randomKey = (prefix: string): string => `${prefix}:${Math.floor(Math.random() * KEYS)}`;

/** Returns the benchmark's operations. The single-key operations use other keys than the transactions. */
export async function operationsOn(port: number): Promise<Record<"random" | "hot" | "set" | "script", Operation>> {
  const shards = await slotsOf(port);
  const shardOf = (key: string): number => {
    const slot = textSlot(key);
    return shards.findIndex(([from, to]) => slot >= from && slot <= to);
  };
  const transferFrom = (from: string): string[][] => {
    let to = randomKey("account");
    while (shardOf(to) === shardOf(from)) to = randomKey("account");
    return [["MULTI"], ["DECR", from], ["INCR", to], ["EXEC"]];
  };
  const connection = await RespConnection.open({ host: HOST, port });
  const sha = Buffer.from((await connection.call(["SCRIPT", "LOAD", SCRIPT])) as Uint8Array).toString();
  connection.close();
  return {
    random: () => transferFrom(randomKey("account")),
    hot: () => transferFrom("account:hot"),
    set: () => [["SET", randomKey("value"), VALUE]],
    script: () => [["EVALSHA", sha, "1", randomKey("counter")]],
  };
}

/** Runs a closed loop on each connection, and spreads the connections over the ports. An error reply ends the run. */
export async function measure(
  ports: readonly number[],
  operation: Operation,
  connections: number,
  seconds: number,
): Promise<LoadResult> {
  const opened = await Promise.all(
    Array.from({ length: connections }, (_, at) =>
      RespConnection.open({ host: HOST, port: ports[at % ports.length] as number }),
    ),
  );
  const send = async (client: number): Promise<void> => {
    const connection = opened[client] as RespConnection;
    const replies = await Promise.all(operation().map((command) => connection.call(command)));
    const failure = replies.flat().find((reply) => reply === null || reply instanceof RespError);
    if (failure !== undefined) throw new Error(`an operation got the reply ${failure?.message ?? "nil"}`);
  };
  try {
    return await closedLoop(connections, afterSeconds(seconds), send);
  } finally {
    for (const connection of opened) connection.destroy();
  }
}
