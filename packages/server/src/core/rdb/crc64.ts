import { u32At } from "../base/index.ts";

export const CHECKSUM_BYTES = 8;

/** The Jones polynomial 0xad93d23594c935a9 with its bits reversed. */
const POLYNOMIAL_HIGH = 0x95ac9329;
const POLYNOMIAL_LOW = 0xac4bc9b5;

/** The eight tables of slicing-by-8. Each entry is a low word followed by a high word. */
const TABLES: Int32Array = buildTables();

function buildTables(): Int32Array {
  const tables = new Int32Array(8 * 512);
  for (let byte = 0; byte < 256; byte += 1) {
    let [low, high] = [byte, 0];
    for (let bit = 1; bit <= 64; bit += 1) {
      const mask = -(low & 1);
      low = ((low >>> 1) | (high << 31)) ^ (POLYNOMIAL_LOW & mask);
      high = (high >>> 1) ^ (POLYNOMIAL_HIGH & mask);
      if (bit % 8 !== 0) continue;
      const at = (bit / 8 - 1) * 512 + 2 * byte;
      tables[at] = low;
      tables[at + 1] = high;
    }
  }
  return tables;
}

/** The running CRC-64 that RDB files and DUMP payloads end with. Libraries offer only other polynomials. */
export class Crc64 {
  #low = 0;
  #high = 0;

  update(bytes: Uint8Array): this {
    let low = this.#low;
    let high = this.#high;
    let at = 0;
    for (; at + 8 <= bytes.length; at += 8) {
      const first = low ^ u32At(bytes, at);
      const second = high ^ u32At(bytes, at + 4);
      low = 0;
      high = 0;
      for (let byte = 0; byte < 4; byte += 1) {
        const one = (7 - byte) * 512 + 2 * ((first >>> (8 * byte)) & 0xff);
        const other = (3 - byte) * 512 + 2 * ((second >>> (8 * byte)) & 0xff);
        low ^= (TABLES[one] as number) ^ (TABLES[other] as number);
        high ^= (TABLES[one + 1] as number) ^ (TABLES[other + 1] as number);
      }
    }
    for (; at < bytes.length; at += 1) {
      const entry = 2 * ((low ^ (bytes[at] as number)) & 0xff);
      low = ((low >>> 8) | (high << 24)) ^ (TABLES[entry] as number);
      high = (high >>> 8) ^ (TABLES[entry + 1] as number);
    }
    this.#low = low;
    this.#high = high;
    return this;
  }

  /** The checksum of all bytes so far, in little-endian order. */
  digest(): Uint8Array {
    const bytes = new Uint8Array(CHECKSUM_BYTES);
    for (let at = 0; at < 4; at += 1) {
      bytes[at] = this.#low >>> (8 * at);
      bytes[at + 4] = this.#high >>> (8 * at);
    }
    return bytes;
  }
}
