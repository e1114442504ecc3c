import { startsWith } from "./name-table.ts";

/**
 * The term of a field with INDEXMISSING that a document lacks. No tag equals it: a tag that was split from a value does
 * not start with a space, and any other is valid UTF-8.
 */
export const MISSING_TERM: Uint8Array = Uint8Array.of(0x20, 0xff);

export const isMissingTerm = (bytes: Uint8Array, from: number, to: number): boolean =>
  to - from === MISSING_TERM.length && startsWith(bytes, from, MISSING_TERM);
