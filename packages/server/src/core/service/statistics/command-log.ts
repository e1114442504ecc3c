import { utf8Bytes } from "../../base/index.ts";

/** The maximum of `slowlog-max-len` and of the lengths of the other logs. An entry takes up to 5 KiB. */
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
 * The latest slow or large commands. Arguments are truncated as in Redis, so an entry takes a few kilobytes at most.
 */
export class CommandLog {
  /** Oldest first. */
  readonly #entries: LoggedCommand[] = [];
  #nextId = 0;

  get length(): number {
    return this.#entries.length;
  }

  /** Copies `entry.args`. */
  add(entry: Omit<LoggedCommand, "id">, lengthMax: number): void {
    this.#entries.push({ ...entry, args: truncateArgs(entry.args), id: this.#nextId });
    this.#nextId += 1;
    this.trim(lengthMax);
  }

  trim(lengthMax: number): void {
    if (this.#entries.length > lengthMax) this.#entries.splice(0, this.#entries.length - lengthMax);
  }

  /** Returns up to `count` entries, newest first. */
  latest(count: number): LoggedCommand[] {
    return this.#entries.slice(Math.max(0, this.#entries.length - count)).reverse();
  }

  reset(): void {
    this.#entries.length = 0;
  }
}

function truncateArgs(args: readonly Uint8Array[]): Uint8Array[] {
  if (args.length <= SLOWLOG_ARGS_MAX) return args.map(truncateArg);
  const shown = args.slice(0, SLOWLOG_ARGS_MAX - 1).map(truncateArg);
  return [...shown, utf8Bytes(`... (${args.length - shown.length} more arguments)`)];
}

function truncateArg(arg: Uint8Array): Uint8Array {
  const more = arg.length - SLOWLOG_ARG_BYTES_MAX;
  if (more <= 0) return arg.slice();
  const note = utf8Bytes(`... (${more} more bytes)`);
  const bytes = new Uint8Array(SLOWLOG_ARG_BYTES_MAX + note.length);
  bytes.set(arg.subarray(0, SLOWLOG_ARG_BYTES_MAX));
  bytes.set(note, SLOWLOG_ARG_BYTES_MAX);
  return bytes;
}
