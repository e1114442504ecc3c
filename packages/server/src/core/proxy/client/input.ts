import { concatBytes } from "../../base/index.ts";
import { err } from "../../execution/commands/index.ts";
import { type InputBudget, Parsed, RequestParser } from "../../execution/resp/index.ts";
import { changesDatabases, type Footprint, footprintOf } from "../order/index.ts";
import { type Command, commandOf, refusedCommand } from "../wire/index.ts";

/** The parser needs no budget of its own, because the proxy limits all buffers together. */
const UNLIMITED: InputBudget = { reserve: () => true, release: () => undefined };

/** More input than this is not parsed ahead to find its keys. Only a client that reads late has that much. */
const LOOK_AHEAD_BYTES_MAX = 4 * 1024 * 1024;
/** A client logs in with one of its first jobs. One that has not by then cannot hold up other clients' writes. */
const JOBS_BEFORE_LOGIN_MAX = 3;

/** A client's commands that have not completed. They are parsed only when they are needed. */
export class Input {
  readonly parser: RequestParser = new RequestParser(UNLIMITED);
  /** The commands that the current job has taken. */
  taken: Command[] = [];
  /** One of those must be sent to the proxy's node. */
  isPinned = false;
  /** One of those changes whole databases. */
  hasTakenAllKeys = false;
  takenBytes = 0;
  #parsedBytes = 0;
  /** The size of the input that the parser has not got yet. */
  #unparsedBytes = 0;
  /** The first input, until the client has logged in. The parser cannot look ahead then, because its limits will change. */
  #beforeLogin: { readonly chunks: Uint8Array[]; bytes: number; jobs: number } | undefined = {
    chunks: [],
    bytes: 0,
    jobs: 0,
  };
  /** The backlog is `#chunks` from `#firstChunk` on. */
  #chunks: Uint8Array[] = [];
  #firstChunk = 0;
  /** The commands that are parsed but not taken are `#parsed` from `#firstParsed` on. */
  #parsed: Command[] = [];
  #firstParsed = 0;
  /** The commands that have been parsed since `footprint`, while `addedFootprint` may follow. */
  #added: Command[] | undefined;
  /** The parser has met QUIT or a protocol error. */
  #hasEnded = false;

  /** The size of the input that waits for a job. */
  get backlogBytes(): number {
    return this.#unparsedBytes + this.#parsedBytes;
  }

  /** Unlike `backlogBytes`, this includes the chunk that the parser is in. */
  get untakenBytes(): number {
    return this.backlogBytes + this.parser.bufferedBytes;
  }

  get bufferedBytes(): number {
    return this.untakenBytes + this.takenBytes + this.parser.spareBytes;
  }

  setAuthenticated(isAuthenticated: boolean): void {
    this.parser.unauthenticated = !isAuthenticated;
    if (isAuthenticated) this.#beforeLogin = undefined;
  }

  /** Takes ownership of the chunk. */
  push(chunk: Uint8Array): void {
    this.#chunks.push(chunk);
    this.#unparsedBytes += chunk.length;
    const kept = this.#beforeLogin;
    if (kept === undefined || kept.bytes > LOOK_AHEAD_BYTES_MAX / 2) return;
    kept.chunks.push(chunk);
    kept.bytes += chunk.length;
  }

  /**
   * Returns a command without taking it, or undefined if it has not arrived completely. The caller must have seen the
   * `skipped` ones before it, and none of them may change how the input is parsed.
   */
  peek(skipped = 0): Command | undefined {
    const at = this.#firstParsed + skipped;
    return at < this.#parsed.length ? this.#parsed[at] : this.#parse();
  }

  /** Takes the command that `peek` has returned. */
  take(): Command {
    const command = this.#parsed[this.#firstParsed] as Command;
    this.#firstParsed += 1;
    this.#parsedBytes -= command.bytes.length;
    this.takenBytes += command.bytes.length;
    this.taken.push(command);
    this.isPinned ||= command.isPinned;
    this.hasTakenAllKeys ||= changesDatabases(command);
    return command;
  }

  /** Returns commands that were taken and have not run. */
  putBack(commands: readonly Command[]): void {
    this.#parsed = [...commands, ...this.#parsed.slice(this.#firstParsed)];
    this.#firstParsed = 0;
    for (const { bytes } of commands) this.#parsedBytes += bytes.length;
  }

  /** The commands that were taken have completed, or will never run. */
  forgetTaken(): void {
    this.taken = [];
    if (2 * this.#firstParsed >= this.#parsed.length) {
      this.#parsed = this.#parsed.slice(this.#firstParsed);
      this.#firstParsed = 0;
    }
    this.#added = undefined;
    this.takenBytes = 0;
    this.isPinned = false;
    this.hasTakenAllKeys = false;
    const kept = this.#beforeLogin;
    if (kept === undefined) return;
    kept.jobs += 1;
    if (kept.jobs >= JOBS_BEFORE_LOGIN_MAX && this.parser.unauthenticated) this.#beforeLogin = undefined;
  }

  /** Whether more commands than this wait for a job. Those of a client that has not logged in cannot be counted. */
  hasBacklogBeyond(count: number): boolean {
    if (this.parser.unauthenticated) return false;
    this.#parseAhead(count + 1);
    return this.#parsed.length - this.#firstParsed > count || this.isTooLongToScan;
  }

  /** Returns the first commands that wait for a job. The client must have logged in. */
  backlogUpTo(count: number): Command[] {
    this.#parseAhead(count);
    return this.#parsed.slice(this.#firstParsed, this.#firstParsed + count);
  }

  /** Whether `footprint` leaves out some input because of its size. */
  get isTooLongToScan(): boolean {
    return this.backlogBytes > LOOK_AHEAD_BYTES_MAX && this.#unparsedBytes > 0 && !this.parser.unauthenticated;
  }

  /** Returns the keys of the writes that have arrived and not completed, or undefined if there are none. */
  footprint(): Footprint | undefined {
    const commands = this.unfinished();
    if (this.#beforeLogin === undefined && !this.parser.unauthenticated) this.#added = [];
    return footprintOf(commands);
  }

  /** Returns the commands that have arrived and not completed, as far as they can be parsed ahead. */
  unfinished(): Command[] {
    if (this.#beforeLogin !== undefined) {
      const copy = new Input();
      copy.setAuthenticated(true);
      copy.push(concatBytes(this.#beforeLogin.chunks));
      return copy.unfinished();
    }
    if (this.parser.unauthenticated) return [];
    this.#parseAhead();
    return [...this.taken, ...this.#parsed.slice(this.#firstParsed)];
  }

  /** Like `footprint`, but it may leave out what either method has returned before. */
  addedFootprint(): Footprint | undefined {
    if (this.#added === undefined) return this.footprint();
    this.#parseAhead();
    return footprintOf(this.#added.splice(0));
  }

  #parseAhead(commandsMax: number = Number.POSITIVE_INFINITY): void {
    while (!this.#hasEnded && this.#parsedBytes <= LOOK_AHEAD_BYTES_MAX)
      if (this.#parsed.length - this.#firstParsed >= commandsMax || this.#parse() === undefined) return;
  }

  clear(): void {
    this.parser.close();
    this.#chunks = [];
    this.#firstChunk = 0;
    this.#parsed = [];
    this.#unparsedBytes = 0;
    this.#parsedBytes = 0;
    this.#beforeLogin = undefined;
    this.forgetTaken();
  }

  #parse(): Command | undefined {
    const { parser } = this;
    let result = parser.next();
    while (result === Parsed.needsInput && this.#refill()) result = parser.next();
    if (result === Parsed.needsInput) return undefined;
    const command =
      result === Parsed.command
        ? commandOf(parser)
        : refusedCommand(err(parser.errorText), result === Parsed.protocolError ? "last" : "read");
    this.#parsedBytes += command.bytes.length;
    this.#hasEnded ||= command.kind === "last";
    this.#added?.push(command);
    this.#parsed.push(command);
    return command;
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
    this.#unparsedBytes -= chunk.length;
    this.parser.push(chunk);
    return true;
  }
}
