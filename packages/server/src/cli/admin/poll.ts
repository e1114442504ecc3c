/** The polling loop of the commands that wait for a cluster or for host agents. */
import { setTimeout as sleep } from "node:timers/promises";

const INTERVAL_MS = 250;
const NOTICE_INTERVAL_MS = 2_000;

interface PollOptions {
  /** Counted from the start, or from the latest progress. A request that is in flight is not interrupted. */
  readonly timeoutMs: number;
  readonly intervalMs?: number;
  readonly noticeIntervalMs?: number;
}

/** The clock of one wait. */
export class Poll {
  readonly #options: PollOptions;
  #progressAtMs: number = performance.now();
  #noticeAtMs: number = performance.now();

  constructor(options: PollOptions) {
    this.#options = options;
  }

  /** Sleeps until the next round. Returns false at once if the time is up. */
  async next(): Promise<boolean> {
    if (performance.now() - this.#progressAtMs >= this.#options.timeoutMs) return false;
    await sleep(this.#options.intervalMs ?? INTERVAL_MS);
    return true;
  }

  /** Starts the timeout again. */
  progressed(): void {
    this.#progressAtMs = performance.now();
  }

  /** Writes a line to the standard error, unless the wait has just begun or has just written one. */
  notice(line: string): void {
    if (performance.now() - this.#noticeAtMs < (this.#options.noticeIntervalMs ?? NOTICE_INTERVAL_MS)) return;
    this.#noticeAtMs = performance.now();
    process.stderr.write(`${line}\n`);
  }
}

/** Yields at once, and then after each interval until the time is up. */
export async function* polling(options: PollOptions): AsyncGenerator<Poll, void> {
  const poll = new Poll(options);
  do yield poll;
  while (await poll.next());
}

/** Returns the first result that is final, or the last one when the time is up. */
export async function pollUntil<Result>(
  options: PollOptions,
  request: (poll: Poll) => Promise<Result>,
  isFinal: (result: Result) => boolean = (result) => result !== undefined,
): Promise<Result> {
  const poll = new Poll(options);
  for (;;) {
    const result = await request(poll);
    if (isFinal(result) || !(await poll.next())) return result;
  }
}
