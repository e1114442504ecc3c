import fc from "fast-check";
import { concatBytes, latin1Bytes } from "../../base/index.ts";
import { Version } from "../format.ts";
import { ListpackWriter } from "../listpack.ts";
import { RdbOutput } from "../output.ts";
import { appendTrailer } from "../payload.ts";

/** Joins single bytes, texts and arrays. */
export const bytesFrom = (...parts: readonly (number | string | Uint8Array)[]): Uint8Array =>
  concatBytes(
    parts.map((part) =>
      typeof part === "number" ? Uint8Array.of(part) : typeof part === "string" ? latin1Bytes(part) : part,
    ),
  );

/** A string in RDB's encoding. */
export function rdbString(text: string | Uint8Array): Uint8Array {
  const out = new RdbOutput();
  out.string(bytesFrom(text));
  return out.copy();
}

/** A listpack as a string in RDB's encoding. */
export function listpack(...elements: readonly (string | number)[]): Uint8Array {
  const writer = new ListpackWriter();
  for (const element of elements) {
    if (typeof element === "string") writer.string(latin1Bytes(element));
    else writer.integer(element);
  }
  return rdbString(writer.finish());
}

/** Gives any body the footer of a valid payload. */
export function withTrailer(body: Uint8Array, version: number = Version.redisNewest): Uint8Array {
  const out = new RdbOutput();
  out.bytes(body);
  return appendTrailer(out, version);
}

/** Bytes that begin lengths, special encodings and ends are more likely to lead somewhere. */
const BYTE = fc.oneof(
  fc.integer({ min: 0, max: 255 }),
  fc.constantFrom(0, 1, 2, 0x3f, 0x7f, 0x80, 0x81, 0xc3, 0xf0, 0xf4, 0xfe, 0xff),
);

/** One of the samples with a few bytes overwritten, inserted or removed. */
export const mutated = (samples: readonly Uint8Array[]): fc.Arbitrary<Uint8Array> =>
  fc
    .tuple(
      fc.constantFrom(...samples),
      fc.array(fc.tuple(fc.noBias(fc.nat()), fc.constantFrom(0, 1, 1, 1, 1, 4), fc.array(BYTE, { maxLength: 1 })), {
        minLength: 1,
        maxLength: 3,
      }),
    )
    .map(([sample, edits]) =>
      edits.reduce((bytes, [place, removed, added]) => {
        const at = place % (bytes.length + 1);
        return bytesFrom(bytes.subarray(0, at), ...added, bytes.subarray(at + removed));
      }, sample),
    );
