import { setTimeout as sleep } from "node:timers/promises";
import type { QueueLoad } from "./queue-load.ts";
import type { QueueProgram } from "./queue-program.ts";

/** With more writers, the default connection pools of the libraries would be exhausted. */
const WRITERS_PER_COMMAND = 2;
/** A writer mostly sleeps, so a hang usually catches the first of its two SETs. */
const WRITE_INTERVAL_MS = 100;

interface WriteTally {
  /** Keys whose last write was acknowledged. */
  readonly keys: number;
  /** Acknowledged SETs whose value is gone. */
  readonly undoneSets: number;
  readonly lostIncrs: number;
  readonly doubledIncrs: number;
  readonly longestWriteMs: number;
}

/** Has a program write new keys. It increments each counter once, and sets each other key twice in a row. */
export class QueueWrites {
  readonly name: string;
  readonly #program: QueueProgram;
  readonly #set: string[] = [];
  readonly #incremented: string[] = [];
  readonly #writers: readonly Promise<void>[];
  #keys = 0;
  #longestMs = 0;
  #recentLongestMs = 0;
  #isOver = false;

  constructor(program: QueueProgram) {
    this.name = program.name;
    this.#program = program;
    this.#writers = Array.from({ length: WRITERS_PER_COMMAND }).flatMap(() => [
      this.#repeat(async (key) => {
        // The second value must stay, also if the application has seen the first write fail.
        await this.#write("SET", key, "running");
        if (await this.#write("SET", key, "done")) this.#set.push(key);
      }),
      this.#repeat(async (key) => {
        if (await this.#write("INCR", key)) this.#incremented.push(key);
      }),
    ]);
  }

  /** Returns the duration of the longest write since the last call. */
  takeLongestWriteMs(): number {
    const longestMs = this.#recentLongestMs;
    this.#recentLongestMs = 0;
    return longestMs;
  }

  async stop(): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#writers);
  }

  async tally(load: QueueLoad): Promise<WriteTally> {
    const read = async (keys: readonly string[]): Promise<string[]> =>
      ((await load.call("MGET", ...keys)) as (Uint8Array | null)[]).map((value) => Buffer.from(value ?? []).toString());
    const states = await read(this.#set);
    const counts = (await read(this.#incremented)).map(Number);
    return {
      keys: states.length + counts.length,
      undoneSets: states.filter((state) => state !== "done").length,
      lostIncrs: counts.filter((count) => count === 0).length,
      doubledIncrs: counts.filter((count) => count > 1).length,
      longestWriteMs: Math.round(this.#longestMs),
    };
  }

  async #repeat(use: (key: string) => Promise<void>): Promise<void> {
    while (!this.#isOver) {
      this.#keys += 1;
      await use(`${this.name}:${this.#keys}`);
      await sleep(WRITE_INTERVAL_MS);
    }
  }

  async #write(...command: Parameters<QueueProgram["write"]>): Promise<boolean> {
    const startMs = performance.now();
    const isAcknowledged = await this.#program.write(...command);
    this.#recentLongestMs = Math.max(this.#recentLongestMs, performance.now() - startMs);
    this.#longestMs = Math.max(this.#longestMs, this.#recentLongestMs);
    return isAcknowledged;
  }
}
