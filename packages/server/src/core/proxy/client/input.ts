import { err } from "../../execution/commands/index.ts";
import { type InputBudget, Parsed, RequestParser } from "../../execution/resp/index.ts";
import { type Command, commandOf, refusedCommand } from "../wire/index.ts";

/** The parser needs no budget of its own, because the proxy limits all buffers together. */
const UNLIMITED: InputBudget = { reserve: () => true, release: () => undefined };

/** A client's commands that have not started. They are parsed only when they are needed. */
export class Input {
  readonly parser: RequestParser = new RequestParser(UNLIMITED);
  /** The size of the input that the parser has not got yet. */
  backlogBytes = 0;
  /** The size of the commands that the current job has taken. */
  takenBytes = 0;
  /** The backlog is `#chunks` from `#firstChunk` on. */
  #chunks: Uint8Array[] = [];
  #firstChunk = 0;
  /** The commands that are parsed but not taken, with the next one last. */
  #parsed: Command[] = [];

  get bufferedBytes(): number {
    return this.backlogBytes + this.takenBytes + this.parser.bufferedBytes + this.parser.spareBytes;
  }

  /** Takes ownership of the chunk. */
  push(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
    this.backlogBytes += chunk.length;
  }

  /** Returns the next command without taking it, or undefined if it has not arrived completely. */
  peek(): Command | undefined {
    if (this.#parsed.length === 0) this.#parse();
    return this.#parsed[this.#parsed.length - 1];
  }

  /** Takes the command that `peek` has returned. */
  take(): Command {
    const command = this.#parsed.pop() as Command;
    this.takenBytes += command.bytes.length;
    return command;
  }

  /** Returns commands that were taken and have not run. */
  putBack(commands: readonly Command[]): void {
    this.#parsed.push(...[...commands].reverse());
  }

  clear(): void {
    this.parser.close();
    this.#chunks = [];
    this.#firstChunk = 0;
    this.#parsed = [];
    this.backlogBytes = 0;
    this.takenBytes = 0;
  }

  #parse(): void {
    const { parser } = this;
    let result = parser.next();
    while (result === Parsed.needsInput && this.#refill()) result = parser.next();
    if (result === Parsed.command) this.#parsed.push(commandOf(parser));
    else if (result !== Parsed.needsInput)
      this.#parsed.push(refusedCommand(err(parser.errorText), result === Parsed.protocolError ? "last" : "read"));
  }

  #refill(): boolean {
    const chunk = this.#chunks[this.#firstChunk];
    if (chunk === undefined) return false;
    this.#firstChunk += 1;
    // Removing half of the array at a time keeps the cost linear, however many chunks there are.
    if (2 * this.#firstChunk >= this.#chunks.length) {
      this.#chunks = this.#chunks.slice(this.#firstChunk);
      this.#firstChunk = 0;
    }
    this.backlogBytes -= chunk.length;
    this.parser.push(chunk);
    return true;
  }
}
