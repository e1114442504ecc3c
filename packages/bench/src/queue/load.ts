import { setTimeout as delay } from "node:timers/promises";
import { Redis, type RedisOptions } from "ioredis";

const PRODUCERS = 4;
const COUNTERS = 4;
const WORKERS = 8;
const ERROR_DELAY_MS = 20;
const POLL_MS = 20;
const OUTAGE_MS_MAX = 60_000;

/** The constructor's type excludes an undefined `replyMapping`. */
export type ClientOptions = Omit<RedisOptions, "replyMapping">;

export interface Tally {
  readonly acknowledged: number;
  readonly lost: number;
  readonly doubled: number;
  /** The counter minus the acknowledged increments. */
  readonly counterError: number;
  /** The commands that have failed. */
  readonly errors: number;
}

/** An ioredis application that pushes and pops jobs and increments a counter, as fast as it can. It repeats nothing itself. */
export class QueueLoad {
  readonly #clients: Redis[] = [];
  readonly #shared: Redis;
  readonly #producers: readonly Promise<void>[];
  readonly #workers: readonly Promise<void>[];
  readonly #pushed = new Set<string>();
  readonly #popped = new Set<string>();
  #phase: "producing" | "draining" | "over" = "producing";
  #nextJob = 0;
  #doubled = 0;
  #increments = 0;
  #errors = 0;
  #pushedMs = performance.now();
  #longestPauseMs = 0;

  constructor(options: ClientOptions) {
    this.#shared = this.#open(options);
    const isProducing = (): boolean => this.#phase === "producing";
    this.#producers = [
      ...Array.from({ length: PRODUCERS }, () => this.#repeat(isProducing, () => this.#push())),
      ...Array.from({ length: COUNTERS }, () => this.#repeat(isProducing, () => this.#count())),
    ];
    const isWorking = (): boolean => this.#phase !== "over";
    this.#workers = Array.from({ length: WORKERS }, () => {
      const own = this.#open(options);
      return this.#repeat(isWorking, () => this.#pop(own));
    });
  }

  /** Resolves when a job that was sent after this call has been acknowledged. */
  async pushesAgain(): Promise<void> {
    const wanted = this.#pushed.size + PRODUCERS + 1;
    for (const endMs = performance.now() + OUTAGE_MS_MAX; this.#pushed.size < wanted; await delay(POLL_MS))
      if (performance.now() > endMs) throw new Error(`no job was acknowledged for ${OUTAGE_MS_MAX} ms`);
  }

  /** Returns the longest time between two acknowledged jobs since the last call. */
  takeLongestPauseMs(): number {
    const longestMs = this.#longestPauseMs;
    this.#longestPauseMs = 0;
    return longestMs;
  }

  async finish(): Promise<Tally> {
    this.#phase = "draining";
    await Promise.all(this.#producers);
    while ((await this.#shared.llen("jobs")) > 0) await delay(POLL_MS);
    this.#phase = "over";
    await Promise.all(this.#workers);
    return {
      acknowledged: this.#pushed.size,
      lost: [...this.#pushed].filter((job) => !this.#popped.has(job)).length,
      doubled: this.#doubled,
      counterError: Number(await this.#shared.get("counter")) - this.#increments,
      errors: this.#errors,
    };
  }

  close(): void {
    this.#phase = "over";
    for (const client of this.#clients) client.disconnect();
  }

  #open(options: ClientOptions): Redis {
    // The event reports a failed connection, which ioredis replaces. Only a failed command reaches the application.
    const client = new Redis(options).on("error", () => undefined);
    this.#clients.push(client);
    return client;
  }

  async #repeat(goesOn: () => boolean, step: () => Promise<void>): Promise<void> {
    while (goesOn()) {
      await step().catch(() => {
        this.#errors += 1;
        return delay(ERROR_DELAY_MS);
      });
    }
  }

  async #push(): Promise<void> {
    this.#nextJob += 1;
    const job = String(this.#nextJob);
    await this.#shared.lpush("jobs", job);
    this.#pushed.add(job);
    const nowMs = performance.now();
    this.#longestPauseMs = Math.max(this.#longestPauseMs, nowMs - this.#pushedMs);
    this.#pushedMs = nowMs;
  }

  async #count(): Promise<void> {
    await this.#shared.incr("counter");
    this.#increments += 1;
  }

  async #pop(client: Redis): Promise<void> {
    const job = (await client.brpop("jobs", 1))?.[1];
    if (job === undefined) return;
    if (this.#popped.has(job)) this.#doubled += 1;
    this.#popped.add(job);
  }
}
