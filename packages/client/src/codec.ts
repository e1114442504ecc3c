import { textOf } from "./arguments.ts";
import { parseJson } from "./parse-json.ts";

/**
 * Converts between an application's values and the bytes that are stored.
 *
 * @example
 * ```ts
 * const dates: Codec<Date> = {
 *   encode: (date) => date.toISOString(),
 *   decode: (bytes) => new Date(new TextDecoder().decode(bytes)),
 * };
 * await client.as(dates).put("deployed", new Date());
 * ```
 */
export interface Codec<V> {
  /** Encodes a value. A returned string is stored as UTF-8. */
  encode(value: V): string | Uint8Array;
  /** Decodes a stored value. The client does not reuse `bytes`, so the codec may keep or modify them. */
  decode(bytes: Uint8Array): V;
}

/** Stores strings as UTF-8. This is the default codec. */
export const textCodec: Codec<string> = { encode: (text) => text, decode: textOf };

/**
 * Stores bytes unchanged.
 *
 * @example
 * ```ts
 * await client.as(bytesCodec).put("magic", Uint8Array.of(0xca, 0xfe));
 * ```
 */
export const bytesCodec: Codec<Uint8Array> = { encode: (bytes) => bytes, decode: (bytes) => bytes };

/** This decoder drops a leading byte order mark, which `JSON.parse` would reject. */
const jsonDecoder = new TextDecoder();

/**
 * Returns a codec that stores values as JSON. Decoded values are not validated against `V`. Encoding throws a
 * `TypeError` for a value that JSON cannot represent, such as `undefined`.
 *
 * @example
 * ```ts
 * const users = client.as(jsonCodec<{ name: string }>());
 * await users.put("user:7", { name: "Ada" });
 * await users.get("user:7"); // { name: "Ada" }
 * ```
 */
export function jsonCodec<V>(): Codec<V> {
  return {
    encode: (value) => {
      const text: string | undefined = JSON.stringify(value);
      if (text === undefined) throw new TypeError(`A value of type ${typeof value} cannot be encoded as JSON.`);
      return text;
    },
    decode: (bytes) => parseJson(jsonDecoder.decode(bytes)) as V,
  };
}
