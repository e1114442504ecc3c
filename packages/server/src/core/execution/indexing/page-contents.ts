import { assert, latin1, REPLY_OBJECT_BYTES } from "../../base/index.ts";
import type { Hit } from "../../search/index.ts";
import type { Work } from "../../segments/index.ts";
import { array, bulk, type Reply } from "../commands/index.ts";

const STEP_HITS = 1_024;
const HIT_COST = 256;

/**
 * The fields of the hits that one attempt of a search returns. Among many hits, one has nearly always changed since the
 * view. Each further attempt takes over what is unchanged, and so is less likely to meet a change.
 */
export class PageContents {
  /** By the position of the hit. */
  readonly replies: Reply[] = [];
  /** The hits whose rows must be read. */
  unread: readonly Hit[];
  /** The memory of the replies. */
  bytes = 0;
  readonly #hits: readonly Hit[];
  /** A key and a version mean one value only under the same index and the same slots. */
  readonly #index: object;
  readonly #slots: object;
  /** The position of each unread hit, unless all are unread. */
  #positions: number[] | undefined;
  /** The memory of each reply that a later attempt may take over. */
  readonly #sizes: number[] = [];

  constructor(hits: readonly Hit[], index: object, slots: object) {
    this.#hits = hits;
    this.unread = hits;
    this.#index = index;
    this.#slots = slots;
  }

  *takeFrom(earlier: PageContents | undefined): Work {
    if (earlier === undefined || earlier.#index !== this.#index || earlier.#slots !== this.#slots) return;
    const known = new Map<string, number>();
    for (const [at, hit] of earlier.#hits.entries()) {
      if (earlier.#sizes[at] !== undefined) known.set(idOf(hit), at);
      if (at % STEP_HITS === 0) yield STEP_HITS * HIT_COST;
    }
    const [unread, positions]: [Hit[], number[]] = [[], []];
    for (const [at, hit] of this.#hits.entries()) {
      const old = known.get(idOf(hit));
      if (old !== undefined) this.#put(at, earlier.replies[old] as Reply, earlier.#sizes[old] as number, true);
      else {
        unread.push(hit);
        positions.push(at);
      }
      if (at % STEP_HITS === 0) yield STEP_HITS * HIT_COST;
    }
    this.unread = unread;
    this.#positions = positions;
  }

  /** Sets the fields of an unread hit, and returns their memory. `isLasting` is false if they depend on the time. */
  set(unreadAt: number, items: readonly Uint8Array[], isLasting: boolean): number {
    assert(unreadAt < this.unread.length, "only an unread hit gets its fields");
    const bytes = items.reduce((sum, { length }) => sum + length + REPLY_OBJECT_BYTES, 0);
    this.#put(this.#positions?.[unreadAt] ?? unreadAt, array(items.map(bulk)), bytes, isLasting);
    return bytes;
  }

  #put(at: number, reply: Reply, bytes: number, isLasting: boolean): void {
    this.replies[at] = reply;
    this.bytes += bytes;
    if (isLasting) this.#sizes[at] = bytes;
  }
}

const idOf = ({ key, version }: Hit): string => `${version} ${latin1(key)}`;
