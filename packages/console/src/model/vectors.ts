/** Shows a vector that a hash stores as little-endian numbers. */
import { count } from "./format.ts";

const SHOWN_ELEMENTS = 4;

/** Not every browser has `getFloat16`. */
function float16(bits: number): number {
  const [sign, exponent, fraction] = [bits >> 15 === 1 ? -1 : 1, (bits >> 10) & 31, (bits & 1_023) / 1_024];
  if (exponent === 31) return fraction === 0 ? sign * Infinity : Number.NaN;
  return sign * (exponent === 0 ? fraction * 2 ** -14 : (1 + fraction) * 2 ** (exponent - 15));
}

const bfloat16 = (bits: number): number => new Float32Array(Uint32Array.of(bits << 16).buffer)[0] as number;

type Element = readonly [bytes: number, read: (view: DataView, at: number) => number];

const ELEMENTS: Readonly<Record<string, Element>> = {
  FLOAT32: [4, (view, at) => view.getFloat32(at, true)],
  FLOAT64: [8, (view, at) => view.getFloat64(at, true)],
  FLOAT16: [2, (view, at) => float16(view.getUint16(at, true))],
  BFLOAT16: [2, (view, at) => bfloat16(view.getUint16(at, true))],
  INT8: [1, (view, at) => view.getInt8(at)],
  UINT8: [1, (view, at) => view.getUint8(at)],
};

/** Returns the first numbers and their count, or undefined if the bytes are no vector of this type. */
export function vectorPreview(bytes: Uint8Array, elementType: string): string | undefined {
  const [size, read] = ELEMENTS[elementType] ?? [];
  if (size === undefined || read === undefined || bytes.length % size !== 0) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const length = bytes.length / size;
  const shown = Array.from({ length: Math.min(length, SHOWN_ELEMENTS) }, (_, at) =>
    Number(read(view, at * size).toPrecision(4)),
  ).join(", ");
  return length > SHOWN_ELEMENTS ? `[${shown}, … ${count(length)} numbers]` : `[${shown}]`;
}
