import { inRanges, type Slot, type Steps } from "../../../../base/index.ts";
import { abortCommand, ElementList, type Tree } from "../../../../storage/btree/index.ts";
import { slotFor } from "../../machinery/arguments/slots.ts";
import { stores } from "../../machinery/events/rules.ts";
import { integer } from "../../machinery/replies/replies.ts";
import { toCheck } from "../../machinery/runtime/abort.ts";
import { alwaysInSteps, type StepFields, stepElementsOf } from "../../machinery/runtime/steps.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import { UNORDERED } from "../../machinery/spec/tips.ts";
import { ALL_KEYS, type CommandContext, type CommandSpec } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { chargeForLast, withTemporaryMemory, withTemporaryMemoryInSteps } from "../collections/budget.ts";
import { openCollection } from "../collections/collection.ts";
import { mapWithPrefetch } from "../collections/for-each-with-prefetch.ts";
import { visitAlong, visitUnion } from "../collections/large/merge.ts";
import { storeMembers } from "../collections/large/store.ts";
import { numkeysLayout } from "../collections/numkeys.ts";
import { boundOf, inOrderOf } from "../collections/rehash.ts";
import { ReplyItems } from "../collections/reply-items.ts";
import { checkItemsSize } from "../collections/reply-size.ts";
import { HASH_BYTES, SET } from "../collections/types.ts";
import { cardOptions } from "../sorted-sets/sorted-set-combine.ts";
import { inSetOrder } from "./set-order.ts";

type Args = readonly Uint8Array[];
type Sets = readonly (Tree | undefined)[];
type Operation = "union" | "inter" | "diff";

/**
 * Opens the sets at all keys, in the hash order of the key `target`. Returns undefined for a key that does not exist.
 */
function setsOf(
  context: CommandContext,
  slot: Slot,
  keys: Args,
  operation: Operation,
  target = arg(keys, 0),
): (Tree | undefined)[] {
  const exists = keys.map((key) => context.get(slot, key) !== undefined);
  if (exists.includes(false)) abortCommand();
  const sets = mapWithPrefetch(context, keys, (key) => openCollection(context, slot, key, SET));
  const sources = sets.map((set) => ({ tree: set.tree, slot: set.slot, hasScores: false }));
  const trees = withTemporaryMemory(context, () =>
    inOrderOf(context, slotFor(slot, target), sources, boundOf(sources, operation)),
  );
  return sets.map(({ row }, at) => (row === null ? undefined : trees[at]));
}

/** Returns the resulting members in hash order. An intersection stops after `limit` members, unless `limit` is 0. */
const combine = (context: CommandContext, sets: Sets, operation: Operation, limit = 0): Steps<ElementList> =>
  withTemporaryMemoryInSteps(context, collect(context, sets, operation, limit));

function* collect(context: CommandContext, sets: Sets, operation: Operation, limit: number): Steps<ElementList> {
  const found = new ElementList(HASH_BYTES);
  const add = (tree: Tree): void => {
    found.addCurrent(tree);
    chargeForLast(context, found, 1);
  };
  const trees = sets.filter((set) => set !== undefined);
  if (operation === "union") {
    yield* visitUnion(context, trees, (indexes) => add(trees[indexes[0] as number] as Tree));
    return found;
  }
  if (operation === "inter" ? trees.length < sets.length : sets[0] === undefined) return found;
  if (operation === "inter") trees.sort((one, other) => one.count - other.count);
  const [first, ...others] = trees as [Tree, ...Tree[]];
  const isIn = (other: Tree): boolean => other.advanceTo(first);
  yield* visitAlong(context, first, others, () => {
    if (operation === "inter" ? others.every(isIn) : !others.some(isIn)) add(first);
    return found.count !== limit || limit === 0;
  });
  return found;
}

const combineAndReply = (operation: Operation): StepFields =>
  alwaysInSteps(function* (context, slot, args) {
    const found = new ReplyItems(context);
    const sets = setsOf(context, slot, args, operation);
    if (operation === "union") for (const set of sets) checkItemsSize(context, set?.count ?? 0);
    const members = yield* combine(context, sets, operation);
    checkItemsSize(context, members.count);
    yield* inRanges(members.count, stepElementsOf(context), (from, to) => {
      for (let at = from; at < to; at += 1) found.bulk(members.nameOf(at));
    });
    return { type: "set", items: inSetOrder(context, found.items) };
  });

const combineAndStore = (operation: Operation): StepFields =>
  alwaysInSteps(function* (context, slot, args) {
    const members = yield* combine(context, setsOf(context, slot, args.slice(1), operation, arg(args, 0)), operation);
    return yield* storeMembers(context, slot, arg(args, 0), SET, members);
  });

/** The union, intersection and difference of sets. */
export const setCombineCommands: readonly CommandSpec[] = defineCommands("set", [
  {
    name: "sunion",
    syntax: "SUNION key [key ...]",
    summary: "Returns the union of sets.",
    since: "1.0.0",
    complexity: "O(N) for N members in all sets",
    duration: "long",
    opcode: 440,
    level: 2,
    arity: -2,
    flags: ["readonly"],
    keys: ALL_KEYS,
    keyUses: ["RO access"],
    replies: ["set"],
    tips: [UNORDERED],
    ...combineAndReply("union"),
  },
  {
    name: "sinter",
    syntax: "SINTER key [key ...]",
    summary: "Returns the intersection of sets.",
    since: "1.0.0",
    complexity: "O(N K log M) for K sets, of which the smallest has N members and the largest has M",
    duration: "long",
    opcode: 441,
    level: 2,
    arity: -2,
    flags: ["readonly"],
    keys: ALL_KEYS,
    keyUses: ["RO access"],
    replies: ["set"],
    tips: [UNORDERED],
    ...combineAndReply("inter"),
  },
  {
    name: "sdiff",
    syntax: "SDIFF key [key ...]",
    summary: "Returns the members of the first set that are in none of the other sets.",
    since: "1.0.0",
    complexity: "O(N K log M) for K sets, of which the first has N members and the largest has M",
    duration: "long",
    opcode: 442,
    level: 2,
    arity: -2,
    flags: ["readonly"],
    keys: ALL_KEYS,
    keyUses: ["RO access"],
    replies: ["set"],
    tips: [UNORDERED],
    ...combineAndReply("diff"),
  },
  {
    name: "sunionstore",
    syntax: "SUNIONSTORE destination key [key ...]",
    summary: "Stores the union of sets and returns its size.",
    since: "1.0.0",
    complexity: "O(N) for N members in all sets",
    duration: "long",
    opcode: 443,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom"],
    keys: ALL_KEYS,
    keyUses: ["OW update", "RO access"],
    replies: ["integer"],
    events: stores("sunionstore"),
    ...combineAndStore("union"),
  },
  {
    name: "sinterstore",
    syntax: "SINTERSTORE destination key [key ...]",
    summary: "Stores the intersection of sets and returns its size.",
    since: "1.0.0",
    complexity: "O(N K log M) for K sets, of which the smallest has N members and the largest has M",
    duration: "long",
    opcode: 444,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom"],
    keys: ALL_KEYS,
    keyUses: ["RW update", "RO access"],
    replies: ["integer"],
    events: stores("sinterstore"),
    ...combineAndStore("inter"),
  },
  {
    name: "sdiffstore",
    syntax: "SDIFFSTORE destination key [key ...]",
    summary: "Stores the result of SDIFF and returns its size.",
    since: "1.0.0",
    complexity: "O(N K log M) for K sets, of which the first has N members and the largest has M",
    duration: "long",
    opcode: 445,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom"],
    keys: ALL_KEYS,
    keyUses: ["OW update", "RO access"],
    replies: ["integer"],
    events: stores("sdiffstore"),
    ...combineAndStore("diff"),
  },
  {
    name: "sintercard",
    syntax: "SINTERCARD numkeys key [key ...] [LIMIT limit]",
    summary: "Returns the size of the intersection of sets. Counting stops at the limit.",
    since: "7.0.0",
    complexity: "O(N K log M) for K sets, of which the smallest has N members and the largest has M",
    duration: "long",
    opcode: 446,
    level: 2,
    arity: -3,
    flags: ["readonly"],
    keyUses: ["RO access"],
    replies: ["integer"],
    check: toCheck(cardOptions),
    ...numkeysLayout(0),
    ...alwaysInSteps(function* (context, slot, args) {
      const { keys, limit } = cardOptions(args);
      return integer((yield* combine(context, setsOf(context, slot, keys, "inter"), "inter", limit)).count);
    }),
  },
]);
