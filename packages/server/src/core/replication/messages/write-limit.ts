import { type ByteReader, ByteWriter } from "../../base/index.ts";
import { MessageTag } from "./tags.ts";

/** Asks the recipient to limit what its clients write to the sender's shards. */
export function encodeWriteLimit(bytesPerSecond: number): Uint8Array {
  const out = new ByteWriter(9);
  out.u8(MessageTag.writeLimit);
  out.u64(bytesPerSecond);
  return out.view();
}

export function decodeWriteLimit(input: ByteReader): number {
  const bytesPerSecond = input.u64();
  if (bytesPerSecond === 0) throw new RangeError("a write limit of 0");
  return bytesPerSecond;
}
