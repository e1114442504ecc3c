import { compareBytes, EMPTY_BYTES } from "../../../base/index.ts";
import { ElementBatch } from "../../../storage/btree/index.ts";
import { type Collection, checkElementSize } from "../families/collections/collection.ts";
import { HASH_BYTES } from "../families/collections/types.ts";
import { badFormat, type Restoration } from "./restoration.ts";

/**
 * This many members of a set or a sorted set are sorted and bulk-loaded. That is faster than inserting them, but cannot
 * pause, so any further ones are inserted.
 */
export const BULK_MEMBERS_MAX = 5_000;

export const MEMBER_TWICE = "a set has a member twice";

/** Collects the first members of a restored set or sorted set by their hashes, and passes them to `load`. */
export class MemberLoader {
  readonly #into: Restoration;
  readonly #value: Collection;
  readonly #load: Load;
  #members: ElementBatch | undefined;

  constructor(into: Restoration, value: Collection, valueBytes: number, load: Load) {
    this.#into = into;
    this.#value = value;
    this.#load = load;
    this.#members = new ElementBatch(HASH_BYTES, 8, valueBytes);
  }

  /** Charges for a member. Returns false if the caller must insert it. */
  add(member: Uint8Array, score?: Uint8Array): boolean {
    this.#into.count(1, member.length);
    checkElementSize(this.#into.context.level, member, score ?? EMPTY_BYTES);
    if (this.#members === undefined) return false;
    this.#members.add(this.#value.hashCodeOf(member), member, score);
    if (this.#members.count === BULK_MEMBERS_MAX) this.end();
    return true;
  }

  end(): void {
    this.#into.rejectIfEmpty();
    const members = this.#members;
    if (members === undefined) return;
    this.#members = undefined;
    const order = members.sorted();
    for (let at = 1; at < order.length; at += 1) {
      if (compareBytes(members.nameOf(order[at - 1] as number), members.nameOf(order[at] as number)) === 0)
        badFormat(MEMBER_TWICE);
    }
    this.#load(members, order);
  }
}

type Load = (members: ElementBatch, order: ReturnType<ElementBatch["sorted"]>) => void;
