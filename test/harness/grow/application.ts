import { RespConnection } from "@sherd/client";
import type { ProxyProcess } from "@sherd/testkit";
import { expect, onTestFinished } from "vitest";
import { textOf } from "../counters.ts";
import { QueueLoad } from "../network/queue-load.ts";
import type { Command } from "../network/queue-program.ts";
import { Loops } from "../reshard/loops.ts";
import { keyInSlots, SLOTS } from "../reshard/moves.ts";
import type { Leader } from "./operator.ts";

/** The counters are spread evenly over the slots, so each of three shards has one of each kind. */
const SLOT_RANGES = 3;
/** Nine nodes and two applications fit on two cores at these rates. */
const COUNTER_PAUSE_MS = 400;
const JOB_INTERVAL_MS = 1_500;

/** Queues and counters that run through one proxy until `finish`. */
export class Application {
  readonly proxy: ProxyProcess;
  /** The database of the counters. No other client may use it, so that it identifies their lanes. */
  readonly #database: number;
  readonly #queues: QueueLoad;
  readonly #counters = new Loops();
  #longestWaitMs = 0;

  constructor(proxy: ProxyProcess, database: number, programs: Record<string, Command>) {
    this.proxy = proxy;
    this.#database = database;
    this.#queues = new QueueLoad(proxy.host, proxy.port, programs, JOB_INTERVAL_MS);
    onTestFinished(({ task }) => {
      if (task.result?.state === "fail") this.#queues.printLogs();
      this.#queues.stop();
    });
    const keysOf = (kind: string): string[] =>
      Array.from({ length: SLOT_RANGES }, (_, range) =>
        keyInSlots(`${kind}:${database}:`, (slot) => Math.floor((slot * SLOT_RANGES) / SLOTS) === range),
      );
    for (const key of keysOf("alone")) this.#count([key]);
    this.#count(keysOf("pipelined"));
  }

  /** Resolves while several jobs are in flight. */
  burst(): Promise<void> {
    return this.#queues.burst();
  }

  async worksAgain(): Promise<void> {
    await this.#queues.worksAgain();
    this.#counters.expectNoErrors();
    const pauses = this.#queues.programs.map((program) => `${program.name} ${program.takeLongestPauseMs()}`);
    console.log(`the longest waits in ms: counters ${Math.round(this.#longestWaitMs)}, ${pauses.join(", ")}`);
    this.#longestWaitMs = 0;
  }

  /** Whether the counters have just used a lane to this leader. */
  async usesLane({ shard, host, respPort, clusterPort }: Leader): Promise<boolean> {
    const connection = new RespConnection({ host, port: clusterPort });
    const clients = textOf(await connection.call(["CLIENT", "LIST"]).finally(() => connection.destroy()));
    const fields = [`laddr=${host}:${respPort}`, `name=sherd-lane-${shard}`, `db=${this.#database}`, "idle=0"];
    return clients.split("\n").some((line) => fields.every((field) => line.includes(` ${field} `)));
  }

  /** The number of commands that got their replies on the proxy's lanes. */
  async laneCommands(): Promise<number> {
    const metrics = await (await fetch(`http://${this.proxy.host}:${this.proxy.httpPort}/metrics`)).text();
    return Number(/^sherd_proxy_lane_commands_total (\d+)/m.exec(metrics)?.[1]);
  }

  async finish(): Promise<void> {
    console.log(await this.#counters.stop());
    for (const [name, { jobs: _, ...flaws }] of Object.entries(await this.#queues.finish()))
      expect(flaws, name).toEqual({ lost: 0, doubled: 0, counterError: 0, errors: 0 });
  }

  /** Increments the keys in one pipeline, again and again, on a connection that is never reopened. */
  #count(keys: readonly string[]): void {
    const connection = new RespConnection({ host: this.proxy.host, port: this.proxy.port });
    onTestFinished(() => connection.destroy());
    let count = 0;
    const increment = async (): Promise<void> => {
      if (count === 0) expect(await connection.call(["SELECT", `${this.#database}`])).toBe("OK");
      const startMs = performance.now();
      count += 1;
      const replies = await Promise.all(keys.map((key) => connection.call(["INCR", key])));
      expect(replies, replies.map(textOf).join()).toEqual(keys.map(() => count));
      this.#longestWaitMs = Math.max(this.#longestWaitMs, performance.now() - startMs);
    };
    this.#counters.repeat(keys[0] as string, COUNTER_PAUSE_MS, increment);
    this.#counters.atEnd(increment);
  }
}
