/**
 * A quantized vector has a header, and then an integer *code* for each element. The header has the *scale* as a double, by
 * which the codes are multiplied. Two floats follow, in units of the scale: the norm of the vector, and the norm of the
 * error of its codes. For COSINE, the scale gives the vector the length 1.
 */

import type { VectorSpec } from "../../search/index.ts";
import { largestMagnitudeOf } from "./distance.ts";

const HEADER_BYTES = 16;
const STORED_CODE_MAX = 127;
const QUERY_CODE_MAX = 32_767;
/** The error bounds hold for vectors whose largest element is within this factor of 1. Only FLOAT64 can exceed it. */
const MAGNITUDE_MAX: number = 2 ** 200;

const header: DataView = new DataView(new ArrayBuffer(HEADER_BYTES));
const headerBytes: Uint8Array = new Uint8Array(header.buffer);

export const quantizedBytesOf = ({ dimensions }: VectorSpec): number => HEADER_BYTES + dimensions;

/** Writes the codes from `at` on. Returns the header, which is valid until the next call. */
function quantize(
  spec: VectorSpec,
  elements: Float64Array,
  codeMax: number,
  codes: Uint8Array | Int16Array,
  at: number,
): Uint8Array {
  const largest = largestMagnitudeOf(elements);
  const divisor = largest === 0 ? 1 : largest;
  let [squares, errorSquares] = [0, 0];
  for (let index = 0; index < elements.length; index += 1) {
    const scaled = ((elements[index] as number) / divisor) * codeMax;
    const code = Math.floor(scaled + 0.5);
    codes[at + index] = code;
    squares += scaled * scaled;
    errorSquares += (scaled - code) * (scaled - code);
  }
  const norm = Math.sqrt(squares);
  const isOrdinary = largest <= MAGNITUDE_MAX && largest >= 1 / MAGNITUDE_MAX;
  const scale = spec.metric === "COSINE" ? 1 / norm : isOrdinary ? largest / codeMax : Number.NaN;
  header.setFloat64(0, largest === 0 ? 0 : scale, true);
  header.setFloat32(8, norm, true);
  header.setFloat32(12, Math.sqrt(errorSquares), true);
  return headerBytes;
}

/** Writes a document's vector, whose codes have 8 bits. */
export function putQuantized(bytes: Uint8Array, at: number, spec: VectorSpec, elements: Float64Array): void {
  bytes.set(quantize(spec, elements, STORED_CODE_MAX, bytes, at + HEADER_BYTES), at);
}

/** A query's codes have up to 16 bits, as long as the sum of their products with stored codes fits into 32 bits. */
export function quantizedQuery(spec: VectorSpec, elements: Float64Array): Uint8Array {
  const bytes = new Uint8Array(HEADER_BYTES + 2 * spec.dimensions);
  const codeMax = Math.min(QUERY_CODE_MAX, Math.floor((2 ** 31 - 1) / STORED_CODE_MAX / spec.dimensions));
  bytes.set(quantize(spec, elements, codeMax, new Int16Array(bytes.buffer), HEADER_BYTES / 2));
  return bytes;
}
