import { setTimeout as sleep } from "node:timers/promises";
import { RespConnection, RespError, type RespValue } from "@sherd/client";
import { closedLoop, type LatencySummary, type LoadResult, summarizeLatencies } from "@sherd/testkit";
import { type DataSet, scramble } from "./data-set.ts";

const CONNECTIONS = 32;
/** The pause between the reads of the client that reads during the load. */
const READ_PAUSE_MS = 10;

const BATCH_KEYS = 16;

export interface Loaded {
  readonly keysPerSecond: number;
  readonly lastTenthKeysPerSecond: number;
  readonly writes: LatencySummary;
  readonly reads: LatencySummary;
}

/** Writes every key once, with `BATCH_KEYS` keys in each MSET. One more client reads acknowledged keys meanwhile. */
export function load(port: number, data: DataSet): Promise<Loaded> {
  return withConnections(port, CONNECTIONS + 1, async (connections) => {
    const acknowledged: number[] = [];
    const [writesMs, readsMs]: [number[], number[]] = [[], []];
    const tenthsMs = [performance.now()];
    let [sent, written] = [0, 0];
    const rateSince = (tenths: number): number =>
      (100 * tenths * data.keys) / ((tenthsMs.at(-1) as number) - (tenthsMs.at(-1 - tenths) as number));
    const write = async (connection: RespConnection): Promise<void> => {
      const [first, end] = [sent, Math.min(sent + BATCH_KEYS, data.keys)];
      const command: (string | Uint8Array)[] = ["MSET"];
      for (; sent < end; sent += 1) command.push(data.key(sent), data.value(sent));
      const reply = await timed(writesMs, connection.call(command));
      if (reply !== "OK") throw unexpected(`MSET after ${written} keys`, reply);
      acknowledged.push(first);
      written += end - first;
      while (written * 10 >= data.keys * tenthsMs.length) {
        tenthsMs.push(performance.now());
        process.stderr.write(`${written} of ${data.keys} keys, ${Math.round(rateSince(1))} per second\n`);
      }
    };
    const read = async (connection: RespConnection): Promise<void> => {
      await sleep(READ_PAUSE_MS);
      const at = acknowledged[scramble(readsMs.length) % acknowledged.length];
      if (at !== undefined) await timed(readsMs, checkValue(connection, data, at));
    };
    await closedLoop(
      connections.length,
      () => sent >= data.keys,
      (client) => (client === 0 ? read : write)(connections[client] as RespConnection),
    );
    return {
      keysPerSecond: rateSince(10),
      lastTenthKeysPerSecond: rateSince(1),
      writes: summarizeLatencies(writesMs),
      reads: summarizeLatencies(readsMs),
    };
  });
}

/** Reads `count` keys, one at a time on each connection, and checks their values. */
export function readKeys(
  port: number,
  data: DataSet,
  count: number,
  keyAt: (n: number) => number,
): Promise<LoadResult> {
  let sent = 0;
  return withConnections(port, CONNECTIONS, (connections) =>
    closedLoop(
      connections.length,
      () => sent >= count,
      (client) => checkValue(connections[client] as RespConnection, data, keyAt((sent += 1))),
    ),
  );
}

async function checkValue(connection: RespConnection, data: DataSet, at: number): Promise<void> {
  const reply = await connection.call(["GET", data.key(at)]);
  if (!(reply instanceof Uint8Array && data.value(at).equals(reply))) throw unexpected(`GET ${data.key(at)}`, reply);
}

const unexpected = (command: string, reply: RespValue): Error =>
  new Error(`${command} got ${reply instanceof RespError ? reply.message : "a wrong reply"}`);

async function timed<Result>(latenciesMs: number[], pending: Promise<Result>): Promise<Result> {
  const sinceMs = performance.now();
  const result = await pending;
  latenciesMs.push(performance.now() - sinceMs);
  return result;
}

async function withConnections<Result>(
  port: number,
  count: number,
  use: (connections: readonly RespConnection[]) => Promise<Result>,
): Promise<Result> {
  const connections: RespConnection[] = [];
  try {
    while (connections.length < count) connections.push(await RespConnection.open({ host: "127.0.0.1", port }));
    return await use(connections);
  } finally {
    for (const connection of connections) connection.close();
  }
}
