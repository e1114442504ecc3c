/** Errors that Redis has too keep its text, which has no prefix. Those of sherd's own start with ERR. */

import { latin1Bytes, utf8 } from "../base/index.ts";
import { SearchError } from "./model.ts";

const SHOWN_BYTES_MAX = 128;

/** Turns a client's latin1 string into a short text for a message. */
export function shown(text: string): string {
  const bytes = latin1Bytes(text.slice(0, SHOWN_BYTES_MAX));
  return utf8(bytes.map((byte) => Math.max(byte, 0x20)));
}

export const unsupported = (feature: string): SearchError => new SearchError(`ERR ${feature} is not supported`);

/** `what` is a plural, such as "fields in an index". */
export function checkLimit(count: number, max: number, what: string): void {
  if (count > max) throw new SearchError(`ERR too many ${what}; the limit is ${max}`);
}

export const needsIndexEmpty = (): SearchError =>
  new SearchError("Use `INDEXEMPTY` in field creation in order to index and query for empty strings");
