import { SherdError } from "../../core/base/index.ts";
import { TextLines } from "../../platform/text-file.ts";
import { LINE_BYTES_MAX } from "./line.ts";

export interface NumberedLine {
  /** From 1. */
  readonly number: number;
  readonly text: string;
  /** The input ended without a line break after this line. */
  readonly cut?: true;
}

/** Yields the non-empty lines that each piece of the input completes. `name` names the input in errors. */
export async function* linesOf(input: AsyncIterable<Buffer>, name: string): AsyncGenerator<NumberedLine[]> {
  const reader = new TextLines({ from: name, code: "SHERD_EXPORT_LINE" });
  let lines = 0;
  let unfinishedBytes = 0;
  for await (const piece of input) {
    const text = reader.push(piece);
    if (text === "") {
      unfinishedBytes += piece.length;
      if (unfinishedBytes <= LINE_BYTES_MAX) continue;
      const detail = `${name}:${lines + 1}: the line is longer than ${LINE_BYTES_MAX} bytes.`;
      throw new SherdError("SHERD_EXPORT_LINE", detail);
    }
    unfinishedBytes = 0;
    const texts = text.split("\n");
    // The text ends with a line break.
    texts.pop();
    yield numbered(texts, lines);
    lines += texts.length;
  }
  const rest = lastOf(reader, name, lines + 1);
  // A file whose line breaks are all CR arrives here as a whole.
  const texts = rest.split("\n");
  const last = texts.pop() as string;
  yield numbered(texts, lines);
  if (last.trim() !== "") yield [{ number: lines + texts.length + 1, text: last, cut: true }];
}

const numbered = (texts: readonly string[], before: number): NumberedLine[] =>
  texts.map((text, at) => ({ number: before + at + 1, text })).filter(({ text }) => text.trim() !== "");

/** A file may be truncated in the middle of a character. */
function lastOf(reader: TextLines, name: string, line: number): string {
  try {
    return reader.end();
  } catch (cause) {
    throw new SherdError("SHERD_EXPORT_CUT", `${name} ends within line ${line}.`, { cause });
  }
}
