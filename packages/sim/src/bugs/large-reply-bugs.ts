import { MessageTag } from "sherd/core/replication/messages";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { Bug } from "./bug.ts";

/** The offset of a piece's number in its message. */
const NUMBER_AT = 9;
/** The tag of a bulk string, and the offset of its bytes in its first piece (docs/formats/entry.md). */
const BULK = 5;
const BYTES_AT = 5;

/** A sender reuses a buffer too early, so that a long value begins with the bytes of the one that was sent before. */
const pieceReused: Sabotage = {
  links(links) {
    let previous: Uint8Array | undefined;
    return replaceMethods(links, {
      sendParts(to, parts) {
        const [header, piece] = parts;
        const isFirst = header?.[0] === MessageTag.replyPiece && header[NUMBER_AT] === 0;
        if (!isFirst || piece?.[0] !== BULK) return links.sendParts(to, parts);
        links.sendParts(to, [header, piece.subarray(0, BYTES_AT), previous ?? piece.subarray(BYTES_AT)]);
        previous = piece.slice(BYTES_AT);
      },
    });
  },
};

export const largeReplyBugs: readonly Bug[] = [
  {
    name: "reply-piece-reused",
    what: "a large reply contains a piece of an earlier one",
    make: () => pieceReused,
    profile: "fault-free",
    breaks: { error: "ShortInput" },
  },
];
