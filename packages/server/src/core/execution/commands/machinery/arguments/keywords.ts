import { latin1 } from "../../../../base/index.ts";

/** No keyword is longer than this. */
const WORD_BYTES_MAX = 32;
/** Setting this bit turns an upper-case ASCII letter into lower case, and turns no other byte into a letter. */
const LOWER_CASE = 0x20;

/**
 * Returns an option or subcommand name in lower case, or an empty string if the argument is too long to be one.
 * Non-ASCII letters are also converted, but never into ASCII.
 */
export const word = (bytes: Uint8Array): string => (bytes.length > WORD_BYTES_MAX ? "" : latin1(bytes).toLowerCase());

/**
 * Tests `word(bytes) === name` without allocating a string, because one EXEC can contain thousands of options. `name`
 * must consist of lower-case letters.
 */
export function isWord(bytes: Uint8Array, name: string): boolean {
  if (bytes.length !== name.length) return false;
  for (let at = 0; at < name.length; at += 1) {
    if (((bytes[at] as number) | LOWER_CASE) !== name.charCodeAt(at)) return false;
  }
  return true;
}
