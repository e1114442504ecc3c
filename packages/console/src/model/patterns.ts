import { escaped, latin1, latin1Bytes, unescaped } from "./bytes.ts";

/** An escape, or one character. */
const TOKEN = /\\x[0-9a-fA-F]{2}|\\[nrt\\"*?[\]^-]|[^]/gu;
const ESCAPED_GLOB = /^\\[*?[\]^-]$/;
/** In a pattern: an escape, or the start of a character class and its items. */
const CLASS = /\\[^]|(\[\^?)((?:\\[^]|[^\]])*)/g;
/** In a character class: one byte, or a range. */
const CLASS_ITEM = /(\\?[^])(?:-(\\?[^]))?/g;

/** SCAN knows no escapes at the ends of a range, so such a range is replaced by the list of its bytes. */
function classItem(item: string, first: string, last: string | undefined): string {
  if (last === undefined || !item.includes("\\")) return item;
  const ends = [first, last].map((end) => end.charCodeAt(end.length - 1));
  const [from, to] = [Math.min(...ends), Math.max(...ends)];
  return Array.from({ length: to - from + 1 }, (_, at) => `\\${String.fromCharCode(from + at)}`).join("");
}

/**
 * Converts the text of a search to a pattern for SCAN. Text with `*`, `?` or `[` is a glob pattern, and any other text
 * is a prefix. An escaped character, such as `\*` or `\x2a`, always stands for itself.
 */
export function patternOf(text: string): Uint8Array {
  const tokens: string[] = text.match(TOKEN) ?? [];
  const parts = tokens.map((token) => {
    if (ESCAPED_GLOB.test(token)) return token;
    const bytes = latin1(unescaped(token));
    return token.startsWith("\\") ? bytes.replace(/[*?[\]^\\-]/, "\\$&") : bytes;
  });
  const pattern = parts
    .join("")
    .replace(CLASS, (found, start: string | undefined, items: string) =>
      start === undefined ? found : start + items.replace(CLASS_ITEM, classItem),
    );
  return latin1Bytes(pattern + (isPattern(text) ? "" : "*"));
}

/** Reads the text of a search as the name of one key. A search finds that key even if the pattern does not match it. */
export const nameOf = (text: string): Uint8Array =>
  unescaped(text.replace(TOKEN, (token) => (ESCAPED_GLOB.test(token) ? token.slice(1) : token)));

export const isPattern = (text: string): boolean => text.match(TOKEN)?.some((token) => "*?[".includes(token)) === true;

/** Returns the text that searches for exactly this prefix. */
export const searchForPrefix = (prefix: Uint8Array): string => escaped(prefix).replace(/[*?[\]]/g, "\\$&");
