import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { createInterface } from "node:readline";

export type Command = readonly [string, ...string[]];

/** A program gets no further job while this many are neither acknowledged nor failed, or wait for a worker. */
const BACKLOG_MAX = 24;
const LINES_KEPT_MAX = 200;

export interface Tally {
  readonly jobs: number;
  /** Acknowledged jobs that have not run. */
  readonly lost: number;
  /** Runs of a job after its first. */
  readonly doubled: number;
  /** The counter minus the number of runs. */
  readonly counterError: number;
  /** Exceptions that have reached the application. */
  readonly errors: number;
}

/**
 * Drives a program of `test/compat/queues`, which connects to REDIS_URL with its library's default settings. It enqueues
 * each line of its standard input as a job, and then prints `pushed JOB`. Its workers increment `count:NAME` for each
 * job, and print `ran JOB`. It prints `error TEXT` for each exception, and retries nothing itself.
 *
 * The programs for Ruby and Jedis also take lines with a `SET` or an `INCR`. They run these concurrently, and print
 * `wrote KEY` or `failed KEY`. Those for BullMQ and Celery put their keys under the hash tag in QUEUE_TAG, which
 * they append to their name.
 */
export class QueueProgram {
  readonly name: string;
  /** The errors, and what the library has logged since its first job. */
  readonly lines: string[] = [];
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #pushed = new Set<number>();
  readonly #ran = new Set<number>();
  readonly #writes = new Map<string, (isAcknowledged: boolean) => void>();
  #sent = 0;
  #highestRan = 0;
  #runs = 0;
  #errors = 0;
  #progressMs = 0;
  #longestPauseMs = 0;

  constructor(name: string, [program, ...args]: Command, url: string) {
    this.name = name;
    this.#child = spawn(program, args, { env: { ...process.env, REDIS_URL: url, PYTHONDONTWRITEBYTECODE: "1" } });
    for (const input of [this.#child.stdout, this.#child.stderr])
      createInterface({ input }).on("line", (line) => this.#onLine(line));
    this.#child.on("exit", (code) => {
      throw new Error(`${name} has exited with the code ${code}:\n${this.lines.join("\n")}`);
    });
  }

  /** Ends the program's input, at which those for BullMQ and Celery exit. The others end with their PID namespace. */
  stop(): void {
    this.#child.removeAllListeners("exit").stdin.end();
  }

  /** The number of the latest job. */
  get sent(): number {
    return this.#sent;
  }

  hasRunAfter(job: number): boolean {
    return this.#highestRan > job;
  }

  get hasRunAll(): boolean {
    return [...this.#pushed].every((job) => this.#ran.has(job));
  }

  /** Sends at most `count` jobs. Lost jobs may fill the backlog, so `isForced` sends them regardless. */
  send(count: number, isForced = false): void {
    if (this.#sent === this.#highestRan) this.#progressMs = performance.now();
    for (let left = count; left > 0 && (isForced || this.#sent - this.#highestRan < BACKLOG_MAX); left -= 1) {
      this.#sent += 1;
      this.#child.stdin.write(`${this.#sent}\n`);
    }
  }

  /** Returns whether the library has acknowledged the command. A key can have only one write in flight. */
  write(...command: ["SET", key: string, value: string] | ["INCR", key: string]): Promise<boolean> {
    this.#child.stdin.write(`${command.join(" ")}\n`);
    return new Promise((resolve) => this.#writes.set(command[1], resolve));
  }

  /** Returns the longest time since the last call in which jobs were outstanding and none ran. */
  takeLongestPauseMs(): number {
    const longestMs = this.#longestPauseMs;
    this.#longestPauseMs = 0;
    return Math.round(longestMs);
  }

  tally(counter: number): Tally {
    return {
      jobs: this.#pushed.size,
      lost: [...this.#pushed].filter((job) => !this.#ran.has(job)).length,
      doubled: this.#runs - this.#ran.size,
      counterError: counter - this.#runs,
      errors: this.#errors,
    };
  }

  #onLine(line: string): void {
    const [, event, subject = ""] = /^(pushed|ran|wrote|failed) (\S*\d)$/.exec(line) ?? [];
    if (event === "pushed") this.#pushed.add(Number(subject));
    else if (event === "ran") this.#onRun(Number(subject));
    else if (event !== undefined) {
      this.#writes.get(subject)?.(event === "wrote");
      this.#writes.delete(subject);
    } else {
      if (line.startsWith("error ")) this.#errors += 1;
      if (this.lines.length < LINES_KEPT_MAX) this.lines.push(line);
    }
  }

  #onRun(job: number): void {
    const nowMs = performance.now();
    if (this.#runs === 0 && this.#errors === 0) this.lines.length = 0;
    this.#runs += 1;
    this.#ran.add(job);
    this.#highestRan = Math.max(this.#highestRan, job);
    this.#longestPauseMs = Math.max(this.#longestPauseMs, nowMs - this.#progressMs);
    this.#progressMs = nowMs;
  }
}
