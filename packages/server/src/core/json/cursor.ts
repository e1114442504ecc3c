import { JsonError } from "./limits.ts";

export const isDigit = (character: string): boolean => character >= "0" && character <= "9";

/** The parsers are recursive, and a stack overflow would not happen at the same depth on all replicas. */
export const NESTING_MAX = 32;

export const errorAt = (subject: string, at: number, problem: string): JsonError =>
  new JsonError(`invalid ${subject} at offset ${at}: ${problem}`);

/** A position in the source of a path or a regular expression. The source has one character for each byte. */
export class Cursor {
  at = 0;
  readonly #source: string;
  readonly #subject: string;
  #nesting = 0;

  /** `subject` names the source in errors. */
  constructor(source: string, subject: string) {
    this.#source = source;
    this.#subject = subject;
  }

  /** Returns a character without consuming it, or "" at the end. */
  peek(ahead = 0): string {
    return this.#source.charAt(this.at + ahead);
  }

  isAt(token: string): boolean {
    return this.#source.startsWith(token, this.at);
  }

  /** Consumes the token if it comes next. */
  take(token: string): boolean {
    if (!this.isAt(token)) return false;
    this.at += token.length;
    return true;
  }

  takeWhile(accepts: (character: string) => boolean): string {
    const start = this.at;
    while (this.at < this.#source.length && accepts(this.peek())) this.at += 1;
    return this.#source.slice(start, this.at);
  }

  expect(token: string): void {
    if (!this.take(token)) throw this.error(`expected '${token}'`);
  }

  /** Runs `parse` one level of nesting deeper. */
  nested<Result>(parse: () => Result): Result {
    if (this.#nesting === NESTING_MAX) throw this.error(`more than ${NESTING_MAX} levels of nesting`);
    this.#nesting += 1;
    const result = parse();
    this.#nesting -= 1;
    return result;
  }

  error(problem: string, at: number = this.at): JsonError {
    return errorAt(this.#subject, at, problem);
  }
}
