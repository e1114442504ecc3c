import { objectCountOf, REPLY_OVERHEAD_BYTES, replyBytes, replyObjectsMax } from "../../machinery/replies/replies.ts";
import { replyTooLarge, tooManyElements } from "../../machinery/replies/reply-errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import type { CommandContext, Reply } from "../../types.ts";

export type ReplyLimit = Pick<CommandContext, "replyBytesMax">;

/** Collects the items of a reply, and makes the command fail if the reply becomes too large. */
export class ReplyItems {
  readonly items: Reply[] = [];
  readonly #bytesMax: number;
  readonly #objectsMax: number;
  #bytes = 0;
  #objects = 0;

  constructor({ replyBytesMax }: ReplyLimit) {
    this.#bytesMax = replyBytesMax;
    this.#objectsMax = replyObjectsMax(replyBytesMax);
  }

  add(item: Reply): void {
    this.#push(item, replyBytes(item), objectCountOf(item));
  }

  #push(item: Reply, bytes: number, objects: number): void {
    this.#bytes += bytes;
    if (this.#bytes > this.#bytesMax) throw new ReplyError(replyTooLarge(this.#bytesMax));
    this.#objects += objects;
    if (this.#objects > this.#objectsMax) throw new ReplyError(tooManyElements(this.#objectsMax));
    this.items.push(item);
  }

  bulk(bytes: Uint8Array): void {
    this.#push({ type: "bulk", bytes }, REPLY_OVERHEAD_BYTES + bytes.length, 1);
  }

  /** The items, grouped into consecutive pairs. */
  get pairs(): (readonly [Reply, Reply])[] {
    const pairs: (readonly [Reply, Reply])[] = [];
    for (let i = 0; i < this.items.length; i += 2) pairs.push([this.items[i] as Reply, this.items[i + 1] as Reply]);
    return pairs;
  }
}
