import { latin1 } from "./bytes.ts";
import type { Change } from "./changes.ts";

/** A text field with more than this becomes too slow to use. */
export const EDITED_BYTES_MAX: number = 1024 * 1024;

export interface Field {
  readonly label: string;
  /** Bytes are edited as text with optional escapes. A string is a short word, such as a number. */
  readonly value: Uint8Array | string;
  readonly choices?: readonly string[];
}

/** The inputs of a change. */
export interface Form {
  readonly fields: readonly Field[];
  /** Gets one value for each field. It throws if a value is invalid. */
  change(values: readonly Uint8Array[]): Change;
}

export const fieldsOf = (values: Readonly<Record<string, Field["value"]>>): Field[] =>
  Object.entries(values).map(([label, value]) => ({ label, value }));

/** Zero is rejected, because it would delete the key or field. */
export function seconds(ttl: Uint8Array): string {
  const text = latin1(ttl);
  if (!/^[1-9]\d{0,9}$/.test(text)) throw new Error("The TTL must be a positive number of seconds, or empty for none.");
  return text;
}
