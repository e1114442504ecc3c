import { u32At } from "../../base/index.ts";
import { decodeMessage } from "./messages.ts";
import { MessageTag } from "./tags.ts";

/** The messages of this lane overtake all that wait, and are never overtaken. They must be small or rare. */
export const URGENT_LANE = 0;

/** A Raft message has a tag, a group, and an `eraftpb.Message`, whose first field is its type. */
const GROUP_AT = 1;
const RAFT_TYPE_AT = 6;
const MSG_APPEND = 3;
const FORWARD_GROUP_AT = 9;
const LARGE_REPLY_BYTES_MIN = 64 * 1024;
const TAGS = 256;

const laneOfGroup = (tag: number, message: Uint8Array, groupAt: number): number => tag + TAGS * u32At(message, groupAt);

/**
 * Returns the lane of an encoded message, or of the first part of one. A full link keeps the order only within a lane.
 * Heartbeats overtake their group's appends, which is safe because they commit only what the follower has acknowledged.
 */
export function laneOf(message: Uint8Array): number {
  const tag = message[0];
  switch (tag) {
    case MessageTag.raft:
      // Only an append comes in parts, of which the first ends before the type.
      return (message[RAFT_TYPE_AT] ?? MSG_APPEND) === MSG_APPEND ? laneOfGroup(tag, message, GROUP_AT) : URGENT_LANE;
    case MessageTag.transfer:
      return laneOfGroup(tag, message, GROUP_AT);
    case MessageTag.forward:
      return laneOfGroup(tag, message, FORWARD_GROUP_AT);
    case MessageTag.forwardReply:
      return message.length < LARGE_REPLY_BYTES_MIN ? tag : MessageTag.replyPiece;
    case MessageTag.history: {
      const decoded = decodeMessage(message);
      return decoded.tag === tag ? laneOf(decoded.message) : URGENT_LANE;
    }
    case MessageTag.nodePublished:
    case MessageTag.shardPublished:
    case MessageTag.shardPositions:
    case MessageTag.clientQuery:
    case MessageTag.keyEvents:
    case MessageTag.shardEvents:
    case MessageTag.readEvents:
      return MessageTag.nodePublished;
    // A status names the last message of changes, so it must not overtake that.
    case MessageTag.feedStatus:
    case MessageTag.changes:
      return MessageTag.changes;
    case MessageTag.part:
    case MessageTag.replyPiece:
    case MessageTag.queryReply:
    case MessageTag.clientReply:
    case MessageTag.comparison:
      return tag;
    default:
      return URGENT_LANE;
  }
}
