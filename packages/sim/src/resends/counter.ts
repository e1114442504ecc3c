import { crc32 } from "node:zlib";
import type { NodeId } from "sherd/core/base";
import type { PeerLinks } from "sherd/core/env";
import { decodeMessage, MessageTag } from "sherd/core/replication/messages";
import { withoutHistory } from "../network/index.ts";
import { replaceMethods } from "../node/index.ts";

/** Smaller messages can be equal by chance. Larger ones contain a value, and no two values of a run are equal. */
const COMPARED_BYTES_MIN = 4_096;

/** Counts the requests, replies and appends that a node gives to the same link more than once. */
export class ResendCounter {
  readonly resent = { requests: 0, replies: 0, appends: 0 };
  compared = 0;
  readonly #seen = new Set<string>();
  #senders = 0;

  observe(links: PeerLinks): PeerLinks {
    this.#senders += 1;
    const from = this.#senders;
    return replaceMethods(links, {
      send: (to, message, ...rest) => {
        this.#count(from, to, message);
        links.send(to, message, ...rest);
      },
      sendParts: (to, parts) => {
        this.#count(from, to, Buffer.concat(parts));
        links.sendParts(to, parts);
      },
    });
  }

  #count(from: number, to: NodeId, bytes: Uint8Array): void {
    if (bytes.length < COMPARED_BYTES_MIN) return;
    const note = (kind: keyof ResendCounter["resent"], content: Uint8Array): void => {
      const key = `${from} ${to} ${kind} ${crc32(content)}`;
      this.compared += 1;
      if (this.#seen.has(key)) this.resent[kind] += 1;
      this.#seen.add(key);
    };
    const message = decodeMessage(withoutHistory(bytes));
    if (message.tag === MessageTag.forward) note("requests", Buffer.concat(message.forward.args));
    else if (message.tag === MessageTag.raft) note("appends", message.message);
    else if (message.tag === MessageTag.forwardReply && message.reply.reply?.type === "bulk")
      note("replies", message.reply.reply.bytes);
  }
}
