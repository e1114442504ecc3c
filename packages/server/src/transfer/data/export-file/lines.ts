import { SherdError } from "../../../core/base/index.ts";
import { TextLines } from "../../../platform/text-file.ts";
import { LINE_BYTES_MAX } from "./line.ts";

const LINE_FEED = 0x0a;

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

/** The caller must move each cursor to its end before it asks for the next. `name` names the input in errors. */
export async function* linesOf(input: AsyncIterable<Buffer>, name: string): AsyncGenerator<Lines> {
  const reader = new TextLines({ from: name, code: "SHERD_EXPORT_LINE" });
  let lines = new Lines(Buffer.alloc(0), 0);
  let unfinishedBytes = 0;
  for await (const piece of input) {
    const bytes = reader.pushUtf8(piece);
    if (bytes.length === 0) {
      unfinishedBytes += piece.length;
      if (unfinishedBytes <= LINE_BYTES_MAX) continue;
      const detail = `${name}:${lines.number + 1}: the line is longer than ${LINE_BYTES_MAX} bytes.`;
      throw new SherdError("SHERD_EXPORT_LINE", detail);
    }
    unfinishedBytes = 0;
    lines = new Lines(bytes, lines.number);
    yield lines;
  }
  const rest = lastOf(reader, name, lines.number + 1);
  // A file whose line breaks are all CR arrives here as a whole.
  const end = rest.lastIndexOf("\n") + 1;
  lines = new Lines(Buffer.from(rest.slice(0, end)), lines.number);
  yield lines;
  yield new Lines(Buffer.from(`${rest.slice(end)}\n`), lines.number, true);
}

/** A file may be truncated in the middle of a character. */
function lastOf(reader: TextLines, name: string, line: number): string {
  try {
    return reader.end();
  } catch (cause) {
    throw new SherdError("SHERD_EXPORT_CUT", `${name} ends within line ${line}.`, { cause });
  }
}
