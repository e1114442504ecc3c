const TABLE = buildTable();

/** Builds the lookup table for CRC-16/XMODEM (polynomial 0x1021, initial value 0), which Redis Cluster specifies. */
function buildTable(): Uint16Array {
  const table = new Uint16Array(256);
  for (let n = 0; n < 256; n += 1) {
    let c = n << 8;
    for (let bit = 0; bit < 8; bit += 1) c = c & 0x8000 ? (c << 1) ^ 0x1021 : c << 1;
    table[n] = c & 0xffff;
  }
  return table;
}

const OPEN = 0x7b; // {
const CLOSE = 0x7d; // }

/**
 * Returns the hash slot of a key, from 0 to 16383. If the key has a non-empty hash tag, the text between the first `{`
 * and the next `}`, only the tag is hashed. Keys with the same tag therefore share a slot (Redis Cluster specification,
 * "Hash tags").
 *
 * @example
 * ```ts
 * keySlot(Buffer.from("foo")); // 12182
 * keySlot(Buffer.from("{foo}:bar")); // 12182
 * ```
 */
export function keySlot(key: Uint8Array): number {
  let from = 0;
  let to = key.length;
  const open = find(key, OPEN, 0);
  const close = find(key, CLOSE, open + 1);
  if (close < key.length && close > open + 1) {
    from = open + 1;
    to = close;
  }
  let crc = 0;
  for (let i = from; i < to; i += 1) {
    crc = ((crc << 8) & 0xffff) ^ (TABLE[(crc >>> 8) ^ (key[i] as number)] as number);
  }
  return crc & 16_383;
}

/**
 * Returns the index of `byte`, or at least `key.length` if it is absent. For short keys, a loop is faster than
 * `indexOf`.
 */
function find(key: Uint8Array, byte: number, from: number): number {
  let at = from;
  while (at < key.length && key[at] !== byte) at += 1;
  return at;
}

const encoder = new TextEncoder();
const ASCII_END = 0x80;

/** Like `keySlot`, for a string key. An ASCII key is hashed without being encoded first. */
export function textSlot(key: string): number {
  let from = 0;
  let to = key.length;
  const open = key.indexOf("{");
  if (open >= 0) {
    const close = key.indexOf("}", open + 1);
    if (close > open + 1) {
      from = open + 1;
      to = close;
    }
  }
  let crc = 0;
  for (let i = from; i < to; i += 1) {
    const code = key.charCodeAt(i);
    if (code >= ASCII_END) return keySlot(encoder.encode(key));
    crc = ((crc << 8) & 0xffff) ^ (TABLE[(crc >>> 8) ^ code] as number);
  }
  return crc & 16_383;
}
