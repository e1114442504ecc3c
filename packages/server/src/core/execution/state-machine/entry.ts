/**
 * The format of a Raft entry, which holds the commands that a shard's leader proposes together (docs/formats/entry.md).
 * The same bytes are replicated, logged and applied. Golden files guard the format.
 *
 *   u8 version · u64 leader timestamp (ms) · u16 count · count × command
 *   command: u16 opcode · u16 slot · u64 session · [u32 pipeline] · [if session: u64 sequence · u64 acknowledged below]
 *            · args · [u8 database]
 *   args: u16 count · count × (u32 length · bytes)
 */

import {
  ByteReader,
  ByteWriter,
  DATABASES,
  databaseOf,
  SherdError,
  ShortInput,
  type Slot,
  smallCopy,
  slot as toSlot,
  u16At,
  u32At,
  withDatabaseNumber,
} from "../../base/index.ts";
import { WHOLE_SHARE } from "./limits/memory-share.ts";

const VERSION = 1;
const HEADER_BYTES = 11;
const TIME_OFFSET = 1;
const COUNT_OFFSET = 9;
/** The size of a command without a session and without arguments. */
const COMMAND_BYTES_MIN = 14;

export const NO_SESSION = 0;

/**
 * The pipelined writes of one connection share a pipeline id from 1 to PIPELINE_ID_MAX (see `PipelineOrderFeature`).
 */
export const NO_PIPELINE = 0;
export const PIPELINE_ID_MAX: number = 2 ** 30 - 1;
/** This bit in the upper half of the session field says that a pipeline id follows. It needs format level 3. */
const HAS_PIPELINE_ID = 0x2000_0000;
/** This bit in the same half is `DecodedCommand.isDiskFull`. It needs format level 4. */
const IS_DISK_FULL = 0x1000_0000;
/** This bit is `DecodedCommand.isOverCeiling`. It needs format level 4. */
const IS_OVER_CEILING = 0x0800_0000;
/** These six bits are `DecodedCommand.memoryShare`. They need the rule `logsMemoryShare`. */
const MEMORY_SHARE = 0x07e0_0000;
const MEMORY_SHARE_SHIFT = 21;
const SESSION_FLAGS = HAS_PIPELINE_ID | IS_DISK_FULL | IS_OVER_CEILING | MEMORY_SHARE;

/** The low 14 bits of a `Slot` are the hash slot. The next bit says that the command has keys in several slots. */
const SLOT_BITS = 0x7fff;
const HAS_DATABASE = 0x8000;

/**
 * Returns the u16 that is stored for a slot. A database other than 0 is stored in a separate byte after the arguments.
 */
export const slotField = (slot: Slot): number => (slot <= SLOT_BITS ? slot : (slot & SLOT_BITS) | HAS_DATABASE);

export function encodeDatabase(out: ByteWriter, slot: Slot): void {
  if (slot > SLOT_BITS) out.u8(databaseOf(slot));
}

/** `field` is the command's slot field. Throws a RangeError for an invalid database number. */
export function decodeDatabase(input: ByteReader, field: number): Slot {
  if (field <= SLOT_BITS) return toSlot(field);
  const database = input.u8();
  if (database === 0 || database >= DATABASES) throw new RangeError(`database ${database}`);
  return withDatabaseNumber(database, toSlot(field & SLOT_BITS));
}

/**
 * Identifies a command, so that the shard recognizes a retry and does not run it twice (see `SessionFeature`).
 * `session` is NO_SESSION for a command that is never retried.
 */
export interface SessionHeader {
  readonly session: number;
  readonly sequence: number;
  /** The sender has received the replies of all lower sequence numbers, so the session may drop them. */
  readonly ackedBelow: number;
  /**
   * True if a client sent the session id. A client can send any id, so its command must never run in a session that a
   * node uses for forwarding.
   */
  readonly isFromClient?: boolean;
}

/** The flag for `isFromClient`, which is stored in the highest bit of `ackedBelow`. */
const FROM_CLIENT = 0x8000_0000;

/** Writes the fields that follow a session id other than NO_SESSION. */
export function encodeSequence(out: ByteWriter, { sequence, ackedBelow, isFromClient }: SessionHeader): void {
  out.u64(sequence);
  out.u64(ackedBelow);
  if (isFromClient === true) out.patchU32(out.length - 4, Math.floor(ackedBelow / 2 ** 32) + FROM_CLIENT);
}

/**
 * Decodes the result of `encodeSequence`, and stores the fields in `sessionHeader`. Throws ShortInput if a number is
 * out of range.
 */
export function decodeSequence(
  input: ByteReader,
  sessionHeader: Pick<DecodedCommand, "session" | "sequence" | "ackedBelow" | "isFromClient">,
): void {
  sessionHeader.sequence = input.u64();
  const low = input.u32();
  const high = input.u32();
  sessionHeader.isFromClient = high >= FROM_CLIENT;
  sessionHeader.ackedBelow = (high % FROM_CLIENT) * 2 ** 32 + low;
  if (!Number.isSafeInteger(sessionHeader.ackedBelow))
    throw new ShortInput("The acknowledged sequence number is too large.");
}

/**
 * This value of the u16 count says that a u32 count follows. Only the messages that forward a command need it. In the
 * log, such a long command is split into parts (`StagingFeature`).
 */
const MANY_ARGS = 0xffff;

export function encodeCommandArgs(out: ByteWriter, args: readonly Uint8Array[]): void {
  out.u16(Math.min(args.length, MANY_ARGS));
  if (args.length >= MANY_ARGS) out.u32(args.length);
  for (let i = 0; i < args.length; i += 1) out.block(args[i] as Uint8Array);
}

export function decodeCommandArgs(input: ByteReader): Uint8Array[] {
  let count = input.u16();
  if (count === MANY_ARGS) {
    count = input.u32();
    if (count * 4 > input.remaining) throw new ShortInput(`expected ${count} arguments in ${input.remaining} bytes`);
  }
  const args = new Array<Uint8Array>(count);
  for (let i = 0; i < count; i += 1) args[i] = input.block();
  return args;
}

const INITIAL_BUFFER_BYTES = 4 * 1024;
const REUSED_BUFFER_BYTES_MAX = 512 * 1024;

/** Encodes commands as they arrive, until `finish` returns the entry. One encoder is reused for all entries. */
export class EntryEncoder {
  #out: ByteWriter = new ByteWriter(INITIAL_BUFFER_BYTES);
  #count = 0;

  constructor() {
    this.#startEntry();
  }

  get count(): number {
    return this.#count;
  }

  get bytes(): number {
    return this.#out.length;
  }

  add(
    opcode: number,
    slot: Slot,
    sessionHeader: SessionHeader | undefined,
    args: readonly Uint8Array[],
    pipelineId: number = NO_PIPELINE,
    isDiskFull = false,
    isOverCeiling = false,
    memoryShare: number = WHOLE_SHARE,
  ): void {
    const out = this.#out;
    const session = sessionHeader === undefined ? NO_SESSION : sessionHeader.session;
    out.u16(opcode);
    out.u16(slotField(slot));
    const flags =
      (pipelineId === NO_PIPELINE ? 0 : HAS_PIPELINE_ID) |
      (isDiskFull ? IS_DISK_FULL : 0) |
      (isOverCeiling ? IS_OVER_CEILING : 0) |
      (memoryShare << MEMORY_SHARE_SHIFT);
    if (flags === 0) out.u64(session);
    else {
      out.u32(session >>> 0);
      out.u32(Math.floor(session / 2 ** 32) | flags);
      if (pipelineId !== NO_PIPELINE) out.u32(pipelineId);
    }
    if (sessionHeader !== undefined && session !== NO_SESSION) encodeSequence(out, sessionHeader);
    encodeCommandArgs(out, args);
    encodeDatabase(out, slot);
    this.#count += 1;
  }

  /** Returns the entry's bytes, which then belong to the caller, and empties the encoder. */
  finish(logTimeMs: number): Uint8Array {
    const out = this.#out;
    // For a large entry, the caller gets the buffer itself. That saves a copy and keeps the encoder small.
    const isLarge = out.length > REUSED_BUFFER_BYTES_MAX;
    out.patchU32(TIME_OFFSET, logTimeMs % 2 ** 32);
    out.patchU32(TIME_OFFSET + 4, Math.floor(logTimeMs / 2 ** 32));
    out.patchU16(COUNT_OFFSET, this.#count);
    const entry = isLarge ? out.view() : smallCopy(out.view());
    if (isLarge) this.#out = new ByteWriter(INITIAL_BUFFER_BYTES);
    this.#startEntry();
    return entry;
  }

  #startEntry(): void {
    this.#out.reset();
    this.#out.u8(VERSION);
    this.#out.u64(0);
    this.#out.u16(0);
    this.#count = 0;
  }
}

/** One decoded command. Its arguments are views of the entry's bytes, and the decoder reuses the object. */
export interface DecodedCommand {
  opcode: number;
  slot: Slot;
  session: number;
  sequence: number;
  ackedBelow: number;
  isFromClient: boolean;
  pipelineId: number;
  /** The leader's disk was nearly full. The command fails without effect if one of its scripts tries to add data. */
  isDiskFull: boolean;
  /** See `CommandContext.isOverCeiling`. */
  isOverCeiling: boolean;
  /** The part of the limits on memory that the leader's budget holds (see `memoryShareOf`). */
  memoryShare: number;
  args: Uint8Array[];
}

/** Receives a command's first argument, which is usually its key, as the range `bytes[from, to)`. */
export interface FirstArgumentVisitor {
  onFirstArgument(opcode: number, slot: Slot, bytes: Uint8Array, from: number, to: number): void;
}

/**
 * Iterates over the commands of an entry: call `open`, then `next` until it returns false. One decoder is reused for
 * all entries.
 */
export class EntryDecoder {
  #input: ByteReader = new ByteReader(new Uint8Array(0));
  #commandsLeft = 0;
  #location: string | (() => string) = "";
  logTimeMs = 0;
  readonly command: DecodedCommand = {
    opcode: 0,
    slot: toSlot(0),
    session: NO_SESSION,
    sequence: 0,
    ackedBelow: 0,
    isFromClient: false,
    pipelineId: NO_PIPELINE,
    isDiskFull: false,
    isOverCeiling: false,
    memoryShare: WHOLE_SHARE,
    args: [],
  };

  /** `location` names the group and the index, for the error about an entry that cannot be decoded. */
  open(data: Uint8Array, location: string | (() => string)): void {
    this.#location = location;
    this.#input = new ByteReader(data);
    if (data.length < HEADER_BYTES) throw this.#unreadable("shorter than its header");
    const version = this.#input.u8();
    if (version !== VERSION) throw this.#unreadable(`version ${version}`);
    this.logTimeMs = this.#input.u64();
    this.#commandsLeft = this.#input.u16();
  }

  /** Continues from the position of another decoder, which is not moved. */
  copyPositionFrom(other: EntryDecoder): void {
    this.#location = other.#location;
    this.#input = new ByteReader(other.#input.bytes, other.#input.at);
    this.#commandsLeft = other.#commandsLeft;
    this.logTimeMs = other.logTimeMs;
  }

  next(): boolean {
    if (this.#commandsLeft === 0) {
      if (this.#input.remaining > 0) throw this.#unreadable("bytes behind the last command");
      return false;
    }
    this.#commandsLeft -= 1;
    try {
      this.#decodeCommand();
    } catch (error) {
      if (error instanceof ShortInput || error instanceof RangeError) throw this.#unreadable(error.message);
      throw error;
    }
    return true;
  }

  /**
   * Reports the first argument of each of the next commands, up to `commandsMax`, without advancing the decoder and
   * without allocating. Returns how many commands it has seen. It stops silently at malformed bytes, because `next`
   * reports them.
   */
  peekFirstArguments(commandsMax: number, visitor: FirstArgumentVisitor): number {
    const { bytes } = this.#input;
    const count = Math.min(commandsMax, this.#commandsLeft);
    let { at } = this.#input;
    for (let done = 0; done < count; done += 1) {
      if (at + COMMAND_BYTES_MIN > bytes.length) return done;
      const opcode = u16At(bytes, at);
      const field = u16At(bytes, at + 2);
      const high = u32At(bytes, at + 8);
      // The opcode, slot and session id take 12 bytes. With a session, two sequence numbers add 16 more.
      at += (u32At(bytes, at + 4) | (high & ~SESSION_FLAGS)) === NO_SESSION ? 12 : 28;
      if ((high & HAS_PIPELINE_ID) !== 0) at += 4;
      const args = u16At(bytes, at);
      const first = at + 6;
      at += 2;
      for (let left = args; left > 0 && at <= bytes.length; left -= 1) at += 4 + u32At(bytes, at);
      const database = field > SLOT_BITS ? (bytes[at] ?? 0) : 0;
      if (field > SLOT_BITS) at += 1;
      if (at > bytes.length || database >= DATABASES) return done;
      const slot = withDatabaseNumber(database, toSlot(field & SLOT_BITS));
      if (args > 0) visitor.onFirstArgument(opcode, slot, bytes, first, first + u32At(bytes, first - 4));
    }
    return count;
  }

  /** The number of commands after the current one. */
  get commandsLeft(): number {
    return this.#commandsLeft;
  }

  #decodeCommand(): void {
    const input = this.#input;
    const command = this.command;
    command.opcode = input.u16();
    const field = input.u16();
    const low = input.u32();
    const high = input.u32();
    const hasPipelineId = (high & HAS_PIPELINE_ID) !== 0;
    command.isDiskFull = (high & IS_DISK_FULL) !== 0;
    command.isOverCeiling = (high & IS_OVER_CEILING) !== 0;
    command.memoryShare = (high & MEMORY_SHARE) >>> MEMORY_SHARE_SHIFT;
    const upper = high - (high & SESSION_FLAGS);
    command.session = upper === 0 ? low : upper * 2 ** 32 + low;
    if (!Number.isSafeInteger(command.session)) throw new ShortInput("The session id is too large.");
    command.pipelineId = hasPipelineId ? input.u32() : NO_PIPELINE;
    if (command.session === NO_SESSION) {
      command.sequence = 0;
      command.ackedBelow = 0;
      command.isFromClient = false;
    } else decodeSequence(input, command);
    command.args = decodeCommandArgs(input);
    command.slot = decodeDatabase(input, field);
  }

  #unreadable(why: string): SherdError {
    const location = typeof this.#location === "string" ? this.#location : this.#location();
    return new SherdError("SHERD_ENTRY_UNREADABLE", `${location}: ${why}.`);
  }
}
