import { type ByteReader, ByteWriter } from "../../base/index.ts";
import { MessageTag } from "./tags.ts";

/**
 * The messages with which one node, the receiver, fetches a large reply in pieces from the node that holds it, the
 * sender. See `ForwardReply.heldReplyBytes` and docs/formats/messages.md.
 */

/** What the receiver asks for. The values are part of the wire format: never reuse one. */
export const PullKind = {
  /** The receiver has no memory yet. The sender should keep the reply. */
  keep: 0,
  /** The sender may send the pieces of the window that starts at `next`. */
  more: 1,
  /** Like `more`, but the pieces that were already sent from `next` on may have been lost. */
  again: 2,
  /** The receiver has the reply, or does not want it. */
  end: 3,
} as const;
export type PullKind = (typeof PullKind)[keyof typeof PullKind];

export interface ReplyPull {
  /** The id of the forwarded command's attempt. */
  readonly id: number;
  readonly kind: PullKind;
  /** The number of pieces that the receiver has. */
  readonly next: number;
}

export interface ReplyPiece {
  readonly id: number;
  readonly number: number;
  /** Empty if the sender no longer has the reply. After decoding, this is a view of the message. */
  readonly bytes: Uint8Array;
}

export function encodeReplyPull({ id, kind, next }: ReplyPull): Uint8Array {
  const out = new ByteWriter(14);
  out.u8(MessageTag.replyPull);
  out.u64(id);
  out.u8(kind);
  out.u32(next);
  return out.view();
}

export function decodeReplyPull(input: ByteReader): ReplyPull {
  const [id, kind, next] = [input.u64(), input.u8(), input.u32()];
  if (kind > PullKind.end) throw new RangeError(`request of kind ${kind} for a large reply`);
  return { id, kind: kind as PullKind, next };
}

/** Returns the message in parts, so that the piece is not copied. */
export function encodeReplyPiece({ id, number, bytes }: ReplyPiece): Uint8Array[] {
  const out = new ByteWriter(13);
  out.u8(MessageTag.replyPiece);
  out.u64(id);
  out.u32(number);
  return bytes.length === 0 ? [out.view()] : [out.view(), bytes];
}

export const decodeReplyPiece = (input: ByteReader): ReplyPiece => ({
  id: input.u64(),
  number: input.u32(),
  bytes: input.take(input.remaining),
});
