/**
 * A transaction is encoded as the single argument of an internal EXEC command (docs/formats/entry.md). A block is a u32
 * length followed by that many bytes.
 *
 *   u8 format version. Its highest bit is set if the sender can split the transaction.
 *   u32 number of watched keys, and for each: block key | u64 version of its row, or 0 if the key was missing
 *   u32 number of commands, and for each: u16 opcode | u32 number of arguments | a block for each argument
 *     The opcode of a bounded command has its highest bit set.
 *   in versions 2 and 3: u8 database of each watched key, and then of each command
 *   in version 3: u64 time at which a field of a watched hash expires
 */

import {
  ByteReader,
  ByteWriter,
  DATABASES,
  REQUEST_LIMITS,
  type RequestLimits,
  ShortInput,
  u32At,
} from "../../../../base/index.ts";
import type { CommandSpec, QueuedCommand, TransactionBody, TransactionCosts } from "../../types.ts";
import { lastKeyIndex } from "./validate.ts";

const VERSION = 1;
/** The transaction uses more than one database. */
const VERSION_DATABASES = 2;
/** A watched hash has a field that expires at a known time. Only a shard at level 3 reports such a time to WATCH. */
const VERSION_EXPIRY = 3;
const BLOCK_HEADER_BYTES = 4;
const COMMAND_HEADER_BYTES = 6;
const WATCHED_HEADER_BYTES = 12;
/** The format version, the two counts and the expiry time. */
const FIXED_BYTES = 17;

const BOUNDED = 0x8000;
const SPLITTABLE = 0x80;

const plainOpcodeOf = (opcode: number): number => opcode % BOUNDED;

/** A watched key and the version that its row had at the time of WATCH. */
export interface Watched {
  readonly key: Uint8Array;
  readonly version: number;
  /** The default is the database of the transaction. */
  readonly database?: number;
}

export interface Transaction {
  readonly watched: readonly Watched[];
  /** The transaction is aborted from this log time on, because a field of a watched hash has expired. 0 means never. */
  readonly watchedUntilMs: number;
  readonly commands: QueuedCommands;
  /** A proxy has made it of several commands or transactions, and can send them separately instead. */
  readonly isSplittable: boolean;
}

/** Encodes the commands of a transaction as they are queued. Their arguments are copied. */
export class TransactionEncoder {
  readonly #commands: ByteWriter = new ByteWriter(256);
  /** The database of each command. */
  readonly #databases: number[] = [];
  readonly #limits: RequestLimits;

  constructor(limits: RequestLimits = REQUEST_LIMITS) {
    this.#limits = limits;
  }

  get count(): number {
    return this.#databases.length;
  }

  get bytes(): number {
    return this.#commands.length;
  }

  /** Appends a command. Returns false, without appending it, if the transaction would become too large. */
  add(opcode: number, args: readonly Uint8Array[], database = 0, isBounded = false): boolean {
    let bytes = COMMAND_HEADER_BYTES;
    for (const arg of args) bytes += BLOCK_HEADER_BYTES + arg.length;
    const { transactionCommandsMax, transactionBytesMax } = this.#limits;
    if (this.count >= transactionCommandsMax || this.bytes + bytes > transactionBytesMax) return false;
    const out = this.#commands;
    out.u16(isBounded ? opcode + BOUNDED : opcode);
    out.u32(args.length);
    for (const arg of args) out.block(arg);
    this.#databases.push(database);
    return true;
  }

  /**
   * Returns the argument of the internal EXEC command. If all keys and commands use one database, the encoding omits
   * the databases, and the transaction runs in that of the EXEC command. `namesDatabases` includes them anyway.
   */
  finish(watched: readonly Watched[], watchedUntilMs = 0, namesDatabases = false, isSplittable = false): Uint8Array {
    const databases = [...watched.map(({ database = 0 }) => database), ...this.#databases];
    const isMixed = namesDatabases || databases.some((database) => database !== databases[0]);
    const watchedBytes = watched.reduce((sum, { key }) => sum + key.length + WATCHED_HEADER_BYTES, 0);
    // The buffer never has to grow, and is not copied again.
    const out = new ByteWriter(FIXED_BYTES + watchedBytes + this.bytes + databases.length);
    const format = watchedUntilMs > 0 ? VERSION_EXPIRY : isMixed ? VERSION_DATABASES : VERSION;
    out.u8(isSplittable ? format + SPLITTABLE : format);
    out.u32(watched.length);
    for (const { key, version } of watched) {
      out.block(key);
      out.u64(version);
    }
    out.u32(this.count);
    out.bytes(this.#commands.view());
    if (format >= VERSION_DATABASES) for (const database of databases) out.u8(database);
    if (format === VERSION_EXPIRY) out.u64(watchedUntilMs);
    return out.view();
  }
}

/** Returns the number of watched keys in a valid transaction. */
export const watchedCountOf = (bytes: Uint8Array): number => u32At(bytes, 1);

/** Returns `Transaction.isSplittable` of a valid transaction. */
export const isSplittableTransaction = (bytes: Uint8Array): boolean => (bytes[0] as number) >= SPLITTABLE;

/**
 * Decodes a transaction, whose keys and arguments are views of `bytes`. Returns undefined if the input is malformed or
 * contains an unknown opcode.
 */
export function decodeTransaction(
  bytes: Uint8Array,
  commandOf: (opcode: number) => CommandSpec | undefined,
): Transaction | undefined {
  const input = new ByteReader(bytes);
  try {
    const format = input.u8() % SPLITTABLE;
    if (format < VERSION || format > VERSION_EXPIRY) return undefined;
    const watched: Watched[] = [];
    for (let left = input.u32(); left > 0; left -= 1) watched.push({ key: input.block(), version: input.u64() });
    const count = input.u32();
    const { at } = input;
    if (watched.length > REQUEST_LIMITS.watchedKeysMax || count > REQUEST_LIMITS.transactionCommandsMax)
      return undefined;
    for (let left = count; left > 0; left -= 1) {
      if (commandOf(plainOpcodeOf(input.u16())) === undefined) return undefined;
      for (let more = input.u32(); more > 0; more -= 1) input.skip(input.u32());
    }
    const databases = format === VERSION ? undefined : input.take(watched.length + count);
    const watchedUntilMs = format === VERSION_EXPIRY ? input.u64() : 0;
    if (input.remaining > 0 || databases?.some((database) => database >= DATABASES) === true) return undefined;
    return {
      watched:
        databases === undefined
          ? watched
          : watched.map((key, position) => ({ ...key, database: databases[position] as number })),
      watchedUntilMs,
      isSplittable: isSplittableTransaction(bytes),
      commands: new QueuedCommands(bytes, at, count, databases?.subarray(watched.length), commandOf),
    };
  } catch (error) {
    if (error instanceof ShortInput) return undefined;
    throw error;
  }
}

/**
 * Decodes the commands lazily. Keeping thousands of them in memory would cost more in garbage collection than running
 * them.
 */
class QueuedCommands implements TransactionBody {
  costs?: TransactionCosts;
  readonly length: number;
  readonly #bytes: Uint8Array;
  readonly #at: number;
  readonly #databases: Uint8Array | undefined;
  readonly #commandOf: (opcode: number) => CommandSpec | undefined;

  constructor(
    bytes: Uint8Array,
    at: number,
    count: number,
    databases: Uint8Array | undefined,
    commandOf: (opcode: number) => CommandSpec | undefined,
  ) {
    this.#bytes = bytes;
    this.#at = at;
    this.length = count;
    this.#databases = databases;
    this.#commandOf = commandOf;
  }

  /** Returns the keys of all commands. */
  keys(): Uint8Array[] {
    const input = new ByteReader(this.#bytes, this.#at);
    const keys: Uint8Array[] = [];
    for (let left = this.length; left > 0; left -= 1) {
      const spec = this.#commandOf(plainOpcodeOf(input.u16())) as CommandSpec;
      const count = input.u32();
      if (spec.keysIn !== undefined) {
        for (const key of spec.keysIn(Array.from({ length: count }, () => input.block()))) keys.push(key);
        continue;
      }
      const { first, step } = spec.keys;
      const last = first === 0 ? -1 : lastKeyIndex(spec.keys, count);
      for (let at = 0; at < count; at += 1) {
        if (at >= first - 1 && at <= last && (at - first + 1) % step === 0) keys.push(input.block());
        else input.skip(input.u32());
      }
    }
    return keys;
  }

  *[Symbol.iterator](): Generator<QueuedCommand, void> {
    const input = new ByteReader(this.#bytes, this.#at);
    for (let position = 0; position < this.length; position += 1) {
      const opcode = input.u16();
      const spec = this.#commandOf(plainOpcodeOf(opcode)) as CommandSpec;
      const args = new Array<Uint8Array>(input.u32());
      for (let at = 0; at < args.length; at += 1) args[at] = input.block();
      const database = this.#databases?.[position];
      const command = database === undefined ? { spec, args } : { spec, args, database };
      yield opcode < BOUNDED ? command : { ...command, isBounded: true };
    }
  }
}
