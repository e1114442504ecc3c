import type { Decoding, RdbInput } from "./input.ts";

/* Passes over the data that sherd cannot store, so that the rest of a file can still be read. */

/** An array of Redis 8.8 has an optional insert position, and tagged elements. The tags 1 and 2 are for numbers. */
export function* skipArray(input: RdbInput): Decoding<void> {
  const count = yield* input.length();
  if ((yield* input.length()) !== 0) yield* input.length();
  for (let left = count; left > 0; left -= 1) {
    yield* input.length();
    const tag = yield* input.length();
    if (tag === 1 || tag === 2) yield* input.bytes(8);
    else yield* input.pieces(() => {});
  }
}

/** A path hash of Valkey 9.2 has paths, each with its fields and their values. */
export function* skipPathHash(input: RdbInput): Decoding<void> {
  for (let paths = yield* input.length(); paths > 0; paths -= 1) {
    yield* input.pieces(() => {});
    for (let left = 2 * (yield* input.length()); left > 0; left -= 1) yield* input.pieces(() => {});
  }
}
