import type { PeerLinks } from "sherd/core/env";
import { MessageTag } from "sherd/core/replication/messages";
import { replaceMethods } from "../node/index.ts";

interface Count {
  messages: number;
  bytes: number;
}

export type TrafficCounts = Partial<Record<keyof typeof MessageTag, Count>>;

const KINDS = new Map(Object.entries(MessageTag).map(([kind, tag]) => [tag as number, kind]));

/** Counts the messages that nodes send to connected peers. It does not see the transport's handshakes and pings. */
export class Traffic {
  readonly #counts = new Map<number, Count>();

  watch(links: PeerLinks): PeerLinks {
    return replaceMethods(links, {
      send: (to, message, ...options) => {
        if (links.isUp(to)) this.#add(message);
        links.send(to, message, ...options);
      },
    });
  }

  /** Returns the counts since the previous call. */
  take(): TrafficCounts {
    const counts = Object.fromEntries([...this.#counts].map(([tag, count]) => [`${KINDS.get(tag)}`, count]));
    this.#counts.clear();
    return counts;
  }

  #add(message: Uint8Array): void {
    const tag = message[0] as number;
    const count = this.#counts.get(tag) ?? { messages: 0, bytes: 0 };
    count.messages += 1;
    count.bytes += message.length;
    this.#counts.set(tag, count);
  }
}
