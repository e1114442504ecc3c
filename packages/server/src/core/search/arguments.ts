import { latin1 } from "../base/index.ts";
import { checkLimit, shown } from "./errors.ts";
import { NAME_BYTES_MAX } from "./limits.ts";
import { SearchError } from "./model.ts";

/** No keyword or integer is this long. */
const WORD_BYTES_MAX = 128;

export const wordOf = (arg: Uint8Array): string =>
  latin1(arg.length > WORD_BYTES_MAX ? arg.subarray(0, WORD_BYTES_MAX) : arg);

export function nameOf(arg: Uint8Array): string {
  checkLimit(arg.length, NAME_BYTES_MAX, "bytes in a name or prefix");
  return latin1(arg);
}

export const badArguments = (option: string, problem: string): SearchError =>
  new SearchError(`Bad arguments for ${option}: ${problem}`);

/** Reads the arguments of a command in order. A method's `option` is the name under which it reports an error. */
export class Arguments {
  readonly #args: readonly Uint8Array[];
  #at = 0;

  constructor(args: readonly Uint8Array[]) {
    this.#args = args;
  }

  get isDone(): boolean {
    return this.#at === this.#args.length;
  }

  /** Returns the next argument in upper case without consuming it, or "" at the end. */
  peek(skipped = 0): string {
    const arg = this.#args[this.#at + skipped];
    return arg === undefined ? "" : wordOf(arg).toUpperCase();
  }

  /** Consumes the keyword if it comes next. */
  take(keyword: string): boolean {
    if (this.peek() !== keyword) return false;
    this.#at += 1;
    return true;
  }

  next(option: string): Uint8Array {
    const arg = this.#args[this.#at];
    if (arg === undefined) throw badArguments(option, "Expected an argument, but none provided");
    this.#at += 1;
    return arg;
  }

  keyword(option: string): string {
    return wordOf(this.next(option)).toUpperCase();
  }

  name(option: string): string {
    return nameOf(this.next(option));
  }

  /** Reads an integer that is not negative. */
  count(option: string): number {
    const word = wordOf(this.next(option));
    if (!/^\d{1,20}$/.test(word)) throw badArguments(option, "Could not convert argument to expected type");
    return Number(word);
  }

  /** Reads a count, and that many arguments. */
  list(option: string, countMax: number): Uint8Array[] {
    const count = this.count(option);
    if (count > this.#args.length - this.#at) throw badArguments(option, "Expected an argument, but none provided");
    checkLimit(count, countMax, `arguments of ${option}`);
    this.#at += count;
    return this.#args.slice(this.#at - count, this.#at);
  }

  /** Returns the error for the argument that was read last. */
  unknown(): SearchError {
    const arg = this.#args[this.#at - 1] as Uint8Array;
    return new SearchError(`Unknown argument \`${shown(wordOf(arg))}\``);
  }
}
