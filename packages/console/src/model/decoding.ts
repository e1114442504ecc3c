/**
 * Makes stored values readable. The result is only for display: nothing encodes it again, and an edit always starts from
 * the stored bytes.
 */
import { joined, leading } from "./bytes.ts";
import { size } from "./format.ts";
import { FORMATTED_LENGTH_MAX, indentedIfJson } from "./json-text.ts";
import { indentedIfMessagePack } from "./message-pack.ts";

export interface Decoded {
  /** Such as `JSON` or `gzip, MessagePack`. */
  readonly format: string;
  readonly bytes: Uint8Array;
  /** Says why `bytes` is not the whole content. */
  readonly problem?: string;
}

/** A browser decompresses each piece of input at once, to up to 1,032 times its size. */
const GZIP_PIECE_BYTES = 1024;

const isGzip = (bytes: Uint8Array): boolean => bytes[0] === 0x1f && bytes[1] === 0x8b && bytes[2] === 8;

/** Stops as soon as the result is longer than `bytesMax`. Returns undefined if the data is invalid. */
async function gunzip(bytes: Uint8Array, bytesMax: number): Promise<Uint8Array | undefined> {
  let at = 0;
  const input = new ReadableStream<Uint8Array<ArrayBuffer>>({
    pull(controller) {
      if (at >= bytes.length) return controller.close();
      controller.enqueue(bytes.slice(at, at + GZIP_PIECE_BYTES));
      at += GZIP_PIECE_BYTES;
    },
  });
  const reader = input.pipeThrough(new DecompressionStream("gzip")).getReader();
  const parts: Uint8Array[] = [];
  try {
    for (let length = 0; length <= bytesMax; ) {
      const { done, value } = await reader.read();
      if (done) break;
      parts.push(value);
      length += value.length;
    }
    await reader.cancel();
  } catch {
    return undefined;
  }
  return joined(parts);
}

function indentedValue(bytes: Uint8Array, bytesMax: number): Decoded | undefined {
  const json = indentedIfJson(bytes, bytesMax);
  if (json !== undefined) return { format: "JSON", bytes: json };
  const packed = indentedIfMessagePack(bytes, bytesMax);
  return packed && { format: "MessagePack", bytes: packed };
}

/** Returns undefined if the value has no known format, or if its indented text would exceed `bytesMax`. */
export async function decodeValue(
  stored: Uint8Array,
  bytesMax: number = FORMATTED_LENGTH_MAX,
): Promise<Decoded | undefined> {
  if (!isGzip(stored)) return indentedValue(stored, bytesMax);
  const bytes = await gunzip(stored, bytesMax);
  if (bytes === undefined)
    return { format: "invalid gzip", bytes: stored, problem: "It cannot be decompressed, so it is shown as stored." };
  if (bytes.length > bytesMax)
    return { format: "gzip", bytes: leading(bytes, bytesMax), problem: `Only the first ${size(bytesMax)} are shown.` };
  const inner = indentedValue(bytes, bytesMax);
  return inner === undefined ? { format: "gzip", bytes } : { format: `gzip, ${inner.format}`, bytes: inner.bytes };
}
