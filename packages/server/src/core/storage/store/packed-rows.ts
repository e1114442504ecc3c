import { crc32, u32At } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { CRC_BYTES, headBytesAt, KEY_HEADER_BYTES, PREFIX_BYTES } from "./engine-format.ts";

/** The lengths of the key (u16) and of the value (u32). */
export const PACKED_HEADER_BYTES = 6;
/** Below this size, a call of `Env.checksum` and the view that it needs cost more than they save. */
const NATIVE_CHECKSUM_BYTES_MIN = 400;

/** Walks over `PackedRows` without allocating. The fields are the current row's offsets in `bytes`. */
export class PackedRowCursor {
  readonly bytes: Uint8Array;
  keyAt = 0;
  valueAt = 0;
  end = 0;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  /** Moves to the next row. Returns false if no whole row is left. */
  next(): boolean {
    const { bytes, end: at } = this;
    if (at + PACKED_HEADER_BYTES > bytes.length) return false;
    const valueAt = at + PACKED_HEADER_BYTES + ((bytes[at] as number) | ((bytes[at + 1] as number) << 8));
    const end = valueAt + u32At(bytes, at + 2);
    if (end > bytes.length) return false;
    this.keyAt = at + PACKED_HEADER_BYTES;
    this.valueAt = valueAt;
    this.end = end;
    return true;
  }

  /** The offset of the name, after the key's slot and class. */
  get nameAt(): number {
    return this.keyAt + KEY_HEADER_BYTES - PREFIX_BYTES;
  }

  /** The number of bytes that `RangeOptions.heads` keeps of the value. */
  headBytes(env: Pick<Env, "checksum">): number {
    return this.isValid(env) ? headBytesAt(this.bytes, this.valueAt, this.end) : 0;
  }

  /** Like `RowCodec.isValid`. */
  isValid(env: Pick<Env, "checksum">): boolean {
    const { bytes, keyAt, valueAt } = this;
    const crcAt = this.end - CRC_BYTES;
    if (crcAt < valueAt || valueAt < this.nameAt) return false;
    const isShort = crcAt - keyAt < NATIVE_CHECKSUM_BYTES_MIN;
    return (
      (isShort ? crc32(bytes, 0, keyAt, crcAt) : env.checksum(bytes.subarray(keyAt, crcAt))) === u32At(bytes, crcAt)
    );
  }
}
