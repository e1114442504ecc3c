import type { GroupId, NodeId } from "sherd/core/base";
import type { PeerLinks } from "sherd/core/env";
import { decodeMessage, MessageTag } from "sherd/core/replication/messages";
import type { Random, World } from "../world/index.ts";
import type { SimNetwork } from "./network.ts";

/** The maximum extra delay of a reordered message. */
const REORDER_MS_MAX = 60;
/** Changed keys have a lower queue limit than other messages, so they are dropped more often. */
const CHANGES_LOSS_FACTOR = 10;
/** A Raft message has a u8 tag, a u32 group, and an eraftpb.Message, whose first field is its type. */
const GROUP_AT = 1;
const TYPE_AT = 6;
const APPEND = 3;

function isLostInGroup({ lostInGroup }: SimNetwork, message: Uint8Array): boolean {
  if (lostInGroup.size === 0) return false;
  const lost = lostInGroup.get(new DataView(message.buffer, message.byteOffset).getUint32(GROUP_AT, true) as GroupId);
  return lost === "messages" || (lost === "appends" && message[TYPE_AT] === APPEND);
}

/**
 * Wraps links so that they drop whole messages, as full queues do. They also duplicate and reorder Raft messages, which
 * real links never do but Raft must tolerate.
 */
export function faultyLinks(
  self: NodeId,
  links: PeerLinks,
  network: SimNetwork,
  world: World,
  random: Random,
  run: (body: () => void) => void,
): PeerLinks {
  const sendLater = (to: NodeId, message: Uint8Array): void => {
    const copy = message.slice();
    world.after(random.between(0, REORDER_MS_MAX), () =>
      run(() => {
        links.send(to, copy);
        links.writeQueued();
      }),
    );
  };
  return {
    send(to, message, ...options) {
      const { lossProbability, reorderProbability, duplicateProbability } = network.options;
      const factor = message[0] === MessageTag.changes ? CHANGES_LOSS_FACTOR : 1;
      if (random.chance(factor * lossProbability)) return network.onMessageLost(self, to);
      if (message[0] === MessageTag.forwardReply && network.repliesLostTo.has(to))
        return world.coverage.count("reply lost");
      const inner = withoutHistory(message);
      const raft = inner[0] === MessageTag.raft;
      if (raft && isLostInGroup(network, inner)) return world.coverage.count("message lost in its group");
      if (raft && random.chance(duplicateProbability)) {
        world.coverage.count("message duplicated");
        sendLater(to, message);
      }
      if (raft && random.chance(reorderProbability)) {
        world.coverage.count("message reordered");
        sendLater(to, message);
      } else {
        links.send(to, message, ...options);
      }
    },
    sendParts(to, parts) {
      const isPiece = parts[0]?.[0] === MessageTag.replyPiece;
      if (isPiece && random.chance(network.options.lossProbability)) network.onMessageLost(self, to);
      else links.sendParts(to, parts);
    },
    sendBusy: (message, isBlocked) => links.sendBusy(message, isBlocked),
    writeQueued: () => links.writeQueued(),
    queuedBytes: (node, lane) => links.queuedBytes(node, lane),
    sendMark: (node) => links.sendMark(node),
    hasSent: (node, mark) => links.hasSent(node, mark),
    droppedMessages: (node) => links.droppedMessages(node),
    isUp: (node) => links.isUp(node),
    healthOf: (node) => links.healthOf(node),
    peersWithMoreLinks: () => links.peersWithMoreLinks(),
    isTooOld: (node) => links.isTooOld(node),
    hasBetterConnectedPeer: () => links.hasBetterConnectedPeer(),
  };
}

/** Returns the message to which a history is attached, so that faults treat it like any other of its kind. */
export function withoutHistory(bytes: Uint8Array): Uint8Array {
  const decoded = bytes[0] === MessageTag.history ? decodeMessage(bytes) : undefined;
  return decoded?.tag === MessageTag.history && decoded.message.length > 0 ? decoded.message : bytes;
}
