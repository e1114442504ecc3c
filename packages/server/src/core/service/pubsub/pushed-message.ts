import { utf8Bytes } from "../../base/index.ts";
import { bulk, type Reply } from "../../execution/commands/index.ts";
import { ReplyWriter, type RespVersion } from "../../execution/resp/index.ts";

type MessageKind = "message" | "pmessage" | "smessage" | "invalidate" | "tracking-redir-broken";

const KIND_BYTES: Readonly<Record<MessageKind, Uint8Array>> = {
  message: utf8Bytes("message"),
  pmessage: utf8Bytes("pmessage"),
  smessage: utf8Bytes("smessage"),
  invalidate: utf8Bytes("invalidate"),
  "tracking-redir-broken": utf8Bytes("tracking-redir-broken"),
};

/** One or more messages, whose bytes may be shared by many receivers and must not be modified. */
export interface EncodedMessages {
  bytes(resp: RespVersion): readonly Uint8Array[];
}

/** The fields are not copied. */
export const pushOf = (kind: MessageKind, ...fields: readonly (Uint8Array | Reply)[]): Reply => ({
  type: "push",
  items: [bulk(KIND_BYTES[kind]), ...fields.map((field) => (field instanceof Uint8Array ? bulk(field) : field))],
});

/** A message for subscribers. It is encoded once per RESP version, however many subscribers there are. */
export class PushedMessage implements EncodedMessages {
  readonly #reply: Reply;
  #resp2: readonly Uint8Array[] | undefined;
  #resp3: readonly Uint8Array[] | undefined;

  /** The caller must not modify the reply's bytes afterwards. */
  constructor(reply: Reply) {
    this.#reply = reply;
  }

  /** Returns the encoded message as a sequence of buffers. */
  bytes(resp: RespVersion): readonly Uint8Array[] {
    if (resp === 2) this.#resp2 ??= this.#encode(2);
    else this.#resp3 ??= this.#encode(3);
    return (resp === 2 ? this.#resp2 : this.#resp3) as readonly Uint8Array[];
  }

  #encode(resp: RespVersion): Uint8Array[] {
    const writer = new ReplyWriter();
    writer.resp = resp;
    writer.reply(this.#reply);
    const pieces: Uint8Array[] = [];
    writer.sendTo((bytes) => {
      pieces.push(bytes);
      return false;
    });
    return pieces;
  }
}
