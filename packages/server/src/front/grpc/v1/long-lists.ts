import type { MethodDefinition } from "@grpc/grpc-js";

const VARINT = 0;
const LENGTH_DELIMITED = 2;
/** The sizes of the wire types with a fixed size. */
const FIXED_BYTES: Readonly<Record<number, number>> = { 1: 8, 5: 4 };
const LIST_FIELD = 1;

/**
 * Wraps a method's decoder so that it decodes at most `elementsMax + 1` elements of the request's field 1, which must
 * be a repeated field. The handler sees the extra element, and must reject the request.
 *
 * An element can take two bytes in a message but a hundred in memory, so decoding a whole message could exhaust the
 * heap.
 */
export const withListLimit = <In, Out>(
  method: MethodDefinition<In, Out>,
  elementsMax: number,
): MethodDefinition<In, Out> => ({
  ...method,
  requestDeserialize: (bytes) => method.requestDeserialize(truncateAfter(bytes, elementsMax + 1)),
});

function truncateAfter(bytes: Buffer, elements: number): Buffer {
  if (bytes.length <= 2 * elements) return bytes;
  let at = 0;
  const varint = (): number => {
    let value = 0;
    for (let factor = 1; ; factor *= 128) {
      const byte = bytes[at] ?? 0;
      at += 1;
      value += (byte & 0x7f) * factor;
      if (byte < 0x80) return value;
    }
  };
  for (let left = elements; at < bytes.length; ) {
    const tag = varint();
    const type = tag & 7;
    const isElement = tag >>> 3 === LIST_FIELD;
    let skipped = FIXED_BYTES[type];
    if (isElement || type === LENGTH_DELIMITED) skipped = varint();
    else if (type === VARINT) varint();
    else if (skipped === undefined) throw new Error(`the message has a field of wire type ${type}`);
    at += skipped ?? 0;
    if (isElement) left -= 1;
    if (left === 0) return bytes.subarray(0, at);
  }
  return bytes;
}
