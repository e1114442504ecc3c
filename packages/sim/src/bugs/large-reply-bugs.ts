import { MessageTag } from "sherd/core/replication/messages";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";

/** The offset of a piece's number in its message. */
const NUMBER_AT = 9;

/** A sender that reads from live buffers: the first piece of a reply is that of the previous reply of its size. */
function piecesOfTwoReplies(): Sabotage {
  return {
    links(links) {
      const previous = new Map<number, Uint8Array>();
      return replaceMethods(links, {
        sendParts(to, parts) {
          const [header, piece] = parts;
          if (header?.[0] !== MessageTag.replyPiece || header[NUMBER_AT] !== 0 || piece === undefined) {
            return links.sendParts(to, parts);
          }
          // The first bytes of a piece hold the type and the length of the reply.
          const shape = new DataView(piece.buffer, piece.byteOffset).getUint32(0);
          links.sendParts(to, [header, previous.get(shape) ?? piece]);
          previous.set(shape, piece.slice());
        },
      });
    },
  };
}

export const largeReplyBugs: readonly Bug[] = [
  {
    name: "reply-of-two-positions",
    what: "the pieces of a large reply show different log positions",
    make: piecesOfTwoReplies,
    profile: "calm",
    foundBySeed: 1n,
  },
];
