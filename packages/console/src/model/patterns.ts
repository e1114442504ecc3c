import { escaped, latin1, latin1Bytes, unescaped } from "./bytes.ts";

/** An escape, or one character. */
const TOKEN = /\\x[0-9a-fA-F]{2}|\\[nrt\\"*?[\]^-]|[^]/gu;
const ESCAPED_GLOB = /^\\[*?[\]^-]$/;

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
  return latin1Bytes(parts.join("") + (isPattern(text) ? "" : "*"));
}

export const isPattern = (text: string): boolean => text.match(TOKEN)?.some((token) => "*?[".includes(token)) === true;

/** Returns the text that searches for exactly this prefix. */
export const searchForPrefix = (prefix: Uint8Array): string => escaped(prefix).replace(/[*?[\]]/g, "\\$&");
