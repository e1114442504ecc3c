import { compareBytes, EMPTY_BYTES, MIB, repeat, rulesAt, runToEnd, type Steps } from "../../../base/index.ts";
import { sizeOfPlainPayload } from "../../../rdb/index.ts";
import { ElementBatch } from "../../../storage/btree/index.ts";
import { type Collection, checkElementSize } from "../families/collections/collection.ts";
import { HASH_BYTES } from "../families/collections/types.ts";
import { stepElementsOf } from "../machinery/runtime/steps.ts";
import { badFormat, type Restoration } from "./restoration.ts";

/**
 * A set or sorted set of up to this size is sorted and bulk-loaded whole, in steps. That is faster than inserting its
 * members, but briefly takes up to three more copies of them. The limit and `sizeOfPlainPayload` are part of format
 * level 10.
 */
const BULK_BYTES_MAX = 8 * MIB;
/** What a member counts beyond its bytes. */
const MEMBER_BYTES = 32;
/** Of any other value, this many members are bulk-loaded without a pause, and the others are inserted. */
export const BULK_MEMBERS_MAX = 5_000;

export const MEMBER_TWICE = "a set has a member twice";

function isLoadedWhole({ context, payload }: Restoration): boolean {
  if (!rulesAt(context.level).bulkLoadsWholeRestores || payload.length > BULK_BYTES_MAX) return false;
  const size = sizeOfPlainPayload(payload);
  return size !== undefined && size.bytes + size.strings * MEMBER_BYTES <= BULK_BYTES_MAX;
}

/** Collects members of a restored set or sorted set by their hashes, and passes them to `load`. */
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
    if (this.#members.count === BULK_MEMBERS_MAX && !isLoadedWhole(this.#into)) runToEnd(this.end());
    return true;
  }

  *end(): Steps {
    this.#into.rejectIfEmpty();
    const members = this.#members;
    if (members === undefined) return;
    this.#members = undefined;
    const stepElements = stepElementsOf(this.#into.context);
    const order = yield* members.sortedInSteps(stepElements);
    let at = 0;
    yield* repeat(stepElements, () => {
      at += 1;
      if (at === order.length) return false;
      const [one, other] = [order[at - 1] as number, order[at] as number];
      const mayBeSame = members.commonBytes(one, other) >= HASH_BYTES;
      if (mayBeSame && compareBytes(members.nameOf(one), members.nameOf(other)) === 0) badFormat(MEMBER_TWICE);
      return true;
    });
    yield* this.#load(members, order, stepElements);
  }
}

type Load = (members: ElementBatch, order: Uint32Array, stepElements: number) => Steps;
