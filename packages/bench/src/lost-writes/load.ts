import { randomBytes } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { Redis, type RedisOptions } from "ioredis";

export const JOBS_PER_SECOND = 200;
const CALLERS = 10;
const INTERVAL_MS = (1_000 * CALLERS) / JOBS_PER_SECOND;
/** Random bytes follow a job's number, so that compression does not widen a slow link. */
const JOB_BYTES = 1_000;
const KEY = "jobs";
/** The load counts as steady at this share of its rate. */
const STEADY_SHARE_MIN = 0.95;
/** This allows for several failed elections of the sentinels. */
const UNSTEADY_MS_MAX = 90_000;

/** How an application uses a system. */
export interface Client {
  /** The constructor's type excludes an undefined `replyMapping`. */
  readonly options: Omit<RedisOptions, "replyMapping">;
  /**
   * A job counts as acknowledged only when `WAIT` reports that a replica has it too. With `appendfsync always`, the
   * replica has then synced it, because Valkey syncs its AOF before it writes to any socket, also to its master's.
   */
  readonly waitsForReplica?: boolean;
}

/** The result of one run. */
export interface Outcome {
  readonly acknowledged: number;
  /** The acknowledged jobs that the list lacks. */
  readonly lost: number;
  /** The jobs that the list has more than once. */
  readonly doubled: number;
  /** The failed attempts. */
  readonly errors: number;
  /** The longest time between two acknowledged jobs. */
  readonly pauseMs: number;
}

export function compare(
  acknowledged: readonly number[],
  stored: readonly number[],
): Pick<Outcome, "acknowledged" | "lost" | "doubled"> {
  const [found, doubled] = [new Set<number>(), new Set<number>()];
  for (const job of stored) (found.has(job) ? doubled : found).add(job);
  const lost = acknowledged.filter((job) => !found.has(job)).length;
  return { acknowledged: acknowledged.length, lost, doubled: doubled.size };
}

/** The event reports a failed connection, which ioredis replaces. Only a failed command reaches the application. */
const connect = ({ options }: Client): Redis => new Redis(options).on("error", () => undefined);

/**
 * An ioredis application that pushes numbered jobs at a fixed rate. Each caller has a connection, and repeats its job
 * until that is acknowledged. A caller that has had to wait skips the turns that it has missed.
 */
export class JobLoad {
  readonly #client: Client;
  readonly #callers: readonly Promise<void>[];
  readonly #acknowledged: number[] = [];
  #isStopped = false;
  #nextJob = 0;
  #errors = 0;
  #lastError: unknown;
  #acknowledgedAtMs = performance.now();
  #pauseMs = 0;

  constructor(client: Client) {
    this.#client = client;
    this.#callers = Array.from({ length: CALLERS }, (_, caller) => this.#call((caller * INTERVAL_MS) / CALLERS));
  }

  /** Resolves when the load has had its rate for a second. All callers must be served for that. */
  async untilSteady(): Promise<void> {
    for (const endMs = performance.now() + UNSTEADY_MS_MAX; performance.now() < endMs; ) {
      const [before, fromMs] = [this.#acknowledged.length, performance.now()];
      await delay(1_000);
      const perSecond = ((this.#acknowledged.length - before) * 1_000) / (performance.now() - fromMs);
      if (perSecond >= STEADY_SHARE_MIN * JOBS_PER_SECOND) return;
    }
    throw new Error(`the load has not reached its rate in ${UNSTEADY_MS_MAX} ms`, { cause: this.#lastError });
  }

  /** Forgets the pauses and errors of the start. */
  endWarmUp(): void {
    this.#pauseMs = 0;
    this.#errors = 0;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#callers);
  }

  /** Reads the list on a new connection. Call it after `stop`. */
  async outcome(): Promise<Outcome> {
    const reader = connect(this.#client);
    const jobs = await reader.lrangeBuffer(KEY, 0, -1).finally(() => reader.disconnect());
    const stored = jobs.map((job) => job.readUInt32BE());
    return { ...compare(this.#acknowledged, stored), errors: this.#errors, pauseMs: Math.round(this.#pauseMs) };
  }

  async #call(offsetMs: number): Promise<void> {
    const redis = connect(this.#client);
    let job: Buffer | undefined;
    for (let turn = 0; !this.#isStopped; ) {
      turn = Math.max(turn + 1, Math.ceil((performance.now() - offsetMs) / INTERVAL_MS));
      await delay(Math.max(1, offsetMs + turn * INTERVAL_MS - performance.now()));
      job ??= this.#newJob();
      try {
        await this.#push(redis, job);
        this.#acknowledge(job);
        job = undefined;
      } catch (error) {
        this.#errors += 1;
        this.#lastError = error;
      }
    }
    redis.disconnect();
  }

  #newJob(): Buffer {
    const job = randomBytes(JOB_BYTES);
    job.writeUInt32BE(this.#nextJob);
    this.#nextJob += 1;
    return job;
  }

  async #push(redis: Redis, job: Buffer): Promise<void> {
    // `WAIT` covers only its own connection's writes, so the two commands are sent together. Without a timeout, it
    // replies only when it has succeeded.
    await Promise.all([redis.lpush(KEY, job), this.#client.waitsForReplica && redis.call("WAIT", 1, 0)]);
  }

  #acknowledge(job: Buffer): void {
    const nowMs = performance.now();
    this.#acknowledged.push(job.readUInt32BE());
    this.#pauseMs = Math.max(this.#pauseMs, nowMs - this.#acknowledgedAtMs);
    this.#acknowledgedAtMs = nowMs;
  }
}
