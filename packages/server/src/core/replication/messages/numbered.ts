/** The messages with which nodes make sure that subscribers miss nothing (docs/inside/pubsub.md). */

import { type ByteReader, ByteWriter, type GroupId, groupId } from "../../base/index.ts";
import { readShardMessage, type ShardMessage, writeShardMessage } from "../../execution/state-machine/index.ts";
import { MessageTag } from "./tags.ts";

/** The `id` of a message that needs no reply. */
export const NO_CONFIRMATION = 0;

/** A message of a node's own clients. Without `published`, it only says which number the last message had. */
export interface NodePublished {
  readonly tag: typeof MessageTag.nodePublished;
  /** The sender's process, which counts its messages from 1. */
  readonly process: number;
  readonly number: number;
  readonly id: number;
  readonly published: ShardMessage | undefined;
}

export interface ShardPublished {
  readonly tag: typeof MessageTag.shardPublished;
  readonly group: GroupId;
  readonly number: number;
  readonly published: ShardMessage;
}

/** The number of a group's last message. With `isFinal`, the sender cannot resend what the receiver has asked for. */
export interface ShardPosition {
  readonly group: GroupId;
  readonly number: number;
  readonly isFinal: boolean;
}

export type NumberedMessage =
  | NodePublished
  | ShardPublished
  | { readonly tag: typeof MessageTag.shardPositions; readonly positions: readonly ShardPosition[] }
  /** Asks for the group's messages from this number on. */
  | { readonly tag: typeof MessageTag.resendPublished; readonly group: GroupId; readonly number: number };

export const isNumberedTag = (tag: number): tag is NumberedMessage["tag"] =>
  tag >= MessageTag.nodePublished && tag <= MessageTag.resendPublished;

const HEADER_BYTES_MAX = 48;

export function encodeNumbered(message: NumberedMessage): Uint8Array {
  const published = "published" in message ? message.published : undefined;
  const out = new ByteWriter(
    HEADER_BYTES_MAX + (published?.type === "publish" ? published.channel.length + published.message.length : 0),
  );
  out.u8(message.tag);
  if (message.tag === MessageTag.shardPositions) {
    for (const { group, number, isFinal } of message.positions) {
      out.u32(group);
      out.u64(number);
      out.u8(isFinal ? 1 : 0);
    }
  } else if (message.tag === MessageTag.nodePublished) {
    out.u64(message.process);
    out.u64(message.number);
    out.u64(message.id);
  } else {
    out.u32(message.group);
    out.u64(message.number);
  }
  if (published !== undefined) writeShardMessage(out, published);
  return out.view();
}

/** Returns views of the input. */
export function decodeNumbered(tag: NumberedMessage["tag"], input: ByteReader): NumberedMessage {
  if (tag === MessageTag.nodePublished) {
    const [process, number, id] = [input.u64(), input.u64(), input.u64()];
    return { tag, process, number, id, published: input.remaining > 0 ? readShardMessage(input) : undefined };
  }
  if (tag === MessageTag.shardPositions) {
    const positions: ShardPosition[] = [];
    while (input.remaining > 0)
      positions.push({ group: groupId(input.u32()), number: input.u64(), isFinal: input.u8() === 1 });
    return { tag, positions };
  }
  const [group, number] = [groupId(input.u32()), input.u64()];
  return tag === MessageTag.resendPublished
    ? { tag, group, number }
    : { tag, group, number, published: readShardMessage(input) };
}
