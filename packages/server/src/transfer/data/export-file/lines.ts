import { isUtf8 } from "node:buffer";
import { TextDecoder } from "node:util";
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";
import { SherdError } from "../../../core/base/index.ts";
import { notText } from "../../../platform/text-file.ts";
import { LINE_BYTES_MAX } from "./line.ts";

const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;

/** A cursor over the lines that one piece of the input completes. Some may be blank. */
class Lines {
  /** UTF-8, with a line feed after each line. */
  readonly bytes: Buffer;
  /** The number of the current line, from 1. */
  number: number;
  start = 0;
  /** The position of the current line's line feed. */
  end = -1;
  /** The input ended without a line break after these bytes, which are one line. */
  readonly isCut: boolean;

  constructor(bytes: Buffer, linesBefore: number, isCut = false) {
    this.bytes = bytes;
    this.number = linesBefore;
    this.isCut = isCut;
  }

  /** Moves to the next line, and returns false if there is none. */
  next(): boolean {
    if (this.end + 1 === this.bytes.length) return false;
    this.start = this.end + 1;
    this.end = this.bytes.indexOf(LINE_FEED, this.start);
    this.number += 1;
    return true;
  }

  text(): string {
    return this.bytes.toString("utf8", this.start, this.end);
  }
}

/**
 * The caller must move each cursor to its end before it asks for the next. The first piece of `input` must have the whole
 * byte-order mark, if there is one. `name` names the input in errors.
 */
export async function* linesOf(input: AsyncIterable<Buffer>, name: string): AsyncGenerator<Lines> {
  let lines = new Lines(Buffer.alloc(0), 0);
  let unfinished: Buffer[] = [];
  let unfinishedBytes = 0;
  for await (const piece of utf8Of(input, name)) {
    const end = piece.lastIndexOf(LINE_FEED) + 1;
    // This is a copy, because the input may reuse its buffer.
    const rest = Buffer.from(piece.subarray(end));
    if (end > 0) {
      lines = new Lines(checked(Buffer.concat([...unfinished, piece.subarray(0, end)]), name, lines), lines.number);
      [unfinished, unfinishedBytes] = [[], 0];
      yield lines;
    }
    unfinished.push(rest);
    unfinishedBytes += rest.length;
    if (unfinishedBytes > LINE_BYTES_MAX) {
      const detail = `${name}:${lines.number + 1}: the line is longer than ${LINE_BYTES_MAX} bytes.`;
      throw new SherdError("SHERD_EXPORT_LINE", detail);
    }
  }
  const last = Buffer.concat(unfinished);
  // A file may be truncated in the middle of a character.
  if (!isText(last)) throw new SherdError("SHERD_EXPORT_CUT", `${name} ends within line ${lines.number + 1}.`);
  // A file whose line breaks are all CR arrives here as a whole.
  const end = last.lastIndexOf(CARRIAGE_RETURN) + 1;
  lines = new Lines(checked(last.subarray(0, end), name, lines), lines.number);
  yield lines;
  yield new Lines(Buffer.concat([last.subarray(end), Buffer.of(LINE_FEED)]), lines.number, true);
}

/** Converts an input that has a byte-order mark, as a redirection in PowerShell writes it, to UTF-8 without one. */
async function* utf8Of(input: AsyncIterable<Buffer>, name: string): AsyncGenerator<Buffer> {
  let decoder: TextDecoder | undefined;
  let isFirst = true;
  const convert = (piece?: Buffer): Buffer => {
    try {
      return Buffer.from(decoder?.decode(piece, { stream: piece !== undefined }) ?? "");
    } catch {
      throw notText({ from: name, code: "SHERD_EXPORT_LINE" });
    }
  };
  for await (const piece of input) {
    const encoding = isFirst ? getBOMEncoding(piece) : null;
    if (encoding !== null) decoder = new TextDecoder(encoding, { fatal: true });
    isFirst = false;
    yield decoder === undefined ? piece : convert(piece);
  }
  yield convert();
}

const isText = (bytes: Buffer): boolean => isUtf8(bytes) && !bytes.includes(0);

/** Returns complete lines with line feeds as their endings. Throws for the first one that is not text. */
function checked(bytes: Buffer, name: string, before: Lines): Buffer {
  if (!isText(bytes)) {
    const lines = new Lines(bytes, before.number);
    while (lines.next() && isText(bytes.subarray(lines.start, lines.end)));
    throw notText({ from: `${name}:${lines.number}`, code: "SHERD_EXPORT_LINE" });
  }
  return bytes.includes(CARRIAGE_RETURN) ? Buffer.from(bytes.toString().replace(/\r\n?/g, "\n")) : bytes;
}
