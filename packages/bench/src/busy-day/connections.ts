import { connect, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { encodeCommand, type RespConnection, type RespValue } from "@sherd/client";
import { closedLoop } from "@sherd/testkit";
import { HOST } from "../redis/load.ts";
import { ReplyCounter } from "../redis/reply-counter.ts";
import {
  call,
  callAll,
  counted,
  everySecond,
  type Load,
  type Meter,
  openEach,
  type Ports,
  requireEqual,
  TIMEOUT_MS,
  textOf,
  withConnections,
  words,
} from "./load.ts";

/** The number of subscribers, of blocked workers, and of callers. */
const CONNECTIONS_EACH = 3_000;
const REQUESTS_IN_FLIGHT = 64;
const MESSAGES_PER_SECOND = 5;
const MESSAGE = words(0, 1_000);
const SESSION = words(1, 200);
/** Each second brings a job for one in this many workers. */
const WORKERS_PER_JOB = 3;
/** A worker that pops this job stops. */
const LAST_JOB = "stop";
const POLL_MS = 50;

/** Connections that subscribe to one channel, and count their messages. */
class Subscribers {
  readonly #sockets: Socket[] = [];
  readonly #counters: ReplyCounter[] = [];
  #closed = 0;

  add(port: number): Promise<void> {
    const [socket, counter] = [connect({ host: HOST, port }), new ReplyCounter()];
    this.#sockets.push(socket);
    this.#counters.push(counter);
    socket.on("data", (bytes: Buffer) => counter.take(bytes, bytes.length)).on("close", () => (this.#closed += 1));
    socket.write(encodeCommand(["SUBSCRIBE", "news"]));
    return new Promise((resolve, reject) => {
      socket.once("data", () => resolve()).on("error", reject);
      socket.once("close", () => reject(new Error("a subscriber was closed")));
    });
  }

  /** Waits for the messages that are in flight, and rejects unless each subscriber then has all of them once. */
  async check(published: number): Promise<void> {
    // The first reply confirms the subscription.
    const replies = published + 1;
    const endMs = performance.now() + TIMEOUT_MS;
    const isWaiting = (): boolean => this.#closed === 0 && this.#counters.some(({ count }) => count < replies);
    while (isWaiting() && performance.now() < endMs) await delay(POLL_MS);
    requireEqual("the number of closed subscribers", this.#closed, 0);
    for (const { count, refusal } of this.#counters) {
      if (refusal !== undefined) throw new Error(`a subscriber got ${refusal}`);
      requireEqual("the number of a subscriber's messages", count - 1, published);
    }
  }

  close(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}

/** Subscribers, blocked workers and callers on one node. The messages and the jobs come through another node. */
export class ConnectionsLoad implements Load {
  readonly title: string;
  readonly unit = "commands";
  readonly #each: number;

  constructor(scale: number) {
    this.#each = Math.ceil(CONNECTIONS_EACH * scale);
    this.title = `${counted(3 * this.#each)} connections`;
  }

  async fill(): Promise<void> {}

  async run({ port, otherPort }: Ports, meter: Meter): Promise<void> {
    const subscribers = new Subscribers();
    try {
      await openEach(this.#each, () => subscribers.add(port));
      await withConnections(port, 2 * this.#each, (connections) =>
        withConnections(otherPort, 1, async ([producer]) => {
          meter.start();
          await Promise.all([
            this.#publish(producer, subscribers, meter),
            this.#runJobs(producer, connections.slice(0, this.#each), meter),
            this.#request(connections.slice(this.#each), meter),
          ]);
        }),
      );
    } finally {
      subscribers.close();
    }
  }

  async #publish(producer: RespConnection, subscribers: Subscribers, meter: Meter): Promise<void> {
    const burst = Array.from({ length: MESSAGES_PER_SECOND }, () => ["PUBLISH", "news", MESSAGE]);
    let published = 0;
    await everySecond(meter, async () => {
      await callAll(producer, burst);
      published += burst.length;
    });
    await subscribers.check(published);
  }

  async #runJobs(producer: RespConnection, workers: readonly RespConnection[], meter: Meter): Promise<void> {
    const open = new Set<string>();
    let pushed = 0;
    const work = async (worker: RespConnection): Promise<void> => {
      for (;;) {
        // The timeout is shorter than the connection's, which a long run could otherwise reach.
        const reply = await call(worker, ["BLPOP", "jobs", `${TIMEOUT_MS / 2_000}`]);
        if (reply === null) continue;
        const job = textOf((reply as RespValue[])[1]);
        if (job === LAST_JOB) return;
        if (!open.delete(job)) throw new Error(`job ${job} was popped twice`);
      }
    };
    const produce = async (): Promise<void> => {
      await everySecond(meter, () => {
        const jobs = Array.from({ length: Math.ceil(workers.length / WORKERS_PER_JOB) }, () => `${(pushed += 1)}`);
        for (const job of jobs) open.add(job);
        return call(producer, ["RPUSH", "jobs", ...jobs]);
      });
      await call(producer, ["RPUSH", "jobs", ...workers.map(() => LAST_JOB)]);
    };
    await Promise.all([produce(), ...workers.map(work)]);
    requireEqual("the number of lost jobs", open.size, 0);
  }

  /** The callers take turns, as the connections of many pools do. */
  #request(callers: readonly RespConnection[], meter: Meter): Promise<unknown> {
    let turn = 0;
    const request = async (): Promise<void> => {
      turn = (turn + 1) % callers.length;
      const [caller, key] = [callers[turn] as RespConnection, `session:${turn}`];
      await call(caller, ["SET", key, SESSION]);
      meter.count();
      requireEqual(key, textOf(await call(caller, ["GET", key])), SESSION);
      meter.count();
    };
    return closedLoop(REQUESTS_IN_FLIGHT, () => meter.isOver, request);
  }
}
