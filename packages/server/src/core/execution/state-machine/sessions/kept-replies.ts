import { assert, ByteReader, ByteWriter, coverageProbe } from "../../../base/index.ts";
import type { LargeReplyLimits } from "../../admission/index.ts";
import { type Reply, withoutScriptCalls } from "../../commands/index.ts";
import type { SystemRowWriter } from "../feature.ts";
import { piecesOf, ReplyAssembler } from "../replies/reply-pieces.ts";

const PREFIX = "kept-reply:";
const PIECE_PREFIX = "kept-piece:";
const FORMAT = 1;

/** A large reply, with the session and the sequence number of its write. */
interface Kept {
  readonly session: number;
  readonly sequence: number;
  readonly keptMs: number;
  readonly bytes: number;
  /** The reply itself, until `save` encodes it. From then on, the encoded pieces, each of which is a system row. */
  contents: Reply | Uint8Array[];
}

const nameOf = (session: number, sequence: number): string => `${session}:${sequence}`;
const pieceRowOf = (name: string, number: number): string => `${PIECE_PREFIX}${name}:${number}`;
/**
 * A restarted replica does not know the order of replies with the same log time, so session and sequence number decide.
 */
const byAge = (left: Kept, right: Kept): number =>
  left.keptMs - right.keptMs || left.session - right.session || left.sequence - right.sequence;

/**
 * The large replies of writes, which a shard keeps for retries from format level 3 on. They are stored outside their
 * sessions for two reasons. A session's row stays small, and the session's later writes need not wait until the large
 * reply has been received. A reply is encoded only if a flush happens while it is kept.
 *
 * A retry that finds no reply, because it has expired, still learns from its session that the write took effect.
 */
export class KeptReplies {
  static readonly rowPrefix: string = PREFIX;
  readonly #limits: LargeReplyLimits;
  readonly #kept: Map<string, Kept> = new Map();
  /** The rows of replies that have been dropped since the last `save`. */
  #droppedRows: string[] = [];
  #bytes = 0;
  /** The times of saved replies have changed since the last `save`. */
  #haveTimesChanged = false;

  constructor(limits: LargeReplyLimits) {
    this.#limits = limits;
  }

  get size(): number {
    return this.#kept.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  hasReplyOf(session: number): boolean {
    return [...this.#kept.values()].some((kept) => kept.session === session);
  }

  keep(session: number, sequence: number, reply: Reply, bytes: number, nowMs: number): void {
    coverageProbe("session: large reply kept");
    this.#add({ session, sequence, keptMs: nowMs, bytes, contents: withoutScriptCalls(reply) });
  }

  /** Below level 10, the oldest replies are dropped until a new one of this size fits. */
  evictFor(bytes: number): void {
    for (const oldest of [...this.#kept.values()].sort(byAge)) {
      if (this.#bytes + bytes <= this.#limits.keptBytesMax) break;
      this.drop(oldest.session, oldest.sequence);
    }
  }

  get(session: number, sequence: number): Reply | undefined {
    const contents = this.#kept.get(nameOf(session, sequence))?.contents;
    if (!Array.isArray(contents)) return contents;
    const assembler = new ReplyAssembler();
    for (const piece of contents) assembler.add(piece);
    assert(assembler.reply !== undefined, "a kept reply has all its pieces");
    return assembler.reply;
  }

  drop(session: number, sequence: number): void {
    const name = nameOf(session, sequence);
    const kept = this.#kept.get(name);
    if (kept === undefined) return;
    this.#kept.delete(name);
    this.#bytes -= kept.bytes;
    if (!Array.isArray(kept.contents)) return;
    this.#droppedRows.push(PREFIX + name);
    for (const number of kept.contents.keys()) this.#droppedRows.push(pieceRowOf(name, number));
  }

  /** Drops the replies of a session whose sequence numbers are below `below`. */
  acknowledge(session: number, below: number): void {
    for (const kept of this.#kept.values()) {
      if (kept.session === session && kept.sequence < below) this.drop(session, kept.sequence);
    }
  }

  expire(logTimeMs: number, ageMsMax: number = this.#limits.keptMs): void {
    for (const { session, sequence, keptMs } of this.#kept.values()) {
      if (logTimeMs - keptMs > ageMsMax) this.drop(session, sequence);
    }
  }

  lowerTime(logTimeMs: number): void {
    for (const [name, kept] of this.#kept) this.#kept.set(name, { ...kept, keptMs: Math.min(kept.keptMs, logTimeMs) });
    this.#haveTimesChanged = true;
  }

  load(names: readonly string[], row: (name: string) => Uint8Array | undefined): void {
    for (const name of names) {
      const input = new ByteReader(row(name) as Uint8Array);
      const format = input.u8();
      if (format !== FORMAT) throw new RangeError(`row of a kept reply has format ${format}`);
      const [session, sequence, keptMs, bytes] = [input.u64(), input.u64(), input.u64(), input.u64()];
      const contents = Array.from({ length: input.u32() }, (_, number) => {
        const piece = row(pieceRowOf(nameOf(session, sequence), number));
        if (piece === undefined) throw new RangeError(`piece ${number} of ${name} is missing`);
        return piece;
      });
      this.#add({ session, sequence, keptMs, bytes, contents });
    }
  }

  /** Writes the rows of the replies that are new since the last call, and removes those of dropped replies. */
  save({ put, remove }: SystemRowWriter): void {
    for (const row of this.#droppedRows) remove(row);
    this.#droppedRows = [];
    for (const [name, kept] of this.#kept) {
      if (!Array.isArray(kept.contents)) {
        coverageProbe("session: large reply saved");
        kept.contents = Array.from(piecesOf(kept.contents, this.#limits.pieceBytes));
        for (const [number, piece] of kept.contents.entries()) put(pieceRowOf(name, number), piece);
      } else if (!this.#haveTimesChanged) continue;
      const out = new ByteWriter(40);
      out.u8(FORMAT);
      for (const field of [kept.session, kept.sequence, kept.keptMs, kept.bytes]) out.u64(field);
      out.u32(kept.contents.length);
      put(PREFIX + name, out.copy());
    }
    this.#haveTimesChanged = false;
  }

  #add(kept: Kept): void {
    this.#kept.set(nameOf(kept.session, kept.sequence), kept);
    this.#bytes += kept.bytes;
  }
}
