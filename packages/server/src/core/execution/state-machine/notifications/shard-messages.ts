/** The pub/sub messages that a Raft group numbers, and their encoding in entries and between nodes. */

import { type ByteReader, type ByteWriter, CHANNEL_BYTES_MAX, PUBLISHED_BYTES_MAX } from "../../../base/index.ts";
import type { ShardMessage } from "../../scripting/index.ts";
import { type Codec, codec } from "../two-phase/wire.ts";

const Kind = { channel: 0, shardChannel: 1, record: 2 } as const;

export function writeShardMessage(out: ByteWriter, message: ShardMessage): void {
  if (message.type === "record") {
    out.u8(Kind.record);
    out.u64(message.process);
    return out.u64(message.number);
  }
  out.u8(message.sharded ? Kind.shardChannel : Kind.channel);
  out.block(message.channel);
  out.block(message.message);
}

/** Returns views of the input. */
export function readShardMessage(input: ByteReader): ShardMessage {
  const kind = input.u8();
  if (kind === Kind.record) return { type: "record", process: input.u64(), number: input.u64() };
  if (kind > Kind.record) throw new RangeError(`a shard's message of kind ${kind}`);
  const [channel, message] = [input.block(), input.block()];
  if (channel.length > CHANNEL_BYTES_MAX || message.length > PUBLISHED_BYTES_MAX)
    throw new RangeError(`a message of ${message.length} bytes for a channel name of ${channel.length} bytes`);
  return { type: "publish", sharded: kind === Kind.shardChannel, channel, message };
}

/** The argument of `Opcode.recordPublish`, and the second argument of a commit record whose scripts have published. */
export const SHARD_MESSAGES_CODEC: Codec<readonly ShardMessage[]> = codec(
  (out, messages) => {
    for (const message of messages) writeShardMessage(out, message);
  },
  (input) => {
    const messages: ShardMessage[] = [];
    while (input.remaining > 0) messages.push(readShardMessage(input));
    return messages;
  },
);
