/** Shows MessagePack as indented text that resembles JSON. */
import { DecodeError, decode, ExtData } from "@msgpack/msgpack";
import { bytesEqual, escaped, utf8, utf8Bytes } from "./bytes.ts";
import { visible } from "./json-text.ts";

const DEPTH_MAX = 100;

/** Only a map or an array is recognized, because many short byte strings are also some scalar. */
const isContainer = (type = 0): boolean => (type >= 0x80 && type <= 0x9f) || (type >= 0xdc && type <= 0xdf);

/** For the types from 0xc0 to 0xdf: the size of the length that follows the type, and of the fixed part after that. */
const LENGTH_BYTES = [0, 0, 0, 0, 1, 2, 4, 1, 2, 4, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 2, 4, 2, 4, 2, 4];
const FIXED_BYTES = [0, 0, 0, 0, 0, 0, 0, 1, 1, 1, 4, 8, 1, 2, 4, 8, 1, 2, 4, 8, 2, 3, 5, 9, 17, 0, 0, 0, 0, 0, 0, 0];

/**
 * Checks that the lengths in the headers add up to exactly one value. The library allocates an array as soon as it has
 * read its header, so a few KiB of nested headers would otherwise take gigabytes.
 */
function isOneValue(bytes: Uint8Array): boolean {
  let [at, valuesLeft] = [0, 1];
  for (; valuesLeft > 0 && at < bytes.length; valuesLeft -= 1) {
    const type = bytes[at] as number;
    at += 1;
    if (type < 0x80 || type >= 0xe0) continue;
    let length = type < 0xa0 ? type & 0x0f : type < 0xc0 ? type & 0x1f : 0;
    for (const end = at + (LENGTH_BYTES[type - 0xc0] ?? 0); at < end; at += 1) length = length * 256 + (bytes[at] ?? 0);
    if (isContainer(type)) valuesLeft += type < 0x90 || type >= 0xde ? 2 * length : length;
    else at += length + (FIXED_BYTES[type - 0xc0] ?? 0);
  }
  return valuesLeft === 0 && at === bytes.length;
}

function stringText(bytes: Uint8Array): string {
  const text = utf8(bytes);
  return bytesEqual(utf8Bytes(text), bytes) ? JSON.stringify(text) : `bytes(${quoted(bytes)})`;
}

const quoted = (bytes: Uint8Array): string => `"${escaped(bytes).replaceAll('"', '\\"')}"`;

/** Returns undefined for an array or a map. */
function scalarText(value: unknown): string | undefined {
  if (value instanceof Uint8Array) return stringText(value);
  if (value instanceof Date) return `timestamp("${value.toISOString()}")`;
  if (value instanceof ExtData) return `extension(${value.type}, ${quoted(value.data as Uint8Array)})`;
  return typeof value === "object" && value !== null ? undefined : String(value as string | number | bigint | null);
}

/** Each map has indexes into `keys` in place of its keys. Throws a RangeError beyond a limit. */
function textOf(root: unknown, keys: readonly unknown[], lengthMax: number): string {
  let text = "";
  const write = (value: unknown, depth: number): void => {
    if (depth > DEPTH_MAX || text.length > lengthMax) throw new RangeError("The value is too deep or too long.");
    const scalar = scalarText(value);
    if (scalar !== undefined) {
      text += scalar;
      return;
    }
    const isArray = Array.isArray(value);
    let separator = "";
    text += isArray ? "[" : "{";
    for (const [index, child] of isArray ? value.entries() : Object.entries(value as object)) {
      text += `${separator}\n${"  ".repeat(depth + 1)}`;
      if (!isArray) {
        write(keys[Number(index)], depth + 1);
        text += ": ";
      }
      write(child, depth + 1);
      separator = ",";
    }
    text += (separator === "" ? "" : `\n${"  ".repeat(depth)}`) + (isArray ? "]" : "}");
  };
  write(root, 0);
  return text;
}

/** Returns undefined unless the bytes are one map or array that is not empty, and whose text fits into `bytesMax`. */
export function indentedIfMessagePack(bytes: Uint8Array, bytesMax: number): Uint8Array | undefined {
  if (bytes.length < 2 || bytes.length > bytesMax || !isContainer(bytes[0]) || !isOneValue(bytes)) return undefined;
  // As the names of an object, keys would be reordered, merged and converted to strings.
  const keys: unknown[] = [];
  try {
    const value = decode(bytes, {
      useBigInt64: true,
      // The library does not check that a string is UTF-8, and Lua's cmsgpack stores any bytes as one.
      rawStrings: true,
      keyDecoder: { canBeCached: () => true, decode: (all, at, length) => stringText(all.subarray(at, at + length)) },
      mapKeyConverter: (key) => keys.push(key) - 1,
    });
    const text = utf8Bytes(visible(textOf(value, keys, bytesMax)));
    return text.length > bytesMax ? undefined : text;
  } catch (error) {
    if (error instanceof DecodeError || error instanceof RangeError) return undefined;
    throw error;
  }
}
