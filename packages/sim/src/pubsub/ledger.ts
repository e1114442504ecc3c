import type { SimHost } from "../node/index.ts";

export const CHANNEL = "news";
export const EVENT_KEY_PREFIX = "event:";

export interface Message {
  readonly text: string;
  readonly sentMs: number;
  /** It is a keyspace notification, whose text is the event and the key. It counts as acknowledged once anybody has it. */
  readonly isEvent?: boolean;
  /**
   * The message before this one that its connection has sent by PUBLISH, which must arrive first if it is acknowledged.
   * It becomes undefined when the connection's proxy moves, because the messages of two nodes have no order.
   */
  readonly after: Message | undefined;
  /**
   * Like `after`, but for a script's message, which has another source than the PUBLISH. If a link has lost that one, a
   * node may deliver this one before it closes its subscribers. The PUBLISH may arrive later only if a
   * failure has delayed it.
   */
  readonly afterOtherSource?: Message | undefined;
  /** The node that runs that PUBLISH, unless a proxy chooses it. No link can delay the PUBLISH for its subscribers. */
  readonly publishingHost?: SimHost | undefined;
  /** How often it may arrive. A PUBLISH runs with each attempt of its client or proxy, and a script only once. */
  copiesMax: number;
  isAcknowledged: boolean;
}

/** What the publishers have sent, by the text of the message. */
export interface Ledger {
  readonly messages: Map<string, Message>;
}
