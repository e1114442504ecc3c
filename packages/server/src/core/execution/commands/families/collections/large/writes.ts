/**
 * The handlers for writes that name many elements. They run in steps (see `machinery/runtime/steps.ts`). A new
 * collection is sorted and bulk-loaded, which is several times as fast as inserting its elements. Its pages then differ
 * from those that the ordinary handlers create, so these handlers need the rule `runsLargeWritesInSteps`.
 */

import { EMPTY_BYTES, inRanges, rulesAt, type Slot, type Steps } from "../../../../../base/index.ts";
import { ElementList } from "../../../../../storage/btree/index.ts";
import { NO_TTL } from "../../../machinery/arguments/expire-time.ts";
import { word } from "../../../machinery/arguments/keywords.ts";
import { integer } from "../../../machinery/replies/replies.ts";
import { type StepHandler, stepElementsOf } from "../../../machinery/runtime/steps.ts";
import { type CommandContext, OK, type Reply, ZERO } from "../../../types.ts";
import { encodeField, NO_ORDINAL } from "../../hashes/hash-field.ts";
import { encodeNextOrdinal, ORDERED_FIELDS_MAX } from "../../hashes/hash-order.ts";
import { Hash } from "../../hashes/hash-slow-path.ts";
import { parseScore, SCORE_KEY_BYTES, scoreKey } from "../../sorted-sets/score.ts";
import { SortedSet } from "../../sorted-sets/sorted-set.ts";
import { arg } from "../arguments.ts";
import { chargeOrAbort } from "../budget.ts";
import { Collection, checkElementSize, findCollection, openCollection } from "../collection.ts";
import { HASH, HASH_BYTES, LIST, SET } from "../types.ts";
import { changeEach, commit, load, loadSortedSet } from "./trees.ts";

type Args = readonly Uint8Array[];
type Write = (context: CommandContext, slot: Slot, args: Args) => Steps<Reply>;

/** The work that is charged for hashing and sorting one element of a new collection. Its pages are charged too. */
const ELEMENT_WORK_BYTES = 256;

/** Uses `write` for a command with more elements than fit into one step. Each element has `width` arguments. */
const ifLarge =
  (width: number, write: Write): StepHandler =>
  (context, slot, args) =>
    args.length > 1 + width * stepElementsOf(context) && rulesAt(context.level).runsLargeWritesInSteps
      ? write(context, slot, args)
      : undefined;

/** The elements of a command, and the order in which the distinct ones go into the tree. */
interface Sorted {
  readonly elements: ElementList;
  readonly order: Uint32Array;
}

/**
 * Sorts `count` members by their hash codes. Of equal members, one remains: `choose` gets the index of the one that has
 * remained so far and that of the next, in the order of the arguments.
 */
function* sortMembers(
  collection: Collection,
  count: number,
  memberAt: (at: number) => Uint8Array,
  valueAt: (at: number) => Uint8Array,
  choose: (kept: number, next: number) => number,
): Steps<Sorted> {
  const { context } = collection;
  const stepElements = stepElementsOf(context);
  chargeOrAbort(context, count * ELEMENT_WORK_BYTES);
  const elements = new ElementList(HASH_BYTES, count);
  yield* inRanges(count, stepElements, (from, to) => {
    for (let at = from; at < to; at += 1) {
      const member = memberAt(at);
      const value = valueAt(at);
      checkElementSize(context.level, member, value);
      elements.add(collection.hashCodeOf(member), member, value);
    }
  });
  const order = yield* elements.sorted(stepElements);
  let distinct = 0;
  yield* inRanges(count, stepElements, (from, to) => {
    for (let i = from; i < to; i += 1) {
      const next = order[i] as number;
      const isNew = distinct === 0 || !elements.areEqual(order[distinct - 1] as number, next);
      if (isNew) distinct += 1;
      order[distinct - 1] = isNew ? next : choose(order[distinct - 1] as number, next);
    }
  });
  return { elements, order: order.subarray(0, distinct) };
}

const noValue = (): Uint8Array => EMPTY_BYTES;
const last = (_kept: number, next: number): number => next;

/** Calls `change` for each argument after the key, and replies with the number of times that it returns true. */
function* countChanges(
  collection: Collection,
  args: Args,
  change: (member: Uint8Array) => boolean,
  prefetch: (member: Uint8Array) => void = (member) => collection.prefetch(member),
): Steps<Reply> {
  let changed = 0;
  yield* changeEach(
    collection,
    args.length - 1,
    (at) => {
      if (change(arg(args, at + 1))) changed += 1;
    },
    (at) => prefetch(arg(args, at + 1)),
  );
  if (changed > 0) commit(collection);
  return integer(changed);
}

// --- Sets

export const largeSadd: StepHandler = ifLarge(1, function* (context, slot, args) {
  const set = openCollection(context, slot, arg(args, 0), SET);
  if (set.row !== null) {
    set.tree.copyEachLeafOnce();
    return yield* countChanges(set, args, (member) => {
      if (set.seek(member)) return false;
      set.insert(member, EMPTY_BYTES);
      return true;
    });
  }
  const { elements, order } = yield* sortMembers(set, args.length - 1, (at) => arg(args, at + 1), noValue, last);
  yield* load(set, 0, elements, order);
  commit(set);
  return integer(order.length);
});

export const largeSrem: StepHandler = ifLarge(1, function* (context, slot, args) {
  const set = findCollection(context, slot, arg(args, 0), SET);
  if (set === undefined) return ZERO;
  set.tree.copyEachLeafOnce();
  return yield* countChanges(set, args, (member) => {
    if (!set.seek(member)) return false;
    set.tree.remove();
    return true;
  });
});

// --- Hashes

/** Returns the number of new fields. */
function* setFields(context: CommandContext, slot: Slot, args: Args): Steps<number> {
  const hash = Hash.open(context, slot, arg(args, 0));
  const count = (args.length - 1) / 2;
  const fieldAt = (at: number): Uint8Array => arg(args, 2 * at + 1);
  if (hash.row === null && count > ORDERED_FIELDS_MAX) {
    const valueAt = (at: number): Uint8Array => encodeField(arg(args, 2 * at + 2), NO_TTL, NO_ORDINAL);
    const { elements, order } = yield* sortMembers(hash, count, fieldAt, valueAt, last);
    // With few distinct fields, the hash must remember their order, which `Hash.set` does.
    if (order.length > ORDERED_FIELDS_MAX) {
      const unordered = new Collection(context, slot, hash.key, HASH, null);
      yield* load(unordered, 0, elements, order);
      unordered.buffered.typeData = encodeNextOrdinal(NO_ORDINAL);
      commit(unordered);
      return order.length;
    }
  }
  let added = 0;
  hash.tree.copyEachLeafOnce();
  yield* changeEach(
    hash,
    count,
    (at) => {
      if (hash.set(fieldAt(at), arg(args, 2 * at + 2), NO_TTL)) added += 1;
    },
    (at) => hash.prefetch(fieldAt(at)),
  );
  commit(hash);
  return added;
}

export const largeHset: StepHandler = ifLarge(2, function* (context, slot, args) {
  return integer(yield* setFields(context, slot, args));
});

export const largeHmset: StepHandler = ifLarge(2, function* (context, slot, args) {
  yield* setFields(context, slot, args);
  return OK;
});

export const largeHdel: StepHandler = ifLarge(1, function* (context, slot, args) {
  const hash = Hash.find(context, slot, arg(args, 0));
  if (hash === undefined) return ZERO;
  hash.tree.copyEachLeafOnce();
  return yield* countChanges(hash, args, (field) => {
    if (!hash.hasField(field)) return false;
    hash.remove(field);
    return true;
  });
});

// --- Lists

export const largePush = (side: "left" | "right", mustExist: boolean): StepHandler =>
  ifLarge(1, function* (context, slot, args) {
    const list = openCollection(context, slot, arg(args, 0), LIST);
    if (mustExist && list.row === null) return ZERO;
    const { tree } = list;
    const count = args.length - 1;
    const created = list.row === null ? new ElementList(0, count) : undefined;
    tree.copyEachLeafOnce();
    yield* inRanges(count, stepElementsOf(context), (from, to) => {
      for (let at = from; at < to; at += 1) {
        const element = arg(args, at + 1);
        checkElementSize(context.level, EMPTY_BYTES, element);
        if (created === undefined) tree.seekAt(side === "left" ? 0 : tree.count);
        if (created === undefined) tree.insert(EMPTY_BYTES, EMPTY_BYTES, element);
        else created.add(EMPTY_BYTES, EMPTY_BYTES, element);
      }
    });
    if (created !== undefined) {
      const order = created.insertionOrder();
      yield* load(list, 0, created, side === "left" ? order.reverse() : order);
    }
    commit(list);
    return integer(tree.count);
  });

// --- Sorted sets

const ZADD_OPTIONS: readonly string[] = ["nx", "xx", "gt", "lt", "ch", "incr"];

/** Queues the pages that a change of the member needs, in both trees. */
function prefetchMember({ collection, tree, byMember }: SortedSet, member: Uint8Array): void {
  if (byMember !== undefined && collection.seek(member, byMember)) tree.prefetchPath(byMember.value, member);
}

function openForChanges(set: SortedSet): void {
  set.tree.copyEachLeafOnce();
  set.byMember?.copyEachLeafOnce();
}

/** ZADD's `check` has validated the options, and the scores too. */
function* addScores(context: CommandContext, slot: Slot, args: Args, options: readonly string[]): Steps<Reply> {
  const [isNx, isXx, isGt, isLt, isCh] = ZADD_OPTIONS.map((option) => options.includes(option));
  const first = 1 + options.length;
  const count = (args.length - first) / 2;
  const scoreAt = (at: number): number => parseScore(arg(args, first + 2 * at));
  const memberAt = (at: number): Uint8Array => arg(args, first + 2 * at + 1);
  const replaces = (before: number, score: number): boolean =>
    !isNx && score !== before && !(isGt && score < before) && !(isLt && score > before);
  const set = SortedSet.open(context, slot, arg(args, 0));
  const { collection } = set;
  let added = 0;
  let changed = 0;
  if (collection.row === null) {
    if (isXx) return ZERO;
    const key = new Uint8Array(SCORE_KEY_BYTES);
    const choose = (kept: number, next: number): number => {
      if (!replaces(scoreAt(kept), scoreAt(next))) return kept;
      changed += 1;
      return next;
    };
    const sorted = yield* sortMembers(collection, count, memberAt, (at) => scoreKey(scoreAt(at), key), choose);
    yield* loadSortedSet(collection, sorted.elements, sorted.order);
    added = sorted.order.length;
  } else {
    openForChanges(set);
    const change = (at: number): void => {
      const score = scoreAt(at);
      const before = set.scoreOf(memberAt(at));
      if (before === undefined ? isXx : !replaces(before, score)) return;
      set.set(memberAt(at), score, before);
      if (before === undefined) added += 1;
      else changed += 1;
    };
    yield* changeEach(collection, count, change, (at) => {
      set.tree.prefetchPath(scoreKey(scoreAt(at)), memberAt(at));
      prefetchMember(set, memberAt(at));
    });
  }
  if (added + changed > 0) commit(collection);
  return integer(isCh ? added + changed : added);
}

export const largeZadd: StepHandler = (context, slot, args) => {
  if (args.length <= 1 + 2 * stepElementsOf(context) || !rulesAt(context.level).runsLargeWritesInSteps)
    return undefined;
  const options: string[] = [];
  for (let at = 1; at < args.length && ZADD_OPTIONS.includes(word(arg(args, at))); at += 1)
    options.push(word(arg(args, at)));
  // INCR has only one member, however often the options are repeated.
  return options.includes("incr") ? undefined : addScores(context, slot, args, options);
};

export const largeZrem: StepHandler = ifLarge(1, function* (context, slot, args) {
  const set = SortedSet.find(context, slot, arg(args, 0));
  if (set === undefined) return ZERO;
  openForChanges(set);
  const remove = (member: Uint8Array): boolean => {
    const score = set.scoreOf(member);
    if (score !== undefined) set.delete(member, score);
    return score !== undefined;
  };
  return yield* countChanges(set.collection, args, remove, (member) => prefetchMember(set, member));
});
