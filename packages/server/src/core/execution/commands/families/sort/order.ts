/** Reads the elements of a list, set or sorted set, and puts them into the order that SORT's options ask for. */

import { EMPTY_BYTES, inRanges, latin1Bytes, type Slot, type Steps } from "../../../../base/index.ts";
import { abortCommand, ElementList } from "../../../../storage/btree/index.ts";
import { RowKind } from "../../../../storage/store/index.ts";
import { err, WRONG_TYPE } from "../../machinery/replies/errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import { stepElementsOf } from "../../machinery/runtime/steps.ts";
import type { CommandContext } from "../../types.ts";
import { chargeForCopy } from "../collections/budget.ts";
import { Collection, rowsOf } from "../collections/collection.ts";
import { visitRange } from "../collections/large/trees.ts";
import { LIST, SET, SORTED_SET } from "../collections/types.ts";
import { sortedIntegersOf } from "../sets/set-order.ts";
import { parseScore, SCORE_KEY_BYTES, scoreKey } from "../sorted-sets/score.ts";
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
  readonly elements: ElementList;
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
function* readElements(source: Collection, offset: number, count: number, isBackward: boolean): Steps<ElementList> {
  const { context, tree, type } = source;
  const elements = new ElementList(0);
  const range = { from: isBackward ? tree.count - 1 - offset : offset, count, step: isBackward ? -1 : 1 } as const;
  yield* visitRange(tree, range, stepElementsOf(context), () => {
    const element = type.kind === RowKind.list ? tree.value : tree.name;
    chargeForCopy(context, element.length);
    elements.add(EMPTY_BYTES, element);
  });
  return elements;
}

/** Returns the weight of each element, or undefined for a missing one. Aborts if any of them is not in memory. */
function* readWeights(
  source: Collection,
  elements: ElementList,
  { by }: SortOptions,
): Steps<(Uint8Array | undefined)[]> {
  const reader = new PatternReader(source.context, source.slot);
  const weights: (Uint8Array | undefined)[] = [];
  yield* inRanges(elements.count, stepElementsOf(source.context), (from, to) => {
    for (let at = from; at < to; at += 1) {
      const weight = reader.valueFor(by ?? "element", elements.nameOf(at));
      // A value in pages is charged once, but each read of it makes a copy.
      chargeForCopy(source.context, VIEW_BYTES + (weight?.length ?? 0));
      weights.push(weight);
    }
  });
  return reader.hasMissed ? abortCommand() : weights;
}

/**
 * Returns a sort key for each element, at the element's index. Elements with equal numeric weights are ordered as
 * bytes.
 */
function* sortKeysOf(source: Collection, elements: ElementList, options: SortOptions): Steps<ElementList> {
  const { by, isAlphabetic } = options;
  if (by === undefined && isAlphabetic) return elements;
  const weights = by === undefined ? undefined : yield* readWeights(source, elements, options);
  const keys = new ElementList(isAlphabetic ? PRESENT.length : SCORE_KEY_BYTES, elements.count);
  const score = new Uint8Array(SCORE_KEY_BYTES);
  yield* inRanges(elements.count, stepElementsOf(source.context), (from, to) => {
    for (let at = from; at < to; at += 1) {
      const element = elements.nameOf(at);
      const weight = weights === undefined ? element : weights[at];
      const name = isAlphabetic ? (weight ?? EMPTY_BYTES) : element;
      chargeForCopy(source.context, keys.keyBytes + name.length);
      if (isAlphabetic) keys.add(weight === undefined ? MISSING : PRESENT, name);
      else keys.add(scoreKey(weight === undefined ? 0 : parseScore(weight, NOT_A_NUMBER), score), name);
    }
  });
  return keys;
}

export function* selectElements(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  options: SortOptions,
): Steps<Selection> {
  const source = findSource(context, slot, key);
  const { isSorting, isDescending, offset, count } = options;
  if (source === undefined) return { elements: new ElementList(0), order: new Uint32Array(0) };
  if (!isSorting && source.type !== SET) {
    const elements = yield* readElements(source, offset, count, isDescending);
    return { elements, order: elements.insertionOrder() };
  }
  // As in Redis, only a result that goes straight to a client has the order of a set of integers, and ignores DESC.
  const mayUseSetOrder = !isSorting && options.target === undefined && context.isScript !== true;
  const integers = mayUseSetOrder ? sortedIntegersOf(context, source.tree) : undefined;
  if (integers !== undefined) {
    const elements = new ElementList(0);
    for (const value of integers.subarray(offset, offset + count))
      elements.add(EMPTY_BYTES, latin1Bytes(String(value)));
    return { elements, order: elements.insertionOrder() };
  }
  // The sort is stable. For a descending order, both its input and its result are reversed, so ties keep their order.
  const elements = yield* readElements(source, 0, source.tree.count, isDescending);
  // Any other set is sorted by name even if the options ask for no sorting.
  const keys = isSorting ? yield* sortKeysOf(source, elements, options) : elements;
  const order = yield* keys.sorted(stepElementsOf(context));
  return { elements, order: (isDescending ? order.reverse() : order).subarray(offset, offset + count) };
}
