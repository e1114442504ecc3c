import type { EventEmitter } from "node:events";
import { createRequire } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";
import { ClientError, RespConnection, RespError, type RespValue } from "@sherd/client";
import { expect, onTestFinished } from "vitest";
import { askAt, STANDBY_WAIT_MS } from "./standby.ts";

const ACCOUNTS = Array.from({ length: 16 }, (_, at) => `account:${at}`);
const PAUSE_MS = 25;
const EXPECTED_ERRORS = /^(READONLY|EXECABORT|TRYAGAIN|CLUSTERDOWN|INDETERMINATE|LOADING)/;

/** Repeats a step until the returned function is called, which rejects if a step has failed. */
function repeat(step: () => Promise<void>, pauseMs = PAUSE_MS): () => Promise<void> {
  const stopper = new AbortController();
  const loop = async (): Promise<void> => {
    for (; !stopper.signal.aborted; await sleep(pauseMs)) await step();
  };
  const running = loop();
  const ended = Promise.allSettled([running]);
  onTestFinished(() => stopper.abort());
  return () => {
    stopper.abort();
    return ended.then(() => running);
  };
}

/** Returns undefined if the server is down or read-only. */
async function transact(port: number, commands: readonly string[][]): Promise<RespValue[] | undefined> {
  const connection = new RespConnection({ host: "127.0.0.1", port });
  try {
    const replies = await Promise.all([["MULTI"], ...commands, ["EXEC"]].map((command) => connection.call(command)));
    const errors = replies.flat().filter((reply) => reply instanceof RespError);
    for (const { message } of errors) expect(message).toMatch(EXPECTED_ERRORS);
    return errors.length === 0 ? (replies.at(-1) as RespValue[]) : undefined;
  } catch (error) {
    if (error instanceof ClientError) return undefined;
    throw error;
  } finally {
    connection.destroy();
  }
}

const numbersOf = (reply: RespValue | undefined): number[] =>
  (reply as (Uint8Array | null)[]).map((bytes) => Number(Buffer.from(bytes ?? []).toString()));

const changesOf = (id: number): [account: string, amount: number][] => [
  [`account:${id % ACCOUNTS.length}`, -id],
  [`account:${(id * 7 + 3) % ACCOUNTS.length}`, id],
];

/** Transfers money between accounts in all shards. Each transfer also appends its id to a ledger. */
export class Bank {
  readonly acknowledged: number[] = [];
  audits = 0;
  #lastId = 0;

  transferAt(port: number): () => Promise<void> {
    return repeat(async () => {
      this.#lastId += 1;
      const id = this.#lastId;
      const changes = changesOf(id).map(([account, amount]) => ["INCRBY", account, `${amount}`]);
      if (await transact(port, [...changes, ["RPUSH", "ledger", `${id}`]])) this.acknowledged.push(id);
    });
  }

  auditAt(port: number): () => Promise<void> {
    return repeat(async () => void (await this.audit(port)), 4 * PAUSE_MS);
  }

  /** Checks that the balances are those of the ledger, and returns the ledger unless the server is down. */
  async audit(port: number): Promise<number[] | undefined> {
    const replies = await transact(port, [
      ["MGET", ...ACCOUNTS],
      ["LRANGE", "ledger", "0", "-1"],
    ]);
    if (replies === undefined) return undefined;
    const [ledger, balances] = [numbersOf(replies[1]), new Map(ACCOUNTS.map((account) => [account, 0]))];
    for (const [account, amount] of ledger.flatMap(changesOf))
      balances.set(account, (balances.get(account) ?? 0) + amount);
    expect(numbersOf(replies[0])).toEqual([...balances.values()]);
    expect(new Set(ledger).size).toBe(ledger.length);
    this.audits += 1;
    return ledger;
  }
}

interface Part extends EventEmitter {
  close(force?: boolean): Promise<void>;
}

const { Queue, Worker } = createRequire(new URL("../../packages/bench/package.json", import.meta.url))("bullmq") as {
  Queue: new (
    name: string,
    options: object,
  ) => Part & { add(name: string, data: object, options: object): Promise<unknown> };
  Worker: new (name: string, work: () => Promise<void>, options: object) => Part;
};

/** Short locks let the target's worker take over the jobs that were active at the switch. */
const WORKER_OPTIONS = { lockDuration: 4_000, stalledInterval: 2_000, maxStalledCount: 100, runRetryDelay: 500 };

/** A BullMQ queue whose keys are in all shards. Every third job is delayed. */
export class Jobs {
  readonly acknowledged: string[] = [];
  /** The errors since the last `runAt`. */
  errors: unknown[] = [];
  #lastId = 0;

  runAt(port: number): { stopAdding(): Promise<void>; close(): Promise<unknown> } {
    const errors: unknown[] = [];
    this.errors = errors;
    const connection = { host: "127.0.0.1", port, maxRetriesPerRequest: null, retryStrategy: () => 200 };
    const queue = new Queue("jobs", { connection });
    const worker = new Worker("jobs", () => sleep(PAUSE_MS), { connection, concurrency: 4, ...WORKER_OPTIONS });
    for (const part of [queue, worker]) part.on("error", (error) => errors.push(error));
    const stopAdding = repeat(async () => {
      this.#lastId += 1;
      const jobId = `job-${this.#lastId}`;
      await queue.add("job", {}, { jobId, delay: this.#lastId % 3 === 0 ? 3_000 : 0 }).then(
        () => this.acknowledged.push(jobId),
        (error: unknown) => errors.push(error),
      );
    }, 4 * PAUSE_MS);
    const close = (): Promise<unknown> => Promise.all([queue.close(), worker.close(true)]);
    onTestFinished(async () => void (await close()));
    return { stopAdding, close };
  }

  /** Returns the acknowledged jobs that are not completed. */
  async openAt(port: number): Promise<string[]> {
    const completed = new Set((await askAt(port, "ZRANGE bull:jobs:completed 0 -1")) as string[]);
    return this.acknowledged.filter((id) => !completed.has(id));
  }
}

/** Waits until each load has had ten more writes acknowledged. */
export async function progressOf(...loads: readonly (Bank | Jobs)[]): Promise<void> {
  const waits = loads.map(({ acknowledged }) =>
    expect.poll(() => acknowledged.length, { timeout: STANDBY_WAIT_MS }).toBeGreaterThan(acknowledged.length + 10),
  );
  await Promise.all(waits);
}
