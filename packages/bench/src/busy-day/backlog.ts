import { counted, requireEqual, words } from "./load.ts";

const JOBS = 2_000_000;
/** One in this many jobs fails at its first attempt. The same share of the backlog has failed before the run. */
const FAILING_EVERY = 10;
/** The retries in the backlog become due evenly over this time. */
const RETRIES_DUE_MS = 3_600_000;
const PAYLOAD_BYTES = 200;

/** A job that fails during the run is retried after this time. */
export const RETRY_DELAY_MS = 1_000;
export const payloadOf = (id: number): string => words(id, PAYLOAD_BYTES);

/**
 * The jobs of a queue, and the record of their attempts. The ids from 1 to `waiting` are in the queue, in that order,
 * and those up to `size` await a retry. Each completed job is replaced by a new one, so the backlog keeps its size.
 */
export class Backlog {
  readonly size: number;
  readonly waiting: number;
  readonly title: string;
  readonly #attempts = new Set<string>();
  #doubled: string | undefined;
  #firstAttempts = 0;
  #lastFirstAttempt = 0;

  constructor(scale: number) {
    this.size = Math.ceil(JOBS * scale);
    this.waiting = this.size - Math.floor(this.size / FAILING_EVERY);
    this.title = `${counted(this.size)} jobs`;
  }

  /** The time from the start of the fill of the retries until this one is due. */
  delayMsOf(id: number): number {
    return Math.round((RETRIES_DUE_MS * (id - this.waiting)) / (this.size - this.waiting));
  }

  /** Records an attempt after `failures` earlier ones, and returns whether it succeeds. */
  attempt(id: number, failures: number): boolean {
    const name = `attempt ${failures + 1} of job ${id}`;
    if (this.#attempts.has(name)) this.#doubled = name;
    this.#attempts.add(name);
    if (failures === 0 && id <= this.waiting) {
      this.#firstAttempts += 1;
      this.#lastFirstAttempt = Math.max(this.#lastFirstAttempt, id);
    }
    return failures > 0 || id % FAILING_EVERY !== 0;
  }

  /** Throws if a job was lost or doubled. No job may be running. `stored` is the number of jobs on the server. */
  check(stored: number): void {
    if (this.#doubled !== undefined) throw new Error(`${this.#doubled} has run twice`);
    requireEqual("the number of skipped jobs", this.#lastFirstAttempt - this.#firstAttempts, 0);
    requireEqual("the number of stored jobs", stored, this.size);
  }
}
