import { once } from "node:events";
import { connect } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { RespConnection } from "@sherd/client";
import { RespError, textSlot } from "@sherd/client/protocol";
import { HOST, slotsOf } from "../redis/load.ts";
import { ReplyCounter } from "../redis/reply-counter.ts";
import { untilIdle } from "./idle.ts";
import { type LargeCommand, largeCommands } from "./large-commands.ts";
import { type Measurements, rounded, type Timing } from "./results.ts";
import { inTime, type Plan, Turns } from "./rounds.ts";
import { UNSHARDED, withTargets } from "./servers.ts";

/** The pause between the commands of another client, which keeps its load light. */
const PAUSE_MS = 5;
/** Followers and flushes still work after the reply. The other clients go on for this time, plus half the command's. */
const AFTERMATH_MS = 50;
const AFTERMATH_MS_MAX = 500;
/** The commands of the warm-up are this many times smaller. */
const WARM_UP_DIVISOR = 10;
const IDLE_SECONDS_MAX = 2;

/** The keys of the two other clients. The first is in the command's shard, or in one of its shards. */
interface OtherKeys {
  readonly near: string;
  readonly far: string;
  /** The command does not use the shard of `far`. */
  readonly usesOneShard: boolean;
}

/** Measures how long large commands take, and how long they make other clients wait. */
export const measureStalls = (plan: Plan): Promise<Measurements> =>
  withTargets(plan, UNSHARDED, async (targets) => {
    const { elements, rounds } = plan;
    const slots = await slotsOf(targets[0].cluster?.firstNode.clusterPort as number);
    const shardOf = (key: string): number =>
      slots.findIndex(([from, to]) => textSlot(key) >= from && textSlot(key) <= to);
    const [small, large] = [largeCommands(Math.ceil(elements / WARM_UP_DIVISOR)), largeCommands(elements)];
    const tests = large.map(({ name }) => new Turns<Timing>(name));
    for (let round = 0; round <= rounds; round += 1) {
      for (const { system, port } of targets) {
        process.stderr.write(`large commands: round ${round} on ${system}\n`);
        await withConnection(port, (connection) => call(connection, ["FLUSHALL"]));
        if (round > 0) await untilIdle(IDLE_SECONDS_MAX);
        for (const [at, command] of (round === 0 ? small : large).entries()) {
          const keys = otherKeysFor(command, shardOf);
          const others = { ...keys, usesOneShard: keys.usesOneShard && system === "sherd" };
          await tests[at]?.take(round, system, () => time(port, command, others));
        }
      }
    }
    return { commands: tests.map(({ row }) => row) };
  });

function otherKeysFor({ keys }: LargeCommand, shardOf: (key: string) => number): OtherKeys {
  const near = `other:{${keys?.[0] ?? "any"}}`;
  let number = 0;
  while (shardOf(`other:${number}`) === shardOf(near)) number += 1;
  return { near, far: `other:${number}`, usesOneShard: keys?.every((key) => shardOf(key) === shardOf(near)) ?? false };
}

async function time(port: number, command: LargeCommand, { near, far, usesOneShard }: OtherKeys): Promise<Timing> {
  const running = new AbortController();
  const run = async (): Promise<number> => {
    const tookMs = await inTime(send(port, command));
    await delay(Math.min(AFTERMATH_MS + tookMs / 2, AFTERMATH_MS_MAX));
    return tookMs;
  };
  const results = [
    longestWait(port, near, running.signal),
    longestWait(port, far, running.signal),
    run().finally(() => running.abort()),
  ] as const;
  // The next command must not start while this one runs, even if another client has failed.
  await Promise.allSettled(results);
  const [nearMs, farMs, tookMs] = await Promise.all(results);
  return {
    tookMs: rounded(tookMs),
    waitMs: rounded(Math.max(nearMs, farMs)),
    otherShardWaitMs: usesOneShard ? rounded(farMs) : undefined,
  };
}

/** Returns the time until the last reply. Replies are not decoded, because that would delay the other clients. */
async function send(port: number, { request, replies, expected }: LargeCommand): Promise<number> {
  const socket = connect({ host: HOST, port, noDelay: true });
  await once(socket, "connect");
  const counter = new ReplyCounter();
  let firstLine: string | undefined;
  const startedMs = performance.now();
  socket.write(request);
  for await (const chunk of socket as AsyncIterable<Buffer>) {
    firstLine ??= chunk.toString("latin1", 0, 200).split("\r\n")[0];
    counter.take(chunk, chunk.length);
    if (counter.count < replies) continue;
    if (firstLine !== expected) throw new Error(`the reply was ${firstLine}`);
    if (counter.refusal !== undefined) throw new Error(`a reply was ${counter.refusal.split("\r\n")[0]}`);
    return performance.now() - startedMs;
  }
  throw new Error("the server closed the connection");
}

/** Writes and reads a key, one command at a time, and returns the longest wait for a reply. */
const longestWait = (port: number, key: string, stop: AbortSignal): Promise<number> =>
  withConnection(port, async (connection) => {
    let longestMs = 0;
    for (let turn = 0; !stop.aborted; turn += 1) {
      const sentMs = performance.now();
      await call(connection, turn % 3 === 2 ? ["GET", key] : ["SET", key, String(turn)]);
      longestMs = Math.max(longestMs, performance.now() - sentMs);
      await delay(PAUSE_MS);
    }
    return longestMs;
  });

async function withConnection<Result>(
  port: number,
  use: (connection: RespConnection) => Promise<Result>,
): Promise<Result> {
  const connection = await RespConnection.open({ host: HOST, port, replyTimeoutMs: 60_000 });
  return use(connection).finally(() => connection.destroy());
}

async function call(connection: RespConnection, args: readonly string[]): Promise<void> {
  const reply = await connection.call(args);
  if (reply instanceof RespError) throw new Error(`${args[0]} of another client got the reply ${reply.message}`);
}
