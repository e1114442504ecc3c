import { ASSEMBLED_BYTES_MAX, type ByteReader, ByteWriter } from "../../base/index.ts";
import { MessageTag } from "./tags.ts";

/** A range of the bytes of a large message (see `LargeMessages`). */
export interface MessagePart {
  /** Identifies the message among those of its sender. */
  readonly id: number;
  readonly totalBytes: number;
  readonly offset: number;
  readonly bytes: Uint8Array;
}

const HEADER_BYTES = 17;

export function encodeMessagePart({ id, totalBytes, offset, bytes }: MessagePart): Uint8Array {
  const out = new ByteWriter(HEADER_BYTES + bytes.length);
  out.u8(MessageTag.part);
  out.u64(id);
  out.u32(totalBytes);
  out.u32(offset);
  out.bytes(bytes);
  return out.view();
}

/** Decodes what follows the tag. The bytes are a view of the input. */
export function decodeMessagePart(input: ByteReader): MessagePart {
  const part = { id: input.u64(), totalBytes: input.u32(), offset: input.u32(), bytes: input.take(input.remaining) };
  const { totalBytes, offset, bytes } = part;
  if (totalBytes > ASSEMBLED_BYTES_MAX || bytes.length === 0 || offset + bytes.length > totalBytes) {
    throw new RangeError(`a part of ${bytes.length} bytes at offset ${offset} of a message of ${totalBytes} bytes`);
  }
  if (offset === 0 && bytes[0] === MessageTag.part) throw new RangeError("a part of a part");
  return part;
}
