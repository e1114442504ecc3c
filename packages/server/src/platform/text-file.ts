import { isUtf8 } from "node:buffer";
import { readFileSync, statSync } from "node:fs";
import { TextDecoder } from "node:util";
import { type ErrorCode, SherdError } from "../core/base/index.ts";
import { explainPermissionError } from "./owner.ts";

/**
 * Reads the text files that users write: settings, cluster files, ACL files, certificates and data to import. All of
 * them are decoded here, so that a file means the same whichever editor or shell wrote it. Accepted are:
 *
 * - UTF-8, or UTF-16 as Windows writes it, each with or without a byte-order mark
 * - any line endings, which are converted to `\n`
 *
 * Invalid UTF-8 is rejected with its position, because guessing a code page could silently change a name or password.
 *
 * `readTextFile` reads files that fit in memory. `TextLines` decodes a file of any size in chunks.
 */
export interface TextSource {
  /** The name of the source in messages, usually a path. */
  readonly from: string;
  /** The code of the errors that are thrown. */
  readonly code: ErrorCode;
  /** Matches lines whose content is ignored, so that they may contain invalid UTF-8. By default, comment lines. */
  readonly meaningless?: RegExp;
}

const COMMENT = /^\s*#/;
const LINE_FEED = 0x0a;
/** A carriage return, a zero byte and a byte-order mark. */
const NEEDS_DECODING = [0x0d, 0, "\ufeff"];
const NOTHING = Buffer.alloc(0);
/** The character that decoders substitute for invalid bytes. A valid file may contain it too. */
const REPLACEMENT = "\ufffd";
const REPLACEMENT_BYTES = Buffer.from(REPLACEMENT);

type Encoding = "utf-8" | "utf-16le" | "utf-16be";
/** The number of leading bytes that determine the encoding. */
const HEAD_BYTES = 2;

/**
 * Detects the encoding from the byte-order mark, or else from the zero byte next to the first character, which is ASCII
 * in every supported format.
 */
function encodingOf([first, second]: Uint8Array): Encoding {
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return "utf-16le";
  if ((first === 0xfe && second === 0xff) || (first === 0 && second !== 0)) return "utf-16be";
  return "utf-8";
}

/** Decodes a file chunk by chunk into complete lines. Throws errors with the source's code. */
export class TextLines {
  readonly #source: TextSource;
  /** The decoder for a UTF-16 file. Undefined if the file is UTF-8 or its encoding is not yet known. */
  #utf16: TextDecoder | undefined;
  #begun = false;
  /** The incomplete last line as UTF-8, or the file's first bytes while the encoding is unknown. */
  #kept: Buffer[] = [];
  /** The number of complete lines so far. */
  #lines = 0;

  constructor(source: TextSource) {
    this.#source = source;
  }

  /** Returns the lines that this chunk completes. */
  push(piece: Uint8Array): string {
    return this.#textOf(this.#completeLines(piece));
  }

  /** Like `push`, but returns UTF-8, and decodes nothing if the lines need no conversion. */
  pushUtf8(piece: Uint8Array): Buffer {
    const bytes = this.#completeLines(piece);
    const isPlain = isUtf8(bytes) && !NEEDS_DECODING.some((pattern) => bytes.includes(pattern));
    if (!isPlain) return Buffer.from(this.#textOf(bytes));
    for (let at = bytes.indexOf(LINE_FEED); at >= 0; at = bytes.indexOf(LINE_FEED, at + 1)) this.#lines += 1;
    return bytes;
  }

  /** The result and the rest are copies, because the caller may reuse its buffer. */
  #completeLines(piece: Uint8Array): Buffer {
    const bytes = this.#utf8(piece, false);
    const end = bytes.lastIndexOf(LINE_FEED) + 1;
    const whole = end === 0 ? NOTHING : Buffer.concat([...this.#kept.splice(0), bytes.subarray(0, end)]);
    this.#kept.push(Buffer.from(bytes.subarray(end)));
    return whole;
  }

  /** Returns the last line, if it has no line ending. */
  end(): string {
    const rest = this.#utf8(NOTHING, true);
    return this.#textOf(Buffer.concat([...this.#kept, rest]));
  }

  #utf8(piece: Uint8Array, last: boolean): Buffer {
    let bytes = Buffer.from(piece.buffer, piece.byteOffset, piece.length);
    if (!this.#begun) {
      bytes = Buffer.concat([...this.#kept, bytes]);
      this.#kept = [];
      if (bytes.length < HEAD_BYTES && !last) return bytes;
      this.#begun = true;
      const encoding = encodingOf(bytes);
      if (encoding !== "utf-8") this.#utf16 = new TextDecoder(encoding, { fatal: true });
    }
    if (this.#utf16 === undefined) return bytes;
    try {
      return Buffer.from(this.#utf16.decode(bytes, { stream: !last }));
    } catch (cause) {
      const why = "it begins as UTF-16 but is not valid UTF-16: save the file as UTF-8";
      throw new SherdError(this.#source.code, `${this.#source.from}: ${why}.`, { cause });
    }
  }

  #textOf(bytes: Buffer): string {
    const decoded = isUtf8(bytes) ? bytes.toString() : this.#passingMeaningless(bytes);
    // Concatenated files may each start with a byte-order mark.
    const text = decoded.replace(/\r\n?/g, "\n").replace(/(^|\n)\ufeff/g, "$1");
    const lines = text.split("\n");
    const lineWithNul = lines.findIndex((line) => line.includes("\0"));
    if (lineWithNul >= 0) {
      const column = (lines[lineWithNul] as string).indexOf("\0") + 1;
      throw this.#refused(
        this.#lines + lineWithNul + 1,
        column,
        "unexpected zero byte: the file is corrupt or is not text",
      );
    }
    this.#lines += lines.length - 1;
    return text;
  }

  /**
   * Decodes line by line, and allows invalid UTF-8 in ignored lines. Line-ending bytes never occur inside a character.
   */
  #passingMeaningless(bytes: Buffer): string {
    const { meaningless = COMMENT } = this.#source;
    const lines = bytes.toString("latin1").split(/\r\n?|\n/);
    return lines
      .map((latin1, at) => {
        const line = Buffer.from(latin1, "latin1");
        const text = line.toString();
        if (isUtf8(line) || meaningless.test(text)) return text;
        const { column, byte } = firstFault(line, text);
        const hex = byte.toString(16).toUpperCase().padStart(2, "0");
        throw this.#refused(this.#lines + at + 1, column, `the byte 0x${hex} is not UTF-8: save the file as UTF-8`);
      })
      .join("\n");
  }

  #refused(line: number, column: number, why: string): SherdError {
    return new SherdError(this.#source.code, `${this.#source.from}:${line}:${column}: ${why}.`);
  }
}

/** Locates the first invalid byte of a line. `text` is the line decoded with replacement characters. */
function firstFault(line: Buffer, text: string): { readonly column: number; readonly byte: number } {
  for (let at = text.indexOf(REPLACEMENT); ; at = text.indexOf(REPLACEMENT, at + 1)) {
    const offset = Buffer.byteLength(text.slice(0, at));
    const isInFile = line.subarray(offset, offset + REPLACEMENT_BYTES.length).equals(REPLACEMENT_BYTES);
    if (!isInFile) return { column: at + 1, byte: line[offset] as number };
  }
}

/** Decodes a complete file that is already in memory. */
export function textOf(bytes: Uint8Array, source: TextSource): string {
  const lines = new TextLines(source);
  return lines.push(bytes) + lines.end();
}

/** Far above the size of any real settings or ACL file. A larger file means that the path is wrong. */
const TEXT_FILE_BYTES_MAX = 16 * 1024 * 1024;

/** Throws errors with `code`. They mention `namedBy`, the setting or flag that supplied the path. */
export function readTextFile(
  path: string,
  { code, namedBy }: { readonly code: ErrorCode; readonly namedBy?: string | undefined },
): string {
  const from = namedBy === undefined ? path : `${namedBy}: ${path}`;
  let bytes: Buffer;
  try {
    const { size } = statSync(path);
    if (size > TEXT_FILE_BYTES_MAX) throw new Error(`it has ${size} bytes, and ${TEXT_FILE_BYTES_MAX} are allowed`);
    bytes = readFileSync(path);
  } catch (cause) {
    const why = explainPermissionError(cause, path) ?? (cause as Error).message;
    throw new SherdError(code, `${from} cannot be read: ${why}.`, { cause });
  }
  return textOf(bytes, { from, code });
}
