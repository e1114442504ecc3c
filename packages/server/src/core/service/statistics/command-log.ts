import { ByteReader, ByteWriter, utf8Bytes } from "../../base/index.ts";
import type { CommandClient } from "./timed-command.ts";

/** The maximum of `slowlog-max-len` and of the lengths of the other logs. An entry takes up to 8 KiB. */
export const SLOWLOG_LENGTH_MAX = 10_000;
/** The maximum number of arguments in an entry, as in Redis. */
export const SLOWLOG_ARGS_MAX = 32;
/** The maximum number of bytes that an entry keeps of an argument, as in Redis. */
export const SLOWLOG_ARG_BYTES_MAX = 128;

export interface LoggedCommand {
  /** Ids are never reused, not even after SLOWLOG RESET. */
  readonly id: number;
  readonly atSeconds: number;
  /** The microseconds from arrival to reply, or the size of a large request or reply in bytes. */
  readonly value: number;
  readonly args: readonly Uint8Array[];
  readonly address: string;
  readonly name: string;
}

/**
 * The latest slow or large commands, with their arguments truncated as in Redis.
 *
 * On an overloaded node nearly all commands are slow, so adding one must be cheap. The log is therefore a ring buffer
 * that reuses the memory of its oldest entry, and the arguments are formatted only when the log is read.
 */
export class CommandLog {
  #entries: Entry[] = [];
  /** The index of the oldest entry. It is 0 until the log is full. */
  #oldest = 0;
  #nextId = 0;

  get length(): number {
    return this.#entries.length;
  }

  /** Copies `args`, which include the command's name. */
  add(args: readonly Uint8Array[], value: number, client: CommandClient, atSeconds: number, lengthMax: number): void {
    this.#takeEntry(lengthMax)?.set(this.#nextId, args, value, client, atSeconds);
    this.#nextId += 1;
  }

  /** Returns the entry for the newest command, or undefined if `lengthMax` is 0. */
  #takeEntry(lengthMax: number): Entry | undefined {
    if (this.#entries.length !== lengthMax) this.trim(lengthMax);
    if (this.#entries.length < lengthMax) {
      this.#entries.push(new Entry());
      return this.#entries.at(-1);
    }
    if (lengthMax === 0) return undefined;
    const entry = this.#entries[this.#oldest];
    this.#oldest = (this.#oldest + 1) % lengthMax;
    return entry;
  }

  /** Keeps the newest `lengthMax` entries, and moves the oldest of them to index 0. */
  trim(lengthMax: number): void {
    if (this.#oldest === 0 && this.#entries.length <= lengthMax) return;
    this.#entries = this.#newest(lengthMax).reverse();
    this.#oldest = 0;
  }

  /** Returns up to `count` entries, newest first. */
  latest(count: number): LoggedCommand[] {
    return this.#newest(count).map((entry) => entry.read());
  }

  reset(): void {
    this.trim(0);
  }

  #newest(count: number): Entry[] {
    const { length } = this.#entries;
    const entryAt = (age: number): Entry => this.#entries[(this.#oldest + length - 1 - age) % length] as Entry;
    return Array.from({ length: Math.min(count, length) }, (_, age) => entryAt(age));
  }
}

/** If a command has too many arguments, a note takes the place of the last one that would fit. */
const shownArgCount = (argCount: number): number => (argCount > SLOWLOG_ARGS_MAX ? SLOWLOG_ARGS_MAX - 1 : argCount);

class Entry {
  #id = 0;
  #atSeconds = 0;
  #value = 0;
  #address = "";
  #name = "";
  #argCount = 0;
  /** For each argument that is shown, its full length as a u32, followed by its first SLOWLOG_ARG_BYTES_MAX bytes. */
  readonly #args: ByteWriter = new ByteWriter();

  set(id: number, args: readonly Uint8Array[], value: number, client: CommandClient, atSeconds: number): void {
    this.#id = id;
    this.#atSeconds = atSeconds;
    this.#value = value;
    this.#address = client.address;
    this.#name = client.name;
    this.#argCount = args.length;
    this.#args.reset();
    for (let at = 0; at < shownArgCount(args.length); at += 1) {
      const arg = args[at] as Uint8Array;
      this.#args.u32(arg.length);
      this.#args.bytes(arg.length > SLOWLOG_ARG_BYTES_MAX ? arg.subarray(0, SLOWLOG_ARG_BYTES_MAX) : arg);
    }
  }

  read(): LoggedCommand {
    // The bytes are copied, because a reply may still refer to them when this entry is reused.
    const input = new ByteReader(this.#args.copy());
    const args = Array.from({ length: shownArgCount(this.#argCount) }, () => readArg(input));
    if (args.length < this.#argCount) args.push(utf8Bytes(`... (${this.#argCount - args.length} more arguments)`));
    return {
      id: this.#id,
      atSeconds: this.#atSeconds,
      value: this.#value,
      args,
      address: this.#address,
      name: this.#name,
    };
  }
}

function readArg(input: ByteReader): Uint8Array {
  const length = input.u32();
  const shown = input.take(Math.min(length, SLOWLOG_ARG_BYTES_MAX));
  if (shown.length === length) return shown;
  return Uint8Array.of(...shown, ...utf8Bytes(`... (${length - shown.length} more bytes)`));
}
