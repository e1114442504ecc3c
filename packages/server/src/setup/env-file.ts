/** Writes values so that they stay text in a shell, in systemd's environment files and in those of Compose. */
import { assert } from "../core/base/index.ts";

const PLAIN = /^[\w@%+=:,./-]+$/;

/** Returns the text as one word of a POSIX shell. */
export const shellWord = (text: string): string => (PLAIN.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);

/** All three readers take the text between single quotes literally, unless it has one of these characters. */
export const fitsEnvFile = (value: string): boolean => !/['\\\p{Cc}]/u.test(value);

export function envFile(variables: Readonly<Record<string, string>>): string {
  const lines = Object.entries(variables).map(([name, value]) => {
    assert(fitsEnvFile(value), "a value for an environment file has been validated");
    return `${name}=${shellWord(value)}\n`;
  });
  return lines.join("");
}
