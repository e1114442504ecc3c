import { assert, copyPart, smallBytes } from "../base/index.ts";
import { checkDocumentLength } from "./limits.ts";

/** Replaces the range `[start, end)` of a text. */
export interface Edit {
  readonly start: number;
  readonly end: number;
  readonly bytes: Uint8Array;
}

export function lengthAfter(lengthBefore: number, edits: readonly Edit[]): number {
  let length = lengthBefore;
  for (const { start, end, bytes } of edits) length += bytes.length - (end - start);
  return length;
}

/**
 * Returns a copy of the text with the edits, which must not overlap. They may be in any order, and insertions at the
 * same offset keep theirs. Throws a `JsonError` if the result would be too long for a document.
 */
export function splice(text: Uint8Array, edits: readonly Edit[]): Uint8Array {
  const length = lengthAfter(text.length, edits);
  checkDocumentLength(length);
  const sorted = edits.length < 2 ? edits : [...edits].sort((a, b) => a.start - b.start || a.end - b.end);
  const out = smallBytes(length);
  let copied = 0;
  let at = 0;
  for (const { start, end, bytes } of sorted) {
    assert(copied <= start && start <= end && end <= text.length, "edits lie within the text and do not overlap");
    copyPart(out, at, text, copied, start);
    at += start - copied;
    out.set(bytes, at);
    at += bytes.length;
    copied = end;
  }
  copyPart(out, at, text, copied, text.length);
  return out;
}
