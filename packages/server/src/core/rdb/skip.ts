import { invalid } from "./format.ts";
import type { Decoding, RdbInput } from "./input.ts";

/* Passes over the data that sherd cannot store, so that the rest of a file can still be read. */

const NAME_CHARACTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

/** A module's id has nine characters of 6 bits, and a version of 10 bits. */
export function* readModuleName(input: RdbInput): Decoding<string> {
  const id = yield* input.exactLength();
  return Array.from({ length: 9 }, (_, at) => NAME_CHARACTERS[Number((id >> BigInt(58 - 6 * at)) & 63n)]).join("");
}

/** A module's data is a series of tagged items: two kinds of integers, a float, a double or a string. 0 ends it. */
export function* skipModuleData(input: RdbInput): Decoding<void> {
  for (let tag = yield* input.length(); tag !== 0; tag = yield* input.length()) {
    if (tag <= 2) yield* input.length();
    else if (tag <= 4) yield* input.bytes(tag === 3 ? 4 : 8);
    else if (tag === 5) yield* input.pieces(() => {});
    else invalid("a module's data has an unknown tag");
  }
}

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
