/** Converts between doubles and the little-endian element types, which hold the stored values exactly. */

import type { VectorSpec } from "../../search/index.ts";

const ELEMENT_BYTES = { FLOAT64: 8, FLOAT32: 4, FLOAT16: 2, BFLOAT16: 2, INT8: 1, UINT8: 1 } as const;
/** A FLOAT16 times this is a float with the same bits in its exponent and fraction, also if it is denormal. */
const HALF_FACTOR: number = 2 ** -112;

const float: Float32Array = new Float32Array(1);
const floatBits: Uint32Array = new Uint32Array(float.buffer);

function bitsOf(value: number): number {
  float[0] = value;
  return floatBits[0] as number;
}

function floatOf(bits: number): number {
  floatBits[0] = bits;
  return float[0] as number;
}

/** Converts the vectors of one field. Each result is valid until the next call. */
export class ElementCodec {
  /** The size of a vector. */
  readonly bytes: number;
  readonly #type: VectorSpec["elementType"];
  readonly #encoded: Uint8Array;
  readonly #typed: Float64Array | Float32Array | Uint16Array | Int8Array | Uint8Array;
  readonly #decoded: Float64Array;

  constructor({ elementType, dimensions }: VectorSpec) {
    this.bytes = ELEMENT_BYTES[elementType] * dimensions;
    this.#type = elementType;
    const buffer = new ArrayBuffer(this.bytes);
    this.#encoded = new Uint8Array(buffer);
    if (elementType === "FLOAT64") this.#typed = new Float64Array(buffer);
    else if (elementType === "FLOAT32") this.#typed = new Float32Array(buffer);
    else if (elementType === "INT8") this.#typed = new Int8Array(buffer);
    else this.#typed = elementType === "UINT8" ? this.#encoded : new Uint16Array(buffer);
    this.#decoded = new Float64Array(dimensions);
  }

  encode(elements: Float64Array): Uint8Array {
    const typed = this.#typed;
    if (this.#type === "BFLOAT16") {
      for (let at = 0; at < typed.length; at += 1) typed[at] = bitsOf(elements[at] as number) >>> 16;
    } else if (this.#type === "FLOAT16") {
      for (let at = 0; at < typed.length; at += 1) {
        const bits = bitsOf((elements[at] as number) * HALF_FACTOR);
        typed[at] = ((bits >>> 16) & 0x8000) | ((bits >>> 13) & 0x7fff);
      }
    } else typed.set(elements);
    return this.#encoded;
  }

  decode(bytes: Uint8Array, from: number): Float64Array {
    const [typed, decoded] = [this.#typed, this.#decoded];
    this.#encoded.set(bytes.subarray(from, from + this.bytes));
    if (this.#type === "BFLOAT16") {
      for (let at = 0; at < typed.length; at += 1) decoded[at] = floatOf((typed[at] as number) << 16);
    } else if (this.#type === "FLOAT16") {
      for (let at = 0; at < typed.length; at += 1) {
        const bits = typed[at] as number;
        decoded[at] = floatOf(((bits & 0x8000) << 16) | ((bits & 0x7fff) << 13)) / HALF_FACTOR;
      }
    } else decoded.set(typed);
    return decoded;
  }
}
