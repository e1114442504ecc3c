/**
 * Reads the text files that users write: settings, cluster files, ACL files, certificates and data to import. A file is
 * UTF-8, unless a byte-order mark says that it is UTF-16. Anything else is refused, because guessing an encoding could
 * silently change a name or password.
 */
import { readFileSync, statSync } from "node:fs";
import { TextDecoder } from "node:util";
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";
import { type ErrorCode, SherdError } from "../core/base/index.ts";
import { explainPermissionError } from "./owner.ts";

export interface TextSource {
  /** The name of the source in messages, usually a path. */
  readonly from: string;
  /** The code of the errors that are thrown. */
  readonly code: ErrorCode;
  /** If false, invalid bytes become U+FFFD instead of an error. */
  readonly fatal?: boolean;
}

export const notText = ({ from, code }: TextSource): SherdError =>
  new SherdError(code, `${from}: it is not valid UTF-8, or UTF-16 with a byte-order mark: save the file as UTF-8.`);

/** Decodes a complete file, and converts its line endings to `\n`. */
export function textOf(bytes: Uint8Array, source: TextSource): string {
  let text: string;
  try {
    text = new TextDecoder(getBOMEncoding(bytes) ?? "utf-8", { fatal: source.fatal ?? true }).decode(bytes);
  } catch {
    throw notText(source);
  }
  // UTF-16 without a mark can be valid UTF-8, but has zero bytes.
  if (text.includes("\0")) throw notText(source);
  return text.replace(/\r\n?/g, "\n");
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
