/** Reads vectors from blobs, and from JSON arrays and strings. */

import { latin1 } from "../base/index.ts";
import { Char, endOf } from "../json/index.ts";
import type { VectorSpec } from "./model.ts";
import { numberIn, POWERS_OF_TEN, parseNumber } from "./numbers.ts";

interface ElementType {
  readonly bytes: number;
  /** Blobs are little-endian. */
  readonly read: (blob: DataView, at: number) => number;
  /** Returns the nearest value of the type, which is not finite if the type cannot hold the number. */
  readonly round: (value: number) => number;
}

const scratch = new DataView(new ArrayBuffer(8));

/** The exponent must be that of a normal double. */
function powerOfTwo(exponent: number): number {
  scratch.setUint32(0, (exponent + 1_023) << 20);
  scratch.setUint32(4, 0);
  return scratch.getFloat64(0);
}

/** Rounds to a binary format with this many bits after the point, and exponents up to `exponentMax`. Ties go to even. */
function roundToFloat(value: number, bits: number, exponentMax: number): number {
  scratch.setFloat64(0, value);
  const exponent = Math.max(((scratch.getUint16(0) >> 4) & 0x7ff) - 1_023, 1 - exponentMax);
  if (exponent > exponentMax) return Number.NaN;
  // The last bit of the sum has the value of the format's last bit.
  const shift = 1.5 * powerOfTwo(exponent - bits + 52);
  const rounded = value + shift - shift;
  return Math.abs(rounded) < powerOfTwo(exponentMax + 1) ? rounded : Number.NaN;
}

function readFloat16(blob: DataView, at: number): number {
  const bits = blob.getUint16(at, true);
  const exponent = (bits >> 10) & 0x1f;
  if (exponent === 0x1f) return Number.NaN;
  const fraction = bits & 0x3ff;
  const magnitude = (exponent === 0 ? fraction : (0x400 + fraction) * (1 << (exponent - 1))) / 0x100_0000;
  return bits < 0x8000 ? magnitude : -magnitude;
}

function readBfloat16(blob: DataView, at: number): number {
  scratch.setInt32(0, blob.getUint16(at, true) << 16);
  return scratch.getFloat32(0);
}

const integerIn = (value: number, min: number, max: number): number =>
  Number.isInteger(value) && value >= min && value <= max ? value : Number.NaN;

export const ELEMENT_TYPES: Readonly<Record<VectorSpec["elementType"], ElementType>> = {
  FLOAT32: { bytes: 4, read: (blob, at) => blob.getFloat32(at, true), round: Math.fround },
  FLOAT64: { bytes: 8, read: (blob, at) => blob.getFloat64(at, true), round: (value) => value },
  FLOAT16: { bytes: 2, read: readFloat16, round: (value) => roundToFloat(value, 10, 15) },
  BFLOAT16: { bytes: 2, read: readBfloat16, round: (value) => roundToFloat(value, 7, 127) },
  INT8: { bytes: 1, read: (blob, at) => blob.getInt8(at), round: (value) => integerIn(value, -128, 127) },
  UINT8: { bytes: 1, read: (blob, at) => blob.getUint8(at), round: (value) => integerIn(value, 0, 255) },
};

export const blobBytesOf = ({ elementType, dimensions }: VectorSpec): number =>
  ELEMENT_TYPES[elementType].bytes * dimensions;

const BAD_ELEMENT = "Invalid vector: an element is not a finite number of the field's type";

/** Fills `elements`, which has the field's dimensions. Returns what is wrong with the blob, or undefined. */
export function readBlob(spec: VectorSpec, blob: Uint8Array, elements: Float64Array): string | undefined {
  if (blob.length !== blobBytesOf(spec))
    return `Could not add vector with blob size ${blob.length} (expected size ${blobBytesOf(spec)})`;
  const { bytes, read } = ELEMENT_TYPES[spec.elementType];
  const view = new DataView(blob.buffer, blob.byteOffset, blob.length);
  // The usual type has its own loop, which makes no calls.
  if (spec.elementType === "FLOAT32")
    for (let at = 0; at < elements.length; at += 1) elements[at] = view.getFloat32(4 * at, true);
  else for (let at = 0; at < elements.length; at += 1) elements[at] = read(view, bytes * at);
  return areFinite(elements) ? undefined : BAD_ELEMENT;
}

function areFinite(elements: Float64Array): boolean {
  for (let at = 0; at < elements.length; at += 1) if (!Number.isFinite(elements[at])) return false;
  return true;
}

/** Works like `readBlob`, for the array at [from, to) of canonical JSON. */
export function readArray(
  spec: VectorSpec,
  json: Uint8Array,
  from: number,
  to: number,
  elements: Float64Array,
): string | undefined {
  const { round } = ELEMENT_TYPES[spec.elementType];
  let count = 0;
  let at = from + 1;
  for (; at < to - 1 && count < elements.length; count += 1) at = readElement(json, at, round, elements, count) + 1;
  if (count < elements.length || at < to - 1) return wrongLength(elements);
  return areFinite(elements) ? undefined : BAD_ELEMENT;
}

const wrongLength = ({ length }: Float64Array): string => `Invalid vector length: expected ${length} elements`;

/** Works like `readBlob`, for a string such as `[0.5, 2]`, which valkey-search accepts. */
export function readText(spec: VectorSpec, text: Uint8Array, elements: Float64Array): string | undefined {
  const list = latin1(text).trim();
  if (!list.startsWith("[") || !list.endsWith("]")) return "Invalid vector: a string must have numbers in brackets";
  const items = list.slice(1, -1).split(",", elements.length + 1);
  if (items.length !== elements.length) return wrongLength(elements);
  const { round } = ELEMENT_TYPES[spec.elementType];
  for (const [at, item] of items.entries()) elements[at] = round(parseNumber(item.trim()));
  return areFinite(elements) ? undefined : BAD_ELEMENT;
}

/** This bounds the relative error of a number that is computed from up to 22 decimals. */
const ERROR_MAX = 1e-14;

/**
 * Returns the end of the element. Embeddings have 17 digits, which a double does not hold exactly. But an estimate is
 * enough if both ends of its error are rounded to the same element.
 */
function readElement(
  json: Uint8Array,
  from: number,
  round: ElementType["round"],
  elements: Float64Array,
  index: number,
): number {
  const first = json[from] === Char.minus ? from + 1 : from;
  let digits = 0;
  let dot = -1;
  let at = first;
  for (; ; at += 1) {
    const byte = json[at] as number;
    if (byte >= Char.zero && byte <= Char.nine) digits = digits * 10 + (byte - Char.zero);
    else if (byte === Char.dot) dot = at;
    else break;
  }
  const decimals = dot < 0 ? 0 : at - dot - 1;
  if ((json[at] === Char.comma || json[at] === Char.closeBracket) && decimals < POWERS_OF_TEN.length) {
    const estimate = (first === from ? digits : 0 - digits) / (POWERS_OF_TEN[decimals] as number);
    const error = digits <= Number.MAX_SAFE_INTEGER ? 0 : estimate * ERROR_MAX;
    elements[index] = round(estimate - error);
    if (error === 0 || elements[index] === round(estimate + error)) return at;
  }
  const end = endOf(json, from);
  elements[index] = round(numberIn(json, from, end));
  return end;
}
