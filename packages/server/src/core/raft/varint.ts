import { assert, type ByteWriter } from "../base/index.ts";

/** Writes a protobuf varint, which has seven bits per byte. */
export function writeVarint(out: ByteWriter, value: number): void {
  assert(Number.isSafeInteger(value) && value >= 0, "a varint holds a safe, non-negative integer");
  let rest = value;
  while (rest >= 0x80) {
    out.u8((rest % 0x80) | 0x80);
    rest = Math.floor(rest / 0x80);
  }
  out.u8(rest);
}
