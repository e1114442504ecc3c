/** Reads the elements of a list, set or sorted set, and puts them into the order that SORT's options ask for. */

import { EMPTY_BYTES, latin1Bytes, type Slot } from "../../../base/index.ts";
import { abortCommand, ElementBatch } from "../../../storage/btree/index.ts";
import { RowKind } from "../../../storage/store/index.ts";
import { ReplyError } from "../abort.ts";
import { chargeForCopy } from "../collections/budget.ts";
import { Collection, rowsOf } from "../collections/collection.ts";
import { parseScore, SCORE_KEY_BYTES, scoreKey } from "../collections/score.ts";
import { sortedIntegersOf } from "../collections/set-order.ts";
import { eachFrom } from "../collections/sorted-set-ranks.ts";
import { LIST, SET, SORTED_SET } from "../collections/types.ts";
import { err, WRONG_TYPE } from "../errors.ts";
import type { CommandContext } from "../types.ts";
import type { SortOptions } from "./options.ts";
import { PatternReader } from "./pattern.ts";

const NOT_A_NUMBER = err("One or more scores can't be converted into double");
const SORTABLE = [LIST, SET, SORTED_SET];

/** In alphabetic order, a missing weight comes before all others, including the empty string. */
const MISSING = Uint8Array.of(0);
const PRESENT = Uint8Array.of(1);

/** Half the memory of a `Uint8Array` that refers to other bytes, because `chargeForCopy` doubles it. */
const VIEW_BYTES = 48;

/** `elements` holds each element as a name, and `order` lists the indexes of the selected ones. */
export interface Selection {
  readonly elements: ElementBatch;
  readonly order: Uint32Array;
}

function findSource(context: CommandContext, slot: Slot, key: Uint8Array): Collection | undefined {
  const [row = null] = rowsOf(context, slot, [key]);
  if (row === null) return undefined;
  const type = SORTABLE.find(({ kind }) => kind === row.kind);
  if (type === undefined) throw new ReplyError(WRONG_TYPE);
  return new Collection(context, slot, key, type, row);
}

/** Copies up to `count` elements, after skipping `offset` from the start or, if `isBackward`, from the end. */
function readElements(source: Collection, offset: number, count: number, isBackward: boolean): ElementBatch {
  const { context, tree, type } = source;
  const elements = new ElementBatch(0);
  eachFrom(tree, isBackward ? tree.count - 1 - offset : offset, count, isBackward ? -1 : 1, () => {
    const element = type.kind === RowKind.list ? tree.value : tree.name;
    chargeForCopy(context, element.length);
    elements.add(EMPTY_BYTES, element);
  });
  return elements;
}

/** Returns the weight of each element, or undefined for a missing one. Aborts if any of them is not in memory. */
function readWeights(source: Collection, elements: ElementBatch, { by }: SortOptions): (Uint8Array | undefined)[] {
  const reader = new PatternReader(source.context, source.slot);
  const weights = Array.from({ length: elements.count }, (_, at) => {
    const weight = reader.valueFor(by ?? "element", elements.nameOf(at));
    // A value in pages is charged once, but each read of it makes a copy.
    chargeForCopy(source.context, VIEW_BYTES + (weight?.length ?? 0));
    return weight;
  });
  return reader.hasMissed ? abortCommand() : weights;
}

/**
 * Returns a sort key for each element, at the element's index. Elements with equal numeric weights are ordered as
 * bytes.
 */
function sortKeysOf(source: Collection, elements: ElementBatch, options: SortOptions): ElementBatch {
  const { by, isAlphabetic } = options;
  if (by === undefined && isAlphabetic) return elements;
  const weights = by === undefined ? undefined : readWeights(source, elements, options);
  const keys = new ElementBatch(isAlphabetic ? PRESENT.length : SCORE_KEY_BYTES, elements.count);
  const score = new Uint8Array(SCORE_KEY_BYTES);
  for (let at = 0; at < elements.count; at += 1) {
    const element = elements.nameOf(at);
    const weight = weights === undefined ? element : weights[at];
    const name = isAlphabetic ? (weight ?? EMPTY_BYTES) : element;
    chargeForCopy(source.context, keys.keyBytes + name.length);
    if (isAlphabetic) keys.add(weight === undefined ? MISSING : PRESENT, name);
    else keys.add(scoreKey(weight === undefined ? 0 : parseScore(weight, NOT_A_NUMBER), score), name);
  }
  return keys;
}

export function selectElements(context: CommandContext, slot: Slot, key: Uint8Array, options: SortOptions): Selection {
  const source = findSource(context, slot, key);
  const { isSorting, isDescending, offset, count } = options;
  if (source === undefined) return { elements: new ElementBatch(0), order: new Uint32Array(0) };
  if (!isSorting && source.type !== SET) {
    const elements = readElements(source, offset, count, isDescending);
    return { elements, order: elements.insertionOrder() };
  }
  // As in Redis, only a result that goes straight to a client has the order of a set of integers, and ignores DESC.
  const mayUseSetOrder = !isSorting && options.target === undefined && context.isScript !== true;
  const integers = mayUseSetOrder ? sortedIntegersOf(context, source.tree) : undefined;
  if (integers !== undefined) {
    const elements = new ElementBatch(0);
    for (const value of integers.subarray(offset, offset + count))
      elements.add(EMPTY_BYTES, latin1Bytes(String(value)));
    return { elements, order: elements.insertionOrder() };
  }
  // The sort is stable. For a descending order, both its input and its result are reversed, so ties keep their order.
  const elements = readElements(source, 0, source.tree.count, isDescending);
  // Any other set is sorted by name even if the options ask for no sorting.
  const order = (isSorting ? sortKeysOf(source, elements, options) : elements).sorted();
  return { elements, order: (isDescending ? order.reverse() : order).subarray(offset, offset + count) };
}
