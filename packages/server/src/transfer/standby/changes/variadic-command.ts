import type { Command, Word } from "../../data/index.ts";
import { CHUNK_BYTES, STEP_MEMBERS_MAX } from "../../data/limits.ts";

/** Collects the elements for a command such as SADD, and splits them into commands of a bounded size. */
export class VariadicCommand {
  readonly #start: Command;
  #words: Word[] = [];
  #count = 0;
  #bytes = 0;

  constructor(...start: Command) {
    this.#start = start;
  }

  /** Adds the words of one element. Returns true if the command is full, and the caller must `take` it. */
  add(...words: Command): boolean {
    this.#words.push(...words);
    this.#count += 1;
    for (const { length } of words) this.#bytes += length;
    return this.#count >= STEP_MEMBERS_MAX || this.#bytes >= CHUNK_BYTES;
  }

  /** Returns the command for the elements since the last call, if there are any. */
  take(): Command[] {
    const words = this.#words;
    [this.#words, this.#count, this.#bytes] = [[], 0, 0];
    return words.length === 0 ? [] : [[...this.#start, ...words]];
  }
}
