import type { Slot } from "../../../base/index.ts";
import { abortCommand, ElementBatch, forEachMerged, type Tree } from "../../../storage/btree/index.ts";
import { toCheck } from "../abort.ts";
import { defineCommands } from "../define.ts";
import { stores } from "../events/rules.ts";
import { integer } from "../replies.ts";
import { slotFor } from "../slots.ts";
import { UNORDERED } from "../tips.ts";
import { ALL_KEYS, type CommandContext, type CommandSpec, type Handler } from "../types.ts";
import { arg } from "./arguments.ts";
import { withTemporaryMemory } from "./budget.ts";
import { openCollection } from "./collection.ts";
import { numkeysLayout } from "./numkeys.ts";
import { boundOf, inOrderOf } from "./rehash.ts";
import { ReplyItems } from "./reply-items.ts";
import { checkItemsSize } from "./reply-size.ts";
import { inSetOrder } from "./set-order.ts";
import { cardOptions } from "./sorted-set-combine.ts";
import { openForOverwrite } from "./sorted-set-store.ts";
import { HASH_BYTES, SET } from "./types.ts";

type Args = readonly Uint8Array[];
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
  const sets = keys.map((key) => openCollection(context, slot, key, SET));
  const sources = sets.map((set) => ({ tree: set.tree, slot: set.slot, hasScores: false }));
  const trees = withTemporaryMemory(context, () =>
    inOrderOf(context, slotFor(slot, target), sources, boundOf(sources, operation)),
  );
  return sets.map(({ row }, at) => (row === null ? undefined : trees[at]));
}

/** Returns the resulting members in hash order. An intersection stops after `limit` members, unless `limit` is 0. */
function combine(sets: readonly (Tree | undefined)[], operation: Operation, limit = 0): ElementBatch {
  const found = new ElementBatch(HASH_BYTES);
  const trees = sets.filter((set) => set !== undefined);
  if (operation === "union") {
    forEachMerged(trees, ([at]) => {
      const tree = trees[at as number] as Tree;
      found.add(tree.key, tree.name);
    });
    return found;
  }
  if (operation === "inter" ? trees.length < sets.length : sets[0] === undefined) return found;
  if (operation === "inter") trees.sort((one, other) => one.count - other.count);
  const [first, ...others] = trees as [Tree, ...Tree[]];
  const isIn = (other: Tree): boolean => other.advanceTo(first);
  for (let exists = first.seekAt(0); exists; exists = first.next()) {
    if (operation === "inter" ? others.every(isIn) : !others.some(isIn)) found.add(first.key, first.name);
    if (found.count === limit && limit > 0) break;
  }
  return found;
}

const combineAndReply =
  (operation: Operation): Handler =>
  (context, slot, args) => {
    const found = new ReplyItems(context);
    const sets = setsOf(context, slot, args, operation);
    if (operation === "union") for (const set of sets) checkItemsSize(context, set?.count ?? 0);
    const members = combine(sets, operation);
    checkItemsSize(context, members.count);
    for (let at = 0; at < members.count; at += 1) found.bulk(members.nameOf(at));
    return { type: "set", items: inSetOrder(context, found.items) };
  };

const combineAndStore =
  (operation: Operation): Handler =>
  (context, slot, args) => {
    const members = combine(setsOf(context, slot, args.slice(1), operation, arg(args, 0)), operation);
    const set = openForOverwrite(context, slot, arg(args, 0), SET);
    set.tree.bulkLoad(members, members.insertionOrder());
    if (members.count > 0) set.save();
    else context.delete(slot, arg(args, 0));
    return integer(members.count);
  };

/** The union, intersection and difference of sets. */
export const setCombineCommands: readonly CommandSpec[] = defineCommands("set", [
  {
    name: "sunion",
    syntax: "SUNION key [key ...]",
    summary: "Returns the union of sets.",
    since: "1.0.0",
    complexity: "O(N) for N members in all sets",
    opcode: 440,
    level: 2,
    arity: -2,
    flags: ["readonly"],
    keys: ALL_KEYS,
    keyUses: ["RO access"],
    replies: ["set"],
    tips: [UNORDERED],
    run: combineAndReply("union"),
  },
  {
    name: "sinter",
    syntax: "SINTER key [key ...]",
    summary: "Returns the intersection of sets.",
    since: "1.0.0",
    complexity: "O(N K log M) for K sets, of which the smallest has N members and the largest has M",
    opcode: 441,
    level: 2,
    arity: -2,
    flags: ["readonly"],
    keys: ALL_KEYS,
    keyUses: ["RO access"],
    replies: ["set"],
    tips: [UNORDERED],
    run: combineAndReply("inter"),
  },
  {
    name: "sdiff",
    syntax: "SDIFF key [key ...]",
    summary: "Returns the members of the first set that are in none of the other sets.",
    since: "1.0.0",
    complexity: "O(N K log M) for K sets, of which the first has N members and the largest has M",
    opcode: 442,
    level: 2,
    arity: -2,
    flags: ["readonly"],
    keys: ALL_KEYS,
    keyUses: ["RO access"],
    replies: ["set"],
    tips: [UNORDERED],
    run: combineAndReply("diff"),
  },
  {
    name: "sunionstore",
    syntax: "SUNIONSTORE destination key [key ...]",
    summary: "Stores the union of sets and returns its size.",
    since: "1.0.0",
    complexity: "O(N) for N members in all sets",
    opcode: 443,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom"],
    keys: ALL_KEYS,
    keyUses: ["OW update", "RO access"],
    replies: ["integer"],
    events: stores("sunionstore"),
    run: combineAndStore("union"),
  },
  {
    name: "sinterstore",
    syntax: "SINTERSTORE destination key [key ...]",
    summary: "Stores the intersection of sets and returns its size.",
    since: "1.0.0",
    complexity: "O(N K log M) for K sets, of which the smallest has N members and the largest has M",
    opcode: 444,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom"],
    keys: ALL_KEYS,
    keyUses: ["RW update", "RO access"],
    replies: ["integer"],
    events: stores("sinterstore"),
    run: combineAndStore("inter"),
  },
  {
    name: "sdiffstore",
    syntax: "SDIFFSTORE destination key [key ...]",
    summary: "Stores the result of SDIFF and returns its size.",
    since: "1.0.0",
    complexity: "O(N K log M) for K sets, of which the first has N members and the largest has M",
    opcode: 445,
    level: 2,
    arity: -3,
    flags: ["write", "denyoom"],
    keys: ALL_KEYS,
    keyUses: ["OW update", "RO access"],
    replies: ["integer"],
    events: stores("sdiffstore"),
    run: combineAndStore("diff"),
  },
  {
    name: "sintercard",
    syntax: "SINTERCARD numkeys key [key ...] [LIMIT limit]",
    summary: "Returns the size of the intersection of sets. Counting stops at the limit.",
    since: "7.0.0",
    complexity: "O(N K log M) for K sets, of which the smallest has N members and the largest has M",
    opcode: 446,
    level: 2,
    arity: -3,
    flags: ["readonly"],
    keyUses: ["RO access"],
    replies: ["integer"],
    check: toCheck(cardOptions),
    ...numkeysLayout(0),
    run: (context, slot, args) => {
      const { keys, limit } = cardOptions(args);
      return integer(combine(setsOf(context, slot, keys, "inter"), "inter", limit).count);
    },
  },
]);
