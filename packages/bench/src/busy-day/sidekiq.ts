import type { RespConnection, RespValue } from "@sherd/client";
import { Backlog, payloadOf, RETRY_DELAY_MS } from "./backlog.ts";
import {
  ask,
  call,
  callAll,
  everySecond,
  fillRange,
  type Load,
  type Meter,
  type Ports,
  textOf,
  withConnections,
} from "./load.ts";

const QUEUE = "queue:default";
const THREADS = 50;
const FETCH_TIMEOUT_SECONDS = "2";
/** Makes the same calls as the script of Sidekiq's scheduler. */
const POP_DUE = `local due = redis.call('zrangebyscore', KEYS[1], '-inf', ARGV[1], 'limit', 0, 1)[1]
if due then redis.call('zrem', KEYS[1], due) end
return due`;

interface Job {
  readonly args: readonly [id: number, text: string];
  readonly retry_count?: number;
}

const secondsIn = (delayMs: number): number => (Date.now() + delayMs) / 1_000;

function jobOf(id: number): Job {
  const [jid, now] = [id.toString(16).padStart(24, "0"), secondsIn(0)];
  const fields = { retry: true, queue: "default", class: "MailJob", jid, created_at: now, enqueued_at: now };
  return { ...fields, args: [id, payloadOf(id)] };
}

function failed(job: Job): string {
  const error = { error_message: "the first attempt fails", error_class: "RuntimeError", failed_at: secondsIn(0) };
  return JSON.stringify({ ...job, ...error, retry_count: 0 });
}

const push = (connection: RespConnection, job: string): Promise<unknown> =>
  callAll(connection, [
    ["SADD", "queues", "default"],
    ["LPUSH", QUEUE, job],
  ]);

/** Sends the commands of the client, the fetcher, the retries and the scheduler of Sidekiq 6.4. */
export class SidekiqLoad implements Load {
  readonly title: string;
  readonly unit = "jobs";
  readonly #backlog: Backlog;
  #lastId: number;

  constructor(scale: number) {
    this.#backlog = new Backlog(scale);
    this.#lastId = this.#backlog.size;
    this.title = `Sidekiq, ${this.#backlog.title}`;
  }

  async fill(port: number): Promise<void> {
    const backlog = this.#backlog;
    await fillRange(port, [1, backlog.waiting], (ids) => [
      ["LPUSH", QUEUE, ...ids.map((id) => JSON.stringify(jobOf(id)))],
    ]);
    const now = secondsIn(0);
    await fillRange(port, [backlog.waiting + 1, backlog.size], (ids) => [
      ["ZADD", "retry", ...ids.flatMap((id) => [`${now + backlog.delayMsOf(id) / 1_000}`, failed(jobOf(id))])],
    ]);
  }

  async run({ port }: Ports, meter: Meter): Promise<void> {
    await withConnections(port, 1 + THREADS, async ([scheduler, ...threads]) => {
      const sha = textOf(await call(scheduler, ["SCRIPT", "LOAD", POP_DUE]));
      meter.start();
      await Promise.all([
        everySecond(meter, () => this.#enqueueDue(scheduler, sha, meter)),
        ...threads.map((thread) => this.#work(thread, meter)),
      ]);
    });
    this.#backlog.check(Number(await ask(port, ["LLEN", QUEUE])) + Number(await ask(port, ["ZCARD", "retry"])));
  }

  async #work(connection: RespConnection, meter: Meter): Promise<void> {
    while (!meter.isOver) {
      const reply = await call(connection, ["BRPOP", QUEUE, FETCH_TIMEOUT_SECONDS]);
      if (reply === null) continue;
      const job = JSON.parse(textOf((reply as RespValue[])[1])) as Job;
      if (this.#backlog.attempt(job.args[0], (job.retry_count ?? -1) + 1)) {
        meter.count();
        this.#lastId += 1;
        await push(connection, JSON.stringify(jobOf(this.#lastId)));
      } else await call(connection, ["ZADD", "retry", `${secondsIn(RETRY_DELAY_MS)}`, failed(job)]);
    }
  }

  async #enqueueDue(connection: RespConnection, sha: string, meter: Meter): Promise<void> {
    for (const set of ["retry", "schedule"]) {
      while (!meter.isOver) {
        const job = await call(connection, ["EVALSHA", sha, "1", set, `${secondsIn(0)}`]);
        if (job === null) break;
        await push(connection, textOf(job));
      }
    }
  }
}
