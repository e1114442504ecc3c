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

const xorOf = (a: number, b: number, c: number, d: number): number =>
  (TABLES[a] as number) ^ (TABLES[b] as number) ^ (TABLES[c] as number) ^ (TABLES[d] as number);

/** The running CRC-64 that RDB files and DUMP payloads end with. Libraries offer only other polynomials. */
export class Crc64 {
  #low = 0;
  #high = 0;

  update(bytes: Uint8Array): this {
    // The long loop comes last, because V8 deoptimizes at each call if code that has not run yet follows it.
    let at = 0;
    for (; at < bytes.length % 8; at += 1) {
      const entry = 2 * ((this.#low ^ (bytes[at] as number)) & 0xff);
      this.#low = ((this.#low >>> 8) | (this.#high << 24)) ^ (TABLES[entry] as number);
      this.#high = (this.#high >>> 8) ^ (TABLES[entry + 1] as number);
    }
    for (; at < bytes.length; at += 8) {
      const low = this.#low;
      const high = this.#high;
      const a = 7 * 512 + 2 * ((low & 0xff) ^ (bytes[at] as number));
      const b = 6 * 512 + 2 * (((low >>> 8) & 0xff) ^ (bytes[at + 1] as number));
      const c = 5 * 512 + 2 * (((low >>> 16) & 0xff) ^ (bytes[at + 2] as number));
      const d = 4 * 512 + 2 * ((low >>> 24) ^ (bytes[at + 3] as number));
      const e = 3 * 512 + 2 * ((high & 0xff) ^ (bytes[at + 4] as number));
      const f = 2 * 512 + 2 * (((high >>> 8) & 0xff) ^ (bytes[at + 5] as number));
      const g = 512 + 2 * (((high >>> 16) & 0xff) ^ (bytes[at + 6] as number));
      const h = 2 * ((high >>> 24) ^ (bytes[at + 7] as number));
      this.#low = xorOf(a, b, c, d) ^ xorOf(e, f, g, h);
      this.#high = xorOf(a + 1, b + 1, c + 1, d + 1) ^ xorOf(e + 1, f + 1, g + 1, h + 1);
    }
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
