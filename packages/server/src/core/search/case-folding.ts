import { ByteWriter, latin1, latin1Bytes } from "../base/index.ts";
import { codePointAt, utf8LengthAt, writeCodePoint } from "../json/index.ts";
import { foldedOf } from "./text/unicode.ts";

const isUpperCase = (byte: number): boolean => byte >= 0x41 && byte <= 0x5a;

/** If this is false, folding changes nothing. */
export function mayNeedFolding(bytes: Uint8Array, from: number, to: number): boolean {
  for (let at = from; at < to; at += 1) {
    const byte = bytes[at] as number;
    if (byte >= 0x80 || isUpperCase(byte)) return true;
  }
  return false;
}

/** Replaces the contents of `out` with the folded text. Bytes that are not valid UTF-8 stay as they are. */
export function foldCase(bytes: Uint8Array, from: number, to: number, out: ByteWriter): void {
  out.reset();
  for (let at = from; at < to; at += 1) {
    const byte = bytes[at] as number;
    const length = byte < 0x80 ? 0 : utf8LengthAt(bytes, at);
    const isMultiByte = length > 0 && at + length <= to;
    if (isMultiByte) {
      writeCodePoint(out, foldedOf(codePointAt(bytes, at)));
      at += length - 1;
    } else out.u8(isUpperCase(byte) ? byte + 0x20 : byte);
  }
}

/** Folds the UTF-8 in a latin1 string. */
export function foldedText(text: string): string {
  if (!/[\x80-\xff]/.test(text)) return text.toLowerCase();
  const out = new ByteWriter(text.length);
  foldCase(latin1Bytes(text), 0, text.length, out);
  return latin1(out.view());
}
